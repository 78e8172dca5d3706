"""The evaluator reads its first fetched byte without privileges, files or a network, whatever rights its node has."""

import json
import os
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import msgspec
import pytest

from veil.base.identity import Identity
from veil.secrecy.fhe.evaluation.confinement import NOBODY
from veil.secrecy.fhe.evaluation.evalchild import child_environment
from veil.secrecy.fhe.evaluation.evald import EvaldSettings
from veil.secrecy.fhe.evaluation.evaluator import MEMORY_LIMIT_BYTES, ChildEvaluator

pytestmark = [pytest.mark.fhe, pytest.mark.timeout(240)]

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
USER = 65532


def attempts(machine: str, wall: str = "confined") -> Any:
    """Returns what an evaluator could do to an identity key of its node's user, and to a server on this machine."""
    # pytest's own folders are closed to other users.
    with tempfile.TemporaryDirectory(dir="/tmp") as home, socket.create_server(("127.0.0.1", 0)) as server:
        key = Path(home) / "peer.key"
        Identity.generate().save(key)
        if machine in ("user", "pod", "no filters") and os.geteuid() == 0:
            for path in (home, key):
                os.chown(path, USER, USER)
        settings = msgspec.json.encode(EvaldSettings(memory_limit_bytes=MEMORY_LIMIT_BYTES))
        program = [sys.executable, "-P", Path(__file__).with_name("confined_child.py")]
        command = [*program, machine, key, str(server.getsockname()[1]), wall, settings]
        done = subprocess.run(command, env=child_environment(), capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stderr.splitlines()[-1])


@pytest.mark.parametrize("machine", [pytest.param("root", marks=as_root), pytest.param("systemd", marks=as_root), "user", "pod"])
def test_it_can_do_nothing_but_compute(machine: str) -> None:
    """A pod has the chart's user and may make no namespace. Under systemd the node has only the unit's capabilities."""
    free, confined = attempts(machine, "free"), attempts(machine)
    assert free["done"] == free["tried"], "each attempt works without the wall"
    assert (confined["done"], confined["gaps"]) == ([], [])


@as_root
def test_a_root_that_cannot_change_its_user_says_so_and_has_the_filter() -> None:
    found = attempts("root without capabilities")
    assert (found["done"], [gap.partition(" (")[0] for gap in found["gaps"]]) == ([], ["it runs as root"])


def test_a_machine_without_filters_says_so() -> None:
    found = attempts("no filters")
    assert "read the key" in found["done"]
    assert any(gap.startswith("it can open files and sockets") for gap in found["gaps"])


@as_root
@pytest.mark.asyncio(loop_scope="session")
async def test_every_thread_of_a_working_evaluator_is_confined(world, evaluator: ChildEvaluator) -> None:
    await evaluator.evaluate("default-choose-4", world.raw_demand(), [world.raw_telemetry(1)])
    process = Path(f"/proc/{evaluator.child_pid}")
    threads = list((process / "task").iterdir())
    assert (len(threads) > 2, evaluator.unconfined) == (True, [])
    for thread in threads:
        status = {
            name: value.split() for name, value in (line.split(":", 1) for line in (thread / "status").read_text().splitlines())
        }
        assert (set(status["Uid"] + status["Gid"]), status["Groups"]) == ({str(NOBODY)}, [])
        assert (status["Seccomp"], status["NoNewPrivs"], int(status["CapPrm"][0], 16)) == (["2"], ["1"], 0)
