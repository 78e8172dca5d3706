"""Gives each test a home node."""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest

from tests.unit.features.task_pools.pool_world import PoolWorld


@pytest.fixture
async def world(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> AsyncIterator[PoolWorld]:
    async def in_place(work: Callable[..., Any], *arguments: Any, **keywords: Any) -> Any:
        """Virtual time would pass while a thread works."""
        await asyncio.sleep(0)
        return work(*arguments, **keywords)

    monkeypatch.setattr(asyncio, "to_thread", in_place)
    made = PoolWorld(tmp_path)
    yield made
    await made.close()
    assert not [one for one in caplog.get_records("call") if one.levelno >= logging.ERROR]
