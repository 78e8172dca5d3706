"""What a node takes of its machine's memory itself."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from veil.host.agent.machine.own_use import OwnUse, memory_of
from veil.host.runtime.sockets import listener

MB = 1 << 20

DAEMON = """
import socket, sys
door = socket.socket(socket.AF_UNIX); door.bind(sys.argv[1]); door.listen()
held = bytearray(b"x" * (int(sys.argv[2]) << 20)); print("there", flush=True); sys.stdin.read()
"""


@contextmanager
def daemon(path: Path, mib: int) -> Iterator[int]:
    """Its pid, while it listens there and holds so much memory."""
    command = [sys.executable, "-c", DAEMON, str(path), str(mib)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield process.pid
        process.kill()


@pytest.mark.long(in_ci=True)
async def test_what_it_and_its_children_and_its_daemon_use(tmp_path: Path) -> None:
    """The most that was seen stays: what rests will want it again."""
    own = OwnUse()
    await own.sync()
    before = own.memory_bytes
    assert before >= 20 * MB
    with daemon(tmp_path / "a", 100) as pid:
        assert memory_of(pid) >= 100 * MB
        await own.sync()
        assert 90 * MB < own.memory_bytes - before < 250 * MB
    most = own.memory_bytes
    await own.sync()
    assert own.memory_bytes == most
    assert memory_of(pid) == 0


def test_who_listens(tmp_path: Path) -> None:
    assert listener(tmp_path / "nobody") is None
    with daemon(tmp_path / "a", 1) as pid:
        assert listener(tmp_path / "a") == pid
