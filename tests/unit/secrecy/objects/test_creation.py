"""A new workload and its demand leave together: whatever becomes of either, nothing is stored half."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.doubles.api import a_workload
from tests.doubles.clocks import HandClock
from tests.unit.secrecy.objects.world import EPOCH, HELLO, cluster, envelope_of, valid
from veil.base.types import Digest, Generation, ObjectId, PeerId
from veil.errors import ChainUnavailable, Conflict, Forbidden, VeilError
from veil.model.wire.codec import decode
from veil.model.wire.objects import KINDS, DemandEnvelope, demand_id, encode_envelope, object_id
from veil.secrecy.objects import announcing as module
from veil.secrecy.objects.announcing import Announcing

WORKLOAD, DEMAND = KINDS["Workload"], KINDS["Demand"]


@pytest.fixture
async def world() -> AsyncIterator[Any]:
    async with cluster() as started:
        yield started


class Gate:
    """Stands before one node's chain: fails writes of one kind, before they are mined or after."""

    def __init__(self, node: Any, monkeypatch: pytest.MonkeyPatch) -> None:
        self._apply = node.chain.apply_object
        self.errors: dict[int, tuple[str, Exception]] = {}
        self.under_way = self.most = 0
        monkeypatch.setattr(node.chain, "apply_object", self)

    async def __call__(self, kind: int, *rest: Any, **more: Any) -> Generation:
        self.under_way += 1
        self.most = max(self.most, self.under_way)
        await asyncio.sleep(0)
        when, error = self.errors.pop(kind, ("", None))
        try:
            if when == "before" and error is not None:
                raise error
            made: Generation = await self._apply(kind, *rest, **more)
            if error is not None:
                raise error
            return made
        finally:
            self.under_way -= 1


def demand(world: Any) -> Any:
    return world.first.projection.object(DEMAND, demand_id(HELLO, EPOCH))


async def test_both_are_on_their_way_at_the_same_time(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    gate = Gate(world.first, monkeypatch)
    await world.first.writer.apply(valid(a_workload()), None)
    assert gate.most == 2
    assert demand(world).generation == 1, "sent once"


async def test_the_demand_of_a_refused_workload_is_taken_back(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    Gate(world.first, monkeypatch).errors[WORKLOAD] = ("before", Forbidden("no"))
    with pytest.raises(Forbidden):
        await world.first.writer.apply(valid(a_workload()), None)
    await world.settle()
    assert world.first.projection.object(WORKLOAD, HELLO) is None
    assert demand(world) is None


@pytest.mark.parametrize("when", ["before", "after"])
@pytest.mark.parametrize("error", [ChainUnavailable("lost"), Conflict("somebody was faster")])
async def test_a_demand_that_fails_is_made_sure_of(
    world: Any, monkeypatch: pytest.MonkeyPatch, when: str, error: VeilError
) -> None:
    Gate(world.first, monkeypatch).errors[DEMAND] = (when, error)
    made = await world.first.writer.apply(valid(a_workload()), None)
    assert made["metadata"]["generation"] == 1
    assert world.first.writer.demands.find(HELLO, EPOCH).resources == envelope_of(world.first).resources


async def test_an_answer_that_got_lost_takes_nothing_back(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The workload is on the chain though nobody said so: its demand belongs to it."""
    Gate(world.first, monkeypatch).errors[WORKLOAD] = ("after", ChainUnavailable("lost"))
    with pytest.raises(ChainUnavailable):
        await world.first.writer.apply(valid(a_workload()), None)
    await world.settle()
    assert world.first.writer.demands.find(HELLO, EPOCH).resources == envelope_of(world.first).resources


async def test_two_nodes_that_create_one_workload_leave_one_pair(world: Any) -> None:
    other = a_workload()
    other["spec"]["template"]["containers"][0]["resources"] = {"requests": {"cpu": "2"}}
    calls = [node.writer.apply(valid(obj), None) for node, obj in zip(world.nodes, (a_workload(), other), strict=False)]
    results = await asyncio.gather(*calls, return_exceptions=True)
    assert sorted(type(result).__name__ for result in results) == ["Conflict", "dict"]
    await world.settle()
    assert world.first.writer.demands.find(HELLO, EPOCH).resources == envelope_of(world.first).resources


async def test_whoever_is_slower_leaves_the_demand_of_the_faster_one(world: Any) -> None:
    """Its own workload is about to be refused, and it would take back what it had put in that place."""
    await world.first.writer.apply(valid(a_workload()), None)
    await world.settle()
    slower = decode(_envelope_for(HELLO), DemandEnvelope)
    with pytest.raises(Conflict):
        await world.others[0].writer.demands.create(slower)
    assert world.first.writer.demands.find(HELLO, EPOCH).resources == envelope_of(world.first).resources


async def test_what_a_killed_node_left_over_is_swept_by_a_home_node(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """It ended between sending and taking back. Nobody else's demand is touched, and the namespace can be deleted then."""
    await world.first.writer.apply(valid(a_workload()), None)
    other = object_id("default", "gone")
    await world.first.chain.apply_object(DEMAND, demand_id(other, EPOCH), Generation(0), _envelope_for(other))
    await world.settle()
    sweeps = [await node.writer.demands.sweep() for _ in range(3) for node in reversed(world.nodes)]
    assert sweeps == [0, 0, 0, 0, 0, 1, 0, 0, 0], "in the second look, by the home node"
    await world.settle()
    assert world.first.projection.object(DEMAND, demand_id(other, EPOCH)) is None
    assert demand(world) is not None


async def test_the_others_are_told_before_something_is_written(world: Any) -> None:
    """And a burst is one word to each."""
    announcing = Announcing(world.first.mesh, world.first.chain, clock=HandClock())
    for node in world.nodes:
        node.chain.expected.clear()
    for _ in range(3):
        announcing.announce_write(HELLO)
    await asyncio.gather(*announcing._tasks)
    assert [len(node.chain.expected) for node in world.nodes] == [0, 1, 1]


async def test_in_a_large_cluster_those_who_act_are_told(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(module, "RECIPIENTS_MAX", 1)
    last = world.nodes[-1]
    announcing = Announcing(world.first.mesh, world.first.chain, concerned=lambda where: [last.identity.peer_id])
    for node in world.nodes:
        node.chain.expected.clear()
    announcing.announce_write(HELLO)
    await asyncio.gather(*announcing._tasks)
    assert [len(node.chain.expected) for node in world.nodes] == [0, 0, 1]


def _words(world: Any, monkeypatch: pytest.MonkeyPatch) -> list[tuple[int, bool]]:
    """Fills with each announcement's receiver, and whether the chain had the workload when it left."""
    words: list[tuple[int, bool]] = []
    request, peers = world.first.mesh.request, [node.identity.peer_id for node in world.nodes]

    async def noting(peer: PeerId, protocol: str, *rest: Any, **more: Any) -> Any:
        if protocol == module.SOON:
            words.append((peers.index(peer), (await world.first.chain.object_state(WORKLOAD, HELLO)).exists))
        return await request(peer, protocol, *rest, **more)

    monkeypatch.setattr(world.first.mesh, "request", noting)
    return words


async def test_those_who_act_are_told_again_when_the_block_is_there(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    words, announcing = _words(world, monkeypatch), world.first.writer._announcing
    monkeypatch.setattr(announcing, "announce_write", lambda where: None)
    monkeypatch.setattr(announcing, "_concerned", lambda where: [world.first.identity.peer_id, world.nodes[2].identity.peer_id])
    await world.first.writer.apply(valid(a_workload()), None)
    await asyncio.gather(*announcing._tasks)
    assert words == [(2, True)]


async def test_the_objects_of_one_block_are_one_word(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    words = _words(world, monkeypatch)
    announcing = Announcing(world.first.mesh, world.first.chain, concerned=lambda where: [world.nodes[1].identity.peer_id])
    for blocks in (1, 2):
        for name in "abc":
            announcing.announce_block(object_id("default", name))
        await asyncio.gather(*announcing._tasks)
        assert len(words) == blocks


async def test_the_contents_of_a_workload_are_written_together(world: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each waits for the disk."""
    put, steps = world.first.mesh.put, []

    async def noting(content: bytes) -> Any:
        steps.append("begun")
        await asyncio.sleep(0)
        steps.append("ended")
        return await put(content)

    monkeypatch.setattr(world.first.mesh, "put", noting)
    await world.first.writer.copies.keep([b"one", b"two"], ())
    assert steps == ["begun", "begun", "ended", "ended"]


def _envelope_for(of: ObjectId) -> bytes:
    return encode_envelope(DemandEnvelope(object_id=of, epoch=EPOCH, resources=Digest(b"r" * 32), demand=Digest(b"d" * 32)))
