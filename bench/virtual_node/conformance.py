"""Runs Kubernetes' [sig-node] conformance tests with Veil as the only worker: `make test-conformance`."""

import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from bench.conformance.ginkgo import Ginkgo, asked_focus, unbuilt
from bench.conformance.images import suite_images
from bench.conformance.verdict import Expected, judged
from bench.kubernetes.image import CHECKOUT
from bench.virtual_node.clusters import ClusterPair, cluster_pair, unavailable
from bench.virtual_node.machines import HOSTS, REAL_NODE

PAGE = CHECKOUT / "docs/reference/virtual-node.md"
LOGS = CHECKOUT / ".artifacts/conformance"
TAINT = "node-role.kubernetes.io/control-plane"
EXPECTED = Expected(tests=91, least_passed=80)
POOL = {"slot": {"cpu": "250m", "memory": "1Gi"}, "maxSlots": 1}
"""A host with two cores then has room for the largest Pod, which needs 1250m."""

AT_ONCE = 4
WAITING = re.compile(r"\*not\* be restarted|monotonically|never be ready|\[Slow\]|KubeletManagedEtcHosts")
"""These tests wait for minutes. They all begin at once, beside the others."""


def unrunnable() -> str | None:
    """Returns why the suite cannot run here, in words for a person; None if it can."""
    return unbuilt() or unavailable()


def run_suite(clusters: ClusterPair, focus: str = "") -> dict[str, str]:
    """Runs the tests whose names match ``focus``, and returns why each failed; empty for one that passed."""
    flags = [f"--kubeconfig={clusters.kubeconfig}", "--allowed-not-ready-nodes=1"]
    ginkgo = Ginkgo(logs=LOGS, flags=flags, environment=clusters.environment, inside=clusters.inside)
    names = ginkgo.begin("sig-node && Conformance", focus)
    serial = [name for name in names if "[Serial]" in name]
    waiting = [name for name in names if WAITING.search(name) and name not in serial]
    others = [name for name in names if name not in (*serial, *waiting)]
    for name, archive in suite_images():
        clusters.machines.load(name, archive, *(host for host in HOSTS if host in clusters.accounts))
    with _only_worker(clusters):
        outcomes = ginkgo.side_by_side(waiting=(waiting, len(waiting)), others=(others, AT_ONCE))
        outcomes |= ginkgo.side_by_side(serial=(serial, 1))
        (LOGS / "clusters.log").write_text(clusters.report())
    return dict.fromkeys(names, "it did not run") | outcomes


@contextmanager
def _only_worker(clusters: ClusterPair) -> Iterator[None]:
    """The real node accepts only the virtual node and its stand-ins meanwhile."""
    clusters.kubectl("taint", "node", REAL_NODE, f"{TAINT}:NoSchedule", "--overwrite")
    try:
        clusters.install({"taint": False, "tolerations": [{"key": TAINT, "operator": "Exists"}], "pool": POOL})
        yield
    finally:
        clusters.kubectl("taint", "node", REAL_NODE, f"{TAINT}-")


def main() -> int:
    focus = asked_focus("bench.virtual_node.conformance", __doc__, unrunnable)
    with cluster_pair() as clusters:
        outcomes = run_suite(clusters, focus)
    return judged(outcomes, PAGE.read_text(), None if focus else EXPECTED)


if __name__ == "__main__":
    sys.exit(main())
