"""Runs Kubernetes' [sig-node] conformance tests with Veil as the only worker: `make test-conformance`."""

import argparse
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

from bench.kubernetes.image import CHECKOUT
from bench.virtual_node.clusters import ClusterPair, cluster_pair, unavailable
from bench.virtual_node.machines import HOSTS, REAL_NODE
from bench.virtual_node.suite_images import BUILT, CURL, suite_images
from bench.virtual_node.verdict import objections, outcomes_in

PAGE = CHECKOUT / "docs/reference/virtual-node.md"
LOGS = CHECKOUT / ".artifacts/conformance"
TAINT = "node-role.kubernetes.io/control-plane"
GROUP_DEADLINE_S = 1500
POOL = {"slot": {"cpu": "250m", "memory": "1Gi"}, "maxSlots": 1}
"""A host with two cores then has room for the largest Pod, which needs 1250m."""

AT_ONCE = 4
WAITING = re.compile(r"\*not\* be restarted|monotonically|never be ready|\[Slow\]|KubeletManagedEtcHosts")
"""These tests wait for minutes. They all begin at once, beside the others."""


def unrunnable() -> str | None:
    """Returns why the suite cannot run here, in words for a person; None if it can."""
    if not BUILT.exists():
        return "the suite is not built: `make .setup/conformance` builds it"
    return unavailable() if CURL.exists() else "curl is not installed"


def run_suite(clusters: ClusterPair, focus: str = "") -> dict[str, str]:
    """Runs the tests whose names match ``focus``, and returns why each failed; empty for one that passed."""
    shutil.rmtree(LOGS, ignore_errors=True)
    LOGS.mkdir(parents=True)
    with _ginkgo(clusters, "list", "--dry-run", "--label-filter=sig-node && Conformance"):
        pass
    names = [name for name in _outcomes("list") if re.search(focus, name)]
    serial = [name for name in names if "[Serial]" in name]
    waiting = [name for name in names if WAITING.search(name) and name not in serial]
    others = [name for name in names if name not in (*serial, *waiting)]
    for name, archive in suite_images():
        clusters.machines.load(name, archive, *(host for host in HOSTS if host in clusters.accounts))
    with _only_worker(clusters):
        outcomes = _side_by_side(clusters, waiting=(waiting, len(waiting)), others=(others, AT_ONCE))
        outcomes |= _side_by_side(clusters, serial=(serial, 1))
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


def _side_by_side(clusters: ClusterPair, **groups: tuple[Sequence[str], int]) -> dict[str, str]:
    """Each group has the names of its tests, and how many of them run at a time."""
    with ExitStack() as stack:
        for group, (names, at_once) in groups.items():
            if names:
                print(f"==> {len(names)} tests, whose output goes to {LOGS / group}.log", flush=True)
                focus = (f"--focus=\\Q{name}\\E" for name in names)
                stack.enter_context(_ginkgo(clusters, group, f"--procs={min(at_once, len(names))}", *focus))
    return {name: why for group in groups for name, why in _outcomes(group).items()}


@contextmanager
def _ginkgo(clusters: ClusterPair, group: str, *options: str) -> Iterator[None]:
    """It runs during the block, whose end waits for it."""
    command = [str(BUILT / "ginkgo"), "-v", "--no-color", "--silence-skips", "--seed=1", f"--timeout={GROUP_DEADLINE_S}s"]
    command += [f"--output-dir={LOGS}", f"--json-report={group}.json", *options, str(BUILT / "e2e.test"), "--"]
    command += [f"--kubeconfig={clusters.kubeconfig}", "--provider=skeleton", "--allowed-not-ready-nodes=1"]
    with (LOGS / f"{group}.log").open("wb") as log, clusters.inside():
        process = subprocess.Popen(command, env=clusters.environment, stdout=log, stderr=log, process_group=0)
    try:
        yield
        process.wait()
    finally:
        if process.returncode is None:
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()


def _outcomes(group: str) -> dict[str, str]:
    report = LOGS / f"{group}.json"
    return outcomes_in(report.read_text()) if report.exists() else {}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.virtual_node.conformance", description=__doc__)
    parser.add_argument("--focus", default="", help="a regular expression: run only the tests whose names match")
    focus = parser.parse_args().focus
    try:
        re.compile(focus)
    except re.error as error:
        parser.error(f"--focus: {error}")
    if why := unrunnable():
        parser.error(why)
    with cluster_pair() as clusters:
        outcomes = run_suite(clusters, focus)
    failed = [f"FAILED {name}\n    {' '.join(why.split())[:300]}" for name, why in sorted(outcomes.items()) if why]
    wrong = objections(outcomes, PAGE.read_text(), is_whole=not focus)
    print(*failed, *wrong, f"{len(outcomes) - len(failed)} passed, {len(failed)} failed", sep="\n")
    return bool(wrong)


if __name__ == "__main__":
    sys.exit(main())
