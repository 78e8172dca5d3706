"""On a node's real view, the gate checks a claim again exactly when a ground can have changed."""

from dataclasses import replace

import pytest
from msgspec import structs

from tests.doubles.verdicts import StaleVerdict
from tests.unit.node.lying.among_liars import LIAR, POOL
from tests.unit.node.world import HELLO
from tests.unit.secrecy.access.whole_node import SPACE
from veil.base.types import namespace_object_id
from veil.model.store.terms import TERM_BLOCKS
from veil.model.wire.codec import encode
from veil.model.wire.compatibility import ENDORSEMENTS
from veil.model.wire.objects import KINDS, read_envelope
from veil.node import view
from veil.secrecy.placement.gate.holders import HolderGate
from veil.secrecy.placement.log.leaves import key_of

pytestmark = pytest.mark.looptime


def admitted(world):
    """Returns a gate, and the claim on which it has a verdict."""
    world.set_policy(ENDORSEMENTS.since, has_channel=False)
    gate, claim = HolderGate(world.local, {}), world.true_claim(world.host, HELLO)
    assert gate.admit(world.host.peer, claim)
    assert gate.has_proof_of(claim)
    return gate, claim


def with_new_uid(world, workload):
    row = world.world.projection.object(KINDS["Workload"], workload)
    return replace(row, generation=2, envelope=encode(structs.replace(read_envelope(row.envelope), uid=b"n" * 16)))


def create_the_workload_again(world):
    world.world.write(lambda writer: writer.put_object(with_new_uid(world, HELLO)))


def create_it_again_ahead_of_the_chain(world):
    world.world.projection.put_ahead([with_new_uid(world, HELLO)])


def remove_the_node(world):
    world.world.write(lambda writer: writer.put_node(replace(writer.node(world.host.peer), status="Gone")))


def list_another_organisation(world):
    row = world.world.projection.object(KINDS["Namespace"], namespace_object_id(SPACE))
    listed = structs.replace(read_envelope(row.envelope), organisations=(bytes.fromhex(LIAR[2:]),))
    world.world.write(lambda writer: writer.put_object(replace(row, generation=row.generation + 1, envelope=encode(listed))))


def undo_the_append(world):
    with world.world.projection.batch() as writer:
        writer.rollback(world.world.block - 1)


GROUNDS = [
    create_the_workload_again,
    create_it_again_ahead_of_the_chain,
    remove_the_node,
    list_another_organisation,
    undo_the_append,
]


@pytest.mark.parametrize("change", GROUNDS)
async def test_a_claim_ends_with_its_ground(world, change):
    gate, claim = admitted(world)
    change(world)
    assert gate.admit(world.host.peer, claim) is None, "also before the next review"
    assert gate.review(view_changed=True) == ([], [key_of(claim.leaf)])


async def test_the_comparison_with_the_full_check_finds_a_forgotten_ground(world, monkeypatch):
    monkeypatch.setattr(view, "_SHARED_TABLES", ())
    gate, _ = admitted(world)
    remove_the_node(world)
    with pytest.raises(StaleVerdict):
        gate.review(view_changed=True)


def add_a_block(world):
    world.world.write(lambda writer: None)


def append_another_leaf(world):
    world.append(world.leaf(world.host, HELLO, replica=1))


def change_another_workload(world):
    world.world.write(lambda writer: writer.put_object(with_new_uid(world, POOL)))


def begin_a_term(world):
    world.world.block += TERM_BLOCKS
    add_a_block(world)


@pytest.mark.parametrize(
    ("change", "is_kept"),
    [(add_a_block, True), (append_another_leaf, True), (change_another_workload, True), (begin_a_term, False)],
)
async def test_a_verdict_outlasts_only_what_cannot_concern_it(world, change, is_kept):
    gate, claim = admitted(world)
    change(world)
    assert gate.has_proof_of(claim) is is_kept
    assert gate.review(view_changed=True) == ([], [])
    assert gate.has_proof_of(claim)
