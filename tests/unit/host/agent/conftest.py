"""Gives each test a machine with a running agent."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.unit.host.agent.hospital import Hospital
from tests.unit.host.agent.host import Host


@pytest.fixture
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    made = Host(tmp_path / "logs")
    await made.agent.start()
    yield made
    await made.agent.close()


@pytest.fixture
async def hospital(host: Host, tmp_path: Path) -> Hospital:
    made = Hospital(host, tmp_path)
    await made.restart()
    await made.rules()
    return made
