"""A process shows as a zombie once its first thread has ended. The others still hold its ports and its cgroup."""

import fcntl
import os
import resource
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.waiting import blocking_until
from veil.base.processes import libc
from veil.host.runtime.machine import leftovers
from veil.host.runtime.machine.detached import ProcessId, identify

ENDS_ITS_FIRST_THREAD = """
import ctypes, sys, threading
sys.stdin.read()
threading.Thread(target=threading.Event().wait).start()
ctypes.CDLL(None).pthread_exit(None)
"""


@pytest.fixture
def child() -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([sys.executable, "-Sc", ENDS_ITS_FIRST_THREAD], stdin=subprocess.PIPE) as child:
        yield child
        child.kill()


@pytest.fixture
def half_ended(child: subprocess.Popen[bytes]) -> ProcessId:
    process = identify(child.pid)
    assert process is not None
    assert child.stdin is not None
    child.stdin.close()
    blocking_until(lambda: not process.alive(), every_s=0.01)
    return process


def test_a_process_is_not_gone_before_its_last_thread(half_ended: ProcessId) -> None:
    assert not half_ended.wait_gone_sync(0)


def test_a_kill_ends_its_last_thread(child: subprocess.Popen[bytes], half_ended: ProcessId) -> None:
    leftovers.kill_all([half_ended])
    assert child.poll() == -signal.SIGKILL
    assert half_ended.wait_gone_sync(0)


def test_it_is_a_member_of_its_cgroup(half_ended: ProcessId, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "cgroup.procs").write_text(f"{half_ended.pid}\n")
    monkeypatch.setattr(leftovers, "cgroup_roots", lambda: [tmp_path])
    assert leftovers.cgroup_members("/") == [half_ended]


def test_a_node_with_many_open_files_can_wait(half_ended: ProcessId, monkeypatch: pytest.MonkeyPatch) -> None:
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(limits[0], 2048), limits[1]))
    low = libc.pidfd_open(half_ended.pid)
    try:
        monkeypatch.setattr(libc, "pidfd_open", lambda pid: fcntl.fcntl(low, fcntl.F_DUPFD_CLOEXEC, 1024))
        assert not half_ended.wait_gone_sync(0)
    finally:
        os.close(low)
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
