"""A workload's rounds, those that placed nothing too: its coordinators remember them, and home nodes may ask."""

import pytest

from tests.unit.node.world import HELLO, World
from veil.base.identity import Identity
from veil.base.types import Epoch, Generation, ObjectId, RoundId
from veil.errors import MeshUnavailable
from veil.model.wire.codec import encode
from veil.model.wire.placement.round_notes import NOTES_MAX, RoundsQuestion
from veil.node.peers.rounds import ROUNDS, MeshRounds
from veil.secrecy.placement.coordinator.notes import ROUNDS_NOTED_MAX, RoundHistory, RoundSummary

pytestmark = pytest.mark.looptime


def noted(number: int, outcome: str = "Placed", *, of: ObjectId = HELLO) -> RoundSummary:
    return RoundSummary(
        round=RoundId(number.to_bytes(16, "big")),
        object_id=of,
        generation=Generation(1),
        replicas=(0, 1),
        epoch=Epoch(1),
        opened_s=number,
        candidates=3,
        left_out=((b"g" * 32, "Gone"),),  # type: ignore[arg-type]
        steps_ms={"decided": 300, "committed": 20},
        outcome=outcome,
        message="",
    )


def source(world: World, identity: Identity, notes: RoundHistory) -> MeshRounds:
    return MeshRounds(
        identity=identity,
        mesh=world.network.mesh(identity.peer_id),
        view=world.view,
        own_rounds=notes.rounds_of,
        coordinators=lambda of: (world.identity.peer_id, world.other.peer_id),
    )


@pytest.fixture
async def world() -> World:
    world = await World().start()
    await world.workload()
    await world.namespace(world.identity.peer_id)
    return world


def keeping(*rounds: RoundSummary) -> RoundHistory:
    notes = RoundHistory()
    for one in rounds:
        notes.keep(one)
    return notes


async def test_what_all_coordinators_remember_is_told_newest_first(world: World) -> None:
    home = source(world, world.identity, keeping(noted(1, "NoNodeFits"), noted(5, of=ObjectId(bytes(32))), noted(3)))
    source(world, world.other, keeping(noted(2)))
    found = await home.rounds("default", "hello")
    assert [(one["openedAt"][-3:-1], one["outcome"]) for one in found] == [
        ("03", "Placed"),
        ("02", "Placed"),
        ("01", "NoNodeFits"),
    ]
    assert [step["step"] for step in found[0]["steps"]] == ["committed", "decided"]
    assert found[0]["leftOut"][0]["reason"] == "Gone"
    world.network.partition([world.identity.peer_id], [world.other.peer_id])
    assert len(await home.rounds("default", "hello")) == 2


async def test_nobody_else_is_told(world: World) -> None:
    source(world, world.identity, keeping(noted(1)))
    with pytest.raises(MeshUnavailable):
        await world.network.mesh(world.other.peer_id).request(
            world.identity.peer_id, ROUNDS, encode(RoundsQuestion(object_id=HELLO))
        )


async def test_memory_and_answers_have_an_end(world: World) -> None:
    notes = keeping(*(noted(number) for number in range(ROUNDS_NOTED_MAX + 10)))
    assert (len(notes.rounds_of(HELLO)), notes.rounds_of(HELLO)[0].opened_s) == (ROUNDS_NOTED_MAX, 10)
    found = await source(world, world.identity, notes).rounds("default", "hello")
    assert (len(found), found[0]["candidates"]) == (NOTES_MAX, 3)
