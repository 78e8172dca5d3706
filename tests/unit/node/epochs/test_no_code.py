"""No code travels with an epoch: a new one has none, a member fetches none of an old one, and runs only circuits that it has."""

import pytest
from msgspec.structs import replace

from tests.unit.node.epochs.keeping import FakeChild, Keeping
from tests.unit.node.epochs.published import MATERIAL, others, published
from veil.base.types import Digest
from veil.errors import Untrusted
from veil.model.wire.codec import digest
from veil.secrecy.ceremony.publication import blobs_of, material_of


def test_a_new_epoch_is_keys_an_encoding_a_question_and_shares() -> None:
    epoch, blobs = published(*others())
    named = {epoch.public_key, epoch.evaluation_keys, epoch.encoding, epoch.known_input, *epoch.shares}
    assert set(blobs_of(epoch)) == set(blobs) - {digest(epoch)} == named
    assert not epoch.has_archives


async def test_a_member_serves_an_old_epoch_without_fetching_its_archives(keeping: Keeping, children: type[FakeChild]) -> None:
    world = keeping.world
    server, client = await world.far.put(b"compiled code"), await world.far.put(b"its specification")
    circuits = tuple(replace(circuit, server=server, client=client) for circuit in published(*others())[0].circuits)
    epoch = await keeping.publish(world.identity.peer_id, world.other.peer_id, change={"circuits": circuits})
    await keeping.keeper.sync()
    assert (epoch.has_archives, keeping.keeper.fhe.reason) == (True, "InClass")
    assert await children.started[0].read_again() == MATERIAL
    assert [await world.mesh.has(Digest(blob)) for blob in (server, client, epoch.known_input)] == [False, False, True]
    assert {server, client} < set(blobs_of(epoch)), "they are deleted with a retired epoch"


@pytest.mark.parametrize(
    "change",
    [{"name": "default-choose-8"}, {"name": "default-rank-20", "shape": "rank", "candidates": 20}],
    ids=["the name of another", "none of this release"],
)
def test_an_epoch_that_names_another_circuit_is_refused(change: dict[str, object]) -> None:
    epoch, blobs = published(*others())
    with pytest.raises(Untrusted) as refusal:
        material_of(replace(epoch, circuits=(replace(epoch.circuits[0], **change),)), blobs)
    assert "update Veil" in refusal.value.hint


async def test_the_condition_says_what_the_machine_does_not_confine(keeping: Keeping, children: type[FakeChild]) -> None:
    await keeping.publish(keeping.world.identity.peer_id, keeping.world.other.peer_id)
    await keeping.keeper.sync()
    assert keeping.keeper.fhe.message == "kernel evaluates"
    children.started[0].unconfined = ["it runs as root"]
    assert "does not confine the evaluator fully: it runs as root" in keeping.keeper.fhe.message
