"""Keeps the stories' grounds running, so that a second try is quick: `python -m tests.kubernetes.stories.keep`, as root.

Each line of input is one step, and the end of input removes everything:

    code        gives all three nodes the checkout's present code and chart
    -k drain    runs the stories as they are written now, with these options of pytest
"""

import asyncio
import importlib
import linecache
import shlex
import signal
import sys
import tempfile
import traceback
from pathlib import Path

import pytest

from bench.kubernetes.image import build_veil, load_veil
from tests.guardian.runs import begin
from tests.kubernetes.stories.grounds import KEPT, Grounds, grounds
from tests.readiness import until_ready
from tests.storms.cluster import READY_TIMEOUT_S

STORIES = Path(__file__).parent
PACKAGE = "tests.kubernetes.stories"


def main() -> None:
    with tempfile.TemporaryDirectory() as nothing:
        begin(Path(nothing))
        with grounds() as kept:
            KEPT.append(kept)
            inside, home = kept.kubernetes.control.wire.namespace, kept.operator.home
            print(f"kubectl: ip netns exec {inside} {home}/bin/kubectl --kubeconfig {kept.kubernetes.directory}/admin.conf")
            print(f"the plain machines: {kept.plain.directory}", flush=True)
            for line in sys.stdin:
                _step(kept, shlex.split(line))
                print(f"==> done: {line.strip()}", flush=True)


def _step(kept: Grounds, words: list[str]) -> None:
    for name in list(sys.modules):  # pytest gives test files names without `tests.`
        if "kubernetes.stories." in name and name != f"{PACKAGE}.grounds":
            del sys.modules[name]
    linecache.clearcache()
    importlib.invalidate_caches()
    if words != ["code"]:
        pytest.main(["-s", f"--confcutdir={STORIES}", str(STORIES), *words])
        return
    try:
        _replace_code(kept)
    except Exception:  # noqa: BLE001 - the grounds stay for the next try
        traceback.print_exc()


def _replace_code(kept: Grounds) -> None:
    kept.image = load_veil(kept.kubernetes, build_veil())
    for machine in kept.plain.machines:
        if (node := machine.process("node")) is not None:
            node.send(signal.SIGTERM)
            asyncio.run(node.wait_gone())
        machine.start_node()
        asyncio.run(until_ready(machine.node_directory, READY_TIMEOUT_S))
    if kept.peer:
        importlib.import_module(f"{PACKAGE}.member").ClusterOperator(kept).change(image=kept.image)


if __name__ == "__main__":
    main()
