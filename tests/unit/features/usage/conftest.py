"""Gives each test three organisations. A loop only logs its failure, so the log is checked too."""

import asyncio
import logging

import pytest

from tests.unit.features.usage.partners import Partners
from veil.secrecy.placement.service import PlacementService


@pytest.fixture
async def world(tmp_path, monkeypatch, caplog):
    async def in_place(work, *arguments, **keywords):
        """Virtual time would pass while a thread works."""
        await asyncio.sleep(0)
        return work(*arguments, **keywords)

    monkeypatch.setattr(asyncio, "to_thread", in_place)
    monkeypatch.setattr(PlacementService, "_perform", lambda *_: None)
    partners = Partners(tmp_path)
    yield partners
    for node in partners.running():
        await node.stop(is_killed=True)
    assert not [record.getMessage() for record in caplog.get_records("call") if record.levelno >= logging.ERROR]
