"""What the projection has read is not read again until it has changed, and then it is."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from veil.base.types import Address, ClusterId, Digest, Epoch, PeerId, Shard, Term
from veil.model.store.projection import Projection
from veil.model.store.rows import BlockRow, EpochRow, LogRow, NodeRow
from veil.model.store.writer import Writer

pytestmark = pytest.mark.unit
PEER = PeerId(b"p" * 32)
OPERATOR = Address("0x" + "11" * 20)


@pytest.fixture
def projection() -> Iterator[Projection]:
    opened = Projection(None, ClusterId(b"c" * 32))
    yield opened
    opened.close()


def write(projection: Projection, number: int, change: Callable[[Writer], Any] = lambda writer: None) -> None:
    with projection.batch() as writer:
        writer.begin_block(number, number)
        change(writer)
        row = BlockRow(number=number, hash=b"h" * 32, timestamp_s=number, rv=number, accumulator=bytes(24), term=writer.term)
        writer.end_block(row)


def node(status: str) -> NodeRow:
    return NodeRow(peer=PEER, operator=OPERATOR, status=status, proven=True, registered_rv=1)


def appended(sequence: int) -> LogRow:
    root = Digest(bytes([sequence]) * 32)
    return LogRow(shard=Shard(3), sequence=sequence, root=root, count=1, data=root, sender=OPERATOR, block=sequence, term=Term(0))


def everything(projection: Projection) -> tuple[Any, ...]:
    return (
        projection.nodes(),
        projection.node(PEER),
        projection.epochs(),
        projection.log_at(3, 1),
        projection.newest_appends(3, 2),
        projection.policy(),
        projection.term_members(0),
        projection.finality("safe"),
    )


def test_an_unchanged_table_costs_no_statement(projection: Projection) -> None:
    write(projection, 1, lambda writer: (writer.put_node(node("Active")), writer.append_log(appended(1))))
    before = everything(projection)
    write(projection, 2)  # a block without events
    asked: list[str] = []
    projection._database.set_trace_callback(asked.append)
    assert everything(projection) == before
    assert (projection.head()[0], projection.finality("latest")) == (2, 2)
    assert asked == []


def test_what_has_changed_is_read_anew(projection: Projection) -> None:
    write(projection, 1, lambda writer: (writer.put_node(node("Active")), writer.append_log(appended(1))))
    first = everything(projection)
    changes: list[Callable[[Writer], Any]] = [
        lambda writer: writer.put_node(node("Cordoned")),
        lambda writer: writer.put_epoch(EpochRow(epoch=Epoch(1), digest=Digest(b"e" * 32), active=True)),
        lambda writer: writer.append_log(appended(2)),
        lambda writer: writer.append_log(appended(3)),
        lambda writer: writer.put_policy(b"policy"),
        lambda writer: writer.finalize("safe", 2),
    ]
    for number, change in enumerate(changes, start=2):
        before = everything(projection)
        write(projection, number, change)
        assert everything(projection) != before
    assert [row.sequence for row in projection.newest_appends(3, 2)] == [2, 3]
    with projection.batch() as writer:
        writer.rollback(1)
    assert everything(projection) == (*first[:-1], 1), "what was safe up to a block that is gone is so up to the one before it"


def test_a_failed_batch_leaves_nothing_behind(projection: Projection) -> None:
    write(projection, 1, lambda writer: writer.put_node(node("Active")))
    before = everything(projection)

    def fail(writer: Writer) -> None:
        writer.put_node(node("Gone"))
        raise RuntimeError

    with pytest.raises(RuntimeError):
        write(projection, 2, fail)
    assert everything(projection) == before
    assert projection.head()[0] == 1
