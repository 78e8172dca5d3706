"""A workload and its demands are deleted in one block, and a workload that stays loses nothing for good."""

import asyncio

import pytest

from tests.unit.secrecy.objects.at_home.clinic import clinic, listing
from veil.errors import ChainUnavailable, Conflict, NotFound
from veil.model.wire.objects import KINDS

WORKLOAD = KINDS["Workload"]
DEMAND = KINDS["Demand"]


class Deletions:
    """Stands before one node's chain, notes which kinds are on their way at the same time, and fails one kind."""

    def __init__(self, node, monkeypatch, failing=None, error=None):
        self._delete = node.chain.delete_object
        self._failing = failing
        self._error = error
        self._under_way = []
        self.together = []
        monkeypatch.setattr(node.chain, "delete_object", self)

    async def __call__(self, kind, object_id, expected):
        self._under_way.append(kind)
        self.together = max(self.together, sorted(self._under_way), key=len)
        try:
            await asyncio.sleep(0)
            if kind == self._failing:
                raise self._error
            await self._delete(kind, object_id, expected)
        finally:
            self._under_way.remove(kind)


async def test_a_workload_and_its_demands_of_two_epochs_leave_together(monkeypatch):
    async with clinic() as world:
        await world.apply(listing())
        await world.publish_epoch()
        await world.complete()
        deletions = Deletions(world.first, monkeypatch)
        await world.first.writer.delete(await world.read())
        await world.settle()
        assert deletions.together == sorted([WORKLOAD, DEMAND, DEMAND])
        assert (world.row(), world.demands()) == (None, [])


async def test_a_workload_whose_deletion_is_refused_gets_its_demand_back(monkeypatch):
    async with clinic() as world:
        await world.apply(listing())
        (demand,) = world.demands()
        Deletions(world.first, monkeypatch, WORKLOAD, Conflict("another writer was faster"))
        with pytest.raises(Conflict):
            await world.first.writer.delete(await world.read())
        await world.settle()
        assert world.demands() == [demand]


async def test_the_slower_of_two_deletions_puts_nothing_back(monkeypatch):
    async with clinic() as world:
        await world.apply(listing())
        Deletions(world.first, monkeypatch, WORKLOAD, NotFound("it was deleted meanwhile"))
        with pytest.raises(NotFound):
            await world.first.writer.delete(await world.read())
        await world.settle()
        assert world.demands() == []


async def test_a_demand_that_stays_does_not_fail_the_deletion(monkeypatch):
    async with clinic() as world:
        await world.apply(listing())
        Deletions(world.first, monkeypatch, DEMAND, ChainUnavailable("lost"))
        assert await world.first.writer.delete(await world.read())


@pytest.mark.parametrize("is_refused", [False, True])
async def test_the_only_record_of_a_committee_s_shares_outlasts_its_workload(monkeypatch, is_refused):
    async with clinic(has_keys=False) as world:
        await world.apply(listing())
        await world.publish_epoch()
        await world.complete()
        (demand,) = world.demands()
        deletions = Deletions(world.first, monkeypatch, WORKLOAD if is_refused else None, Conflict("another writer was faster"))
        await asyncio.gather(world.first.writer.delete(await world.read()), return_exceptions=True)
        await world.settle()
        assert (deletions.together, world.demands()) == ([WORKLOAD], [demand] if is_refused else [])
