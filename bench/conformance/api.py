"""Runs Kubernetes' conformance tests of workloads and of their volumes against Veil's own API: `make test-conformance-api`."""

import asyncio
import os
import re
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.conformance.ginkgo import Ginkgo, asked_focus, unbuilt
from bench.conformance.images import suite_images
from bench.conformance.verdict import Expected, judged
from bench.kubernetes.image import CHECKOUT
from bench.kubernetes.machine import SEARCH_PATH
from tests.e2e.cluster.dev_cluster import Cluster
from veil.cli.dev_cluster.down import down
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.settings import DevPlan
from veil.cli.dev_cluster.steps import Steps
from veil.cli.dev_cluster.up import up
from veil.cli.nodes import image
from veil.host.runtime.daemon import why_unavailable

PAGE = CHECKOUT / "docs/reference/conformance.md"
LOGS = CHECKOUT / ".artifacts/conformance-api"
EXPECTED = Expected(tests=141, least_passed=90)
LABELS = "(sig-apps || sig-storage) && Conformance"
CHOSEN = re.compile(r"\[sig-apps\]|\[sig-storage\] (ConfigMap|Secrets|Projected|Downward API|EmptyDir|Subpath)")

AT_ONCE = 6
WAITING = re.compile(r"CronJob should (not )?(schedule|replace)|predictable order|roll backs|proportional|update labels")
"""These tests wait for minutes. They all begin at once, beside the others."""

WHOLE_MACHINE = {"VEIL_CAPACITY_SHARE": "1"}
"""The largest Pod needs 1250m, which is more than a third of two cores."""

API_SERVICE = "{apiVersion: v1, kind: Service, metadata: {name: kubernetes}, spec: {selector: {a: b}, ports: [{port: 443}]}}"
"""The suite's set-up reads the cluster's family of addresses from it."""


def unrunnable() -> str | None:
    """Returns why the suite cannot run here, in words for a person; None if it can."""
    return unbuilt() or why_unavailable()


@contextmanager
def prepared_cluster() -> Iterator[Cluster]:
    """Yields a plain development cluster with what the suite takes for granted."""
    with tempfile.TemporaryDirectory(prefix="veil-") as directory:
        layout, steps = Layout(Path(directory, "c")), Steps()
        try:
            asyncio.run(up(layout, DevPlan(nodes=3, runtime="containerd", settings=lambda node: WHOLE_MACHINE), steps))
            cluster = Cluster(layout.root, "containerd")
            _load_images(cluster)
            (manifest := Path(directory, "kubernetes.yaml")).write_text(API_SERVICE)
            cluster.veil("apply", "-f", str(manifest))
            yield cluster
        finally:
            for log in layout.root.glob("nodes/*/node.log") if LOGS.exists() else ():
                shutil.copy(log, LOGS / f"{log.parent.name}.log")
            down(layout, steps)


def _load_images(cluster: Cluster) -> None:
    for name, archive in suite_images():
        for node in cluster.members.values():
            image.load.main([str(archive), "--name", name, "--dir", node["directory"]], standalone_mode=False)


def run_suite(cluster: Cluster, focus: str = "") -> dict[str, str]:
    """Runs the tests whose names match ``focus``, and returns why each failed; empty for one that passed."""
    flags = [f"--kubeconfig={cluster.directory / 'kubeconfig'}", "--e2e-verify-service-account=false", "--empty-namespaces"]
    ginkgo = Ginkgo(logs=LOGS, flags=[*flags, "--dump-logs-on-failure=false"], environment=os.environ | {"PATH": SEARCH_PATH})
    names = [name for name in ginkgo.begin(LABELS, focus) if CHOSEN.match(name)]
    serial = [name for name in names if "[Serial]" in name]
    waiting = [name for name in names if WAITING.search(name)]
    others = [name for name in names if name not in (*serial, *waiting)]
    outcomes = ginkgo.side_by_side(waiting=(waiting, len(waiting)), others=(others, AT_ONCE), serial=(serial, 1))
    return dict.fromkeys(names, "it did not run") | outcomes


def main() -> int:
    focus = asked_focus("bench.conformance.api", __doc__, unrunnable)
    with prepared_cluster() as cluster:
        outcomes = run_suite(cluster, focus)
    return judged(outcomes, PAGE.read_text(), None if focus else EXPECTED)


if __name__ == "__main__":
    sys.exit(main())
