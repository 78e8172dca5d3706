"""Copies of what a workload's envelopes name: made again when members were away, and said so while they cannot be."""

from collections.abc import Collection

import pytest

from tests.unit.secrecy.objects.replication.copied import applied, back, condition, holders, lost, named
from tests.unit.secrecy.objects.world import EPOCH, HELLO, World, cluster
from veil.base.types import Digest, PeerId, SystemClock
from veil.model.wire.objects import KINDS, demand_id
from veil.secrecy.objects import copies
from veil.secrecy.objects.copies import KEPT_PROTOCOL
from veil.secrecy.objects.replication import Replication


def replication_of(world: World, number: int = 0) -> Replication:
    node = world.nodes[number]
    return Replication(
        mesh=node.mesh,
        projection=node.projection,
        store=node.store,
        copies=node.writer.copies,
        acting=node.acting,
        clock=SystemClock(),
    )


async def test_two_others_keep_what_is_applied() -> None:
    async with cluster(5) as world:
        await applied(world)
        assert all(len(holders(world, digest)) == 3 for digest in named(world))
        await replication_of(world).sync()
        assert all(len(holders(world, digest)) == 3 for digest in named(world))
        assert condition(world) is None


async def test_a_home_that_has_restarted_asks_who_keeps_them_and_sends_nothing_again() -> None:
    async with cluster(5) as world:
        await applied(world)
        before = [holders(world, digest) for digest in named(world)]
        world.first.writer.copies.forget(but=())
        world.network.passed.clear()
        await replication_of(world).sync()
        assert {passage.protocol for passage in world.network.passed} == {KEPT_PROTOCOL}
        assert [holders(world, digest) for digest in named(world)] == before
        world.network.passed.clear()
        await replication_of(world).sync()
        assert world.network.passed == [], "it knows now"


async def test_who_does_not_know_the_question_is_sent_what_it_may_have(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copies, "KEPT_MAX", 1)
    async with cluster(3) as world:
        await applied(world)
        world.nodes[1].mesh._handlers.pop(KEPT_PROTOCOL)
        world.first.writer.copies.forget(but=())
        world.network.passed.clear()
        await replication_of(world).sync()
        sent = [(passage.receiver, passage.protocol) for passage in world.network.passed if passage.leg == "request"]
        old, new = (world.nodes[number].identity.peer_id for number in (1, 2))
        count = len(named(world))
        assert (sent.count((old, "blob/push")), sent.count((new, "blob/push"))) == (count, 0)
        assert sent.count((new, KEPT_PROTOCOL)) == count, "one at a time"


async def test_copies_are_completed_when_members_return() -> None:
    async with cluster(3) as world:
        lost(world, 2)
        await applied(world)
        replication = replication_of(world)
        await replication.sync()
        assert condition(world) == ("True", "CopiesMissing")
        assert all(holders(world, digest) == [0, 1] for digest in named(world))
        back(world, 2)
        await replication.sync()
        assert condition(world) == ("False", "CopiesKept")
        assert all(holders(world, digest) == [0, 1, 2] for digest in named(world))


async def test_copies_that_died_are_made_elsewhere() -> None:
    async with cluster(5) as world:
        await applied(world)
        (gone, *_) = [number for number in holders(world, named(world)[0]) if number]
        lost(world, gone)
        await replication_of(world).sync()
        assert all(len(set(holders(world, digest)) - {gone}) == 3 for digest in named(world))
        assert condition(world) is None


async def test_a_home_that_lacks_a_content_fetches_it() -> None:
    async with cluster(3) as world:
        await applied(world)
        for digest in named(world):
            del world.first.mesh.blobs[digest]
        lost(world, 2)
        back(world, 2)
        world.first.writer.copies.forget(but=())
        await replication_of(world).sync()
        assert all(0 in holders(world, digest) for digest in named(world))


async def test_only_the_first_home_alive_acts() -> None:
    async with cluster(3) as world:
        lost(world, 2)
        await applied(world)
        back(world, 2)
        await replication_of(world, 1).sync()
        assert all(holders(world, digest) == [0, 1] for digest in named(world))
        assert condition(world, 1) is None


async def test_bytes_that_are_no_demand_stop_no_copies() -> None:
    async with cluster(3) as world:
        await applied(world)
        row = world.first.projection.object(KINDS["Demand"], demand_id(HELLO, EPOCH))
        await world.first.chain.apply_object(row.kind, row.object_id, row.generation, b"no demand")
        await world.settle()
        for number in range(3):
            await replication_of(world, number).sync()
        assert (world.first.writer.demands.find(HELLO, EPOCH), condition(world)) == (None, None)


async def test_a_workload_whose_copy_failed_is_looked_at_again(monkeypatch: pytest.MonkeyPatch) -> None:
    async with cluster(3) as world:
        lost(world, 2)
        await applied(world)
        replication = replication_of(world)
        complete = world.first.writer.copies.complete

        async def fail_before_another_loop_succeeds(digests: Collection[Digest], homes: Collection[PeerId]) -> bool:
            is_complete = await complete(digests, homes)
            back(world, 2)
            await complete(digests, homes)
            return is_complete

        with monkeypatch.context() as patch:
            patch.setattr(world.first.writer.copies, "complete", fail_before_another_loop_succeeds)
            unfinished = await replication.sync([HELLO])
        assert condition(world) == ("True", "CopiesMissing")
        assert await replication.sync(unfinished) == set()
        assert condition(world) == ("False", "CopiesKept")
