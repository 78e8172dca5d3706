"""Runs `veil` against the node of the fixture `served`."""

import asyncio
from pathlib import Path

import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.invocation import Ran, Veil
from veil.cli.main import run
from veil.client.blocking import unix_config
from veil.client.kubeconfig import write


@pytest.fixture
def veil(served: FakeNode, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Veil:
    path = tmp_path / "config"
    write(path, {"test": unix_config(served.socket)}, "test")
    monkeypatch.setenv("VEIL_KUBECONFIG", str(path))

    async def call(*arguments: str) -> Ran:
        capsys.readouterr()
        code = await asyncio.to_thread(run, arguments)
        return Ran(code, *capsys.readouterr())

    return call
