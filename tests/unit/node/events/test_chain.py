"""Events of the chain: what is worth a note, on what, and how far back."""

from tests.unit.node.events.noted import Noted
from veil.base.types import Address, Digest, Generation, ObjectId, PeerId
from veil.cluster.chain.ports import (
    Block,
    BlockEvents,
    ChainEvent,
    DisputeClosed,
    DisputeOpened,
    EpochActivated,
    ObjectDeleted,
    PolicyChanged,
    RegistryHead,
)
from veil.cluster.chain.records import DisputeStatus
from veil.node.events.chain import ChainEvents
from veil.node.instances.events import TTL_S

OPERATOR, DISPUTE, ACCUSED = Address("0x" + "Ab" * 20), Digest(b"d" * 32), PeerId(b"p" * 32)


def heard(noted: Noted) -> ChainEvents:
    return ChainEvents(noted.events, noted.clock, operator=OPERATOR, host="node-1", name=lambda peer: f"node-{peer[:1].decode()}")


def block(noted: Noted, *events: ChainEvent, age_s: float = 0) -> BlockEvents:
    return BlockEvents(Block(7, b"", int(noted.clock.time_s - age_s)), events, RegistryHead(1, b""))


def found(noted: Noted) -> set[tuple[str, str, str, str, int]]:
    return {
        (one["involvedObject"]["kind"], one["involvedObject"]["name"], one["type"], one["reason"], one["count"])
        for one in noted.store.list("Event")
    }


def test_disputes_keys_and_the_policy_are_noted_on_what_they_are_about() -> None:
    noted = Noted()
    about = {"dispute": DISPUTE, "accused": ACCUSED}
    for event in (
        DisputeOpened(rv=1, by=OPERATOR, **about),
        DisputeClosed(rv=2, status=DisputeStatus.UPHELD, **about),
        DisputeClosed(rv=3, status=DisputeStatus.REJECTED, **about),
        EpochActivated(rv=4, epoch=2),
        PolicyChanged(rv=5, policy=b""),
        ObjectDeleted(rv=6, kind=1, object_id=ObjectId(bytes(32)), generation=Generation(1)),
    ):
        heard(noted).note_block(block(noted, event))
        noted.clock.time_s += 1
    assert found(noted) == {
        ("Node", "node-p", "Warning", "DisputeOpened", 1),
        ("Node", "node-p", "Warning", "DisputeUpheld", 1),
        ("Node", "node-p", "Normal", "DisputeRejected", 1),
        ("KeyEpoch", "epoch-2", "Normal", "EpochActivated", 1),
        ("ClusterPolicy", "cluster", "Normal", "PolicyChanged", 1),
    }


def test_a_node_that_reads_years_of_history_notes_the_last_hour() -> None:
    noted = Noted()
    events = heard(noted)
    events.note_block(block(noted, EpochActivated(rv=1, epoch=1), age_s=TTL_S + 1))
    events.note_block(block(noted, EpochActivated(rv=2, epoch=2), age_s=TTL_S - 60))
    assert [name for _, name, *_ in found(noted)] == ["epoch-2"]


def test_own_transactions_are_counted_by_what_became_of_them() -> None:
    noted = Noted()
    events = heard(noted)
    for result in ("mined", "DeadlineExceeded", "mined"):
        events.note_transaction("applyObjects", result)
        noted.clock.time_s += 1
    account = OPERATOR.lower()
    assert found(noted) == {
        ("Operator", account, "Normal", "TransactionMined", 2),
        ("Operator", account, "Warning", "TransactionFailed", 1),
    }
