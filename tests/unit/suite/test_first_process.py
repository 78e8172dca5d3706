"""A container's first process is found by its age."""

import os
import subprocess

import pytest

from tests.first_process import first_process, runs_its_program
from veil.host.runtime.machine.detached import ProcessId


def test_a_later_process_with_a_lower_id_is_not_the_first(monkeypatch: pytest.MonkeyPatch) -> None:
    processes = {32000: ProcessId(32000, start_ticks=10), 301: ProcessId(301, start_ticks=500)}
    monkeypatch.setattr("tests.first_process.identify", processes.get)
    assert first_process([300, 301, 32000]) == 32000
    assert first_process([300]) is None


def test_neither_runc_nor_a_process_without_a_command_line_runs_a_program() -> None:
    assert runs_its_program(os.getpid())
    with subprocess.Popen(["runc", "-"], executable="cat", stdin=subprocess.PIPE) as process:
        assert not runs_its_program(process.pid)
        process.kill()
        os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)
        assert not runs_its_program(process.pid)
    assert not runs_its_program(process.pid)
