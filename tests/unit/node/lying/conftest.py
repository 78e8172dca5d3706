"""Gives each test a whole node among liars, in virtual time."""

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.verdicts import compare_verdicts
from tests.unit.node.lying.among_liars import HOME, AmongLiars
from tests.unit.secrecy.access.whole_node import whole_node
from veil.node.parts import local_resources


@pytest.fixture(autouse=True)
def _compared_verdicts(monkeypatch):
    compare_verdicts(monkeypatch)


@pytest.fixture
async def world(tmp_path, monkeypatch):
    monkeypatch.setattr(local_resources, "SystemClock", LoopClock)
    async with whole_node(tmp_path, kind=AmongLiars, identity=HOME) as world:
        yield world
        await world.tasks.close()
