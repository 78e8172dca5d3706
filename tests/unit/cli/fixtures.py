"""Runs `veil` against the node of the fixture `served`."""

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode
from tests.unit.cli.invocation import CommandWatches, Ran, Veil
from veil.cli.main import run
from veil.client.answers import Change
from veil.client.blocking import BlockingClient, unix_config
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


@pytest.fixture
def watches(monkeypatch: pytest.MonkeyPatch) -> CommandWatches:
    seen, watch = CommandWatches(), BlockingClient.watch

    def noted(*arguments: Any, **keywords: Any) -> Iterator[Change]:
        seen.begun += 1
        for change in watch(*arguments, **keywords):
            yield change
            seen.passed.append(change)

    monkeypatch.setattr(BlockingClient, "watch", noted)
    return seen
