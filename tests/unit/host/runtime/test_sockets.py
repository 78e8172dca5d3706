"""A runtime that cannot be reached: why, and what to do."""

import asyncio
import gc
import os
import socket
from pathlib import Path

import pytest

from veil.errors import RuntimeUnavailable
from veil.host.runtime.docker import DockerRuntime, driver
from veil.host.runtime.sockets import unreachable_error


@pytest.fixture
def path(tmp_path: Path) -> Path:
    with socket.socket(socket.AF_UNIX) as one:
        one.bind(str(tmp_path / "s"))
    return tmp_path / "s"


def test_one_that_is_there_and_silent(path: Path) -> None:
    assert (
        unreachable_error(path, "containerd", "VEIL_X", "UNAVAILABLE").message
        == f"containerd at {path} does not answer (UNAVAILABLE)"
    )


def test_one_that_is_not_there(tmp_path: Path) -> None:
    error = unreachable_error(tmp_path / "none", "containerd", "VEIL_X")
    assert "no such socket" in error.message
    assert "VEIL_X" in error.hint


def test_one_that_is_closed_to_this_user(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "access", lambda *_: False)
    path.chmod(0o660)
    error = unreachable_error(path, "containerd", "VEIL_X")
    assert f"permission denied to user {os.geteuid()}; it belongs to user" in error.message
    assert "(mode 660)" in error.message
    assert "as root" in error.hint


async def test_a_docker_that_is_away_leaves_no_connection_open(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Also when the node is stopped while it waits."""
    monkeypatch.setattr(driver, "CONNECT_DEADLINE_S", 0.1)
    starting = asyncio.create_task(DockerRuntime(tmp_path / "none", tmp_path / "docker").start_driver())
    await asyncio.sleep(0)
    starting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await starting
    with pytest.raises(RuntimeUnavailable, match="no such socket"):
        await DockerRuntime(tmp_path / "none", tmp_path / "docker").start_driver()
    gc.collect()
    assert "Unclosed" not in caplog.text
