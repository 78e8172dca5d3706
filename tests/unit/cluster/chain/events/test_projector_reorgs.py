"""How far back a reorg may go, and what is undone."""

import asyncio
from contextlib import nullcontext, suppress
from math import ceil

import pytest

from tests.doubles.chain.registry import FakeChain
from tests.unit.cluster.chain.events.projected import WORKLOAD, caught_up, content, following
from veil.base.monitoring import metrics
from veil.base.types import Generation
from veil.cluster.chain.events.history import keep_up
from veil.cluster.chain.events.projector import Change, apply
from veil.cluster.chain.ports import Block, BlockEvents, PolicyChanged, RegistryHead, Rollback
from veil.model.store import writer as writer_module
from veil.model.store.projection import Projection
from veil.model.store.tables import TABLES, UNDO_BLOCKS, UNDO_S
from veil.model.store.writer import TooDeep
from veil.model.wire.objects import object_id


async def test_a_reorg_deeper_than_the_undo_log_is_told(chain: FakeChain) -> None:
    """Of a chain that makes blocks only now and then."""
    projection = Projection(None, chain.cluster)
    await chain.apply_object(WORKLOAD, object_id("default", "a"), Generation(0), b"one")
    for _ in range(UNDO_BLOCKS + 10):
        chain.ledger.advance(UNDO_S)
        chain.ledger.mine()
    async with following(chain, projection):
        await caught_up(chain, projection)
    before = content(projection)
    with pytest.raises(TooDeep), projection.batch() as writer:
        writer.rollback(9)
    assert content(projection) == before
    with projection.batch() as writer:
        writer.rollback(11)
    assert projection.finality("latest") == 11
    assert projection.cursor().block == 11
    projection.close()


async def test_after_a_deeper_reorg_everything_is_read_anew_and_nothing_seems_gone_meanwhile(
    chain: FakeChain, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "UNDO_BLOCKS", 8)
    monkeypatch.setattr(writer_module, "UNDO_S", 8)
    projection = Projection(None, chain.cluster)
    await chain.apply_object(WORKLOAD, object_id("default", "a"), Generation(0), b"one")
    for _ in range(10):
        chain.ledger.mine()
    await chain.apply_object(WORKLOAD, object_id("default", "b"), Generation(0), b"taken back")
    for _ in range(20):
        chain.ledger.mine()
    counts: list[int] = []
    task = asyncio.create_task(keep_up(chain, projection))
    await caught_up(chain, projection)
    projection.subscribe(lambda: counts.append(len(projection.objects())))
    chain.ledger.reorg(25)
    await chain.apply_object(WORKLOAD, object_id("default", "c"), Generation(0), b"on the other branch")
    await caught_up(chain, projection)
    assert {row.envelope for row in projection.objects()} == {b"one", b"on the other branch"}
    assert min(counts) > 0
    again = Projection(None, chain.cluster)
    async with following(chain, again):
        await caught_up(chain, again)
    assert content(projection)["objects"] == content(again)["objects"]
    await chain.apply_object(WORKLOAD, object_id("default", "d"), Generation(0), b"and on")
    await caught_up(chain, projection)
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task
    projection.close()
    again.close()


@pytest.mark.parametrize("batches", [1, 2, 4])
def test_a_reorg_in_the_batch_of_what_it_undoes(chain: FakeChain, batches: int) -> None:
    """Then a deeper one: what the first left in place can still be undone."""
    changes: list[Change] = []
    for number in range(1, 5):
        head = RegistryHead(number, number.to_bytes(24, "big"))
        event = PolicyChanged(rv=number, policy=bytes([number]))
        changes.append(BlockEvents(Block(number, bytes(32), number), (event,), head))
    changes += [Rollback(3), Rollback(2)]
    before = metrics.REGISTRY.get_sample_value("veil_chain_reorgs_total") or 0
    projection = Projection(None, chain.cluster)
    for index in range(batches):
        with projection.batch() as writer:
            for change in changes[index * len(changes) // batches : (index + 1) * len(changes) // batches]:
                apply(change, writer, chain.cluster)
    assert (projection.policy(), projection.finality("latest")) == (b"\2", 2)
    for number in (1, 0):
        with projection.batch() as writer:
            apply(Rollback(number), writer, chain.cluster)
        assert projection.finality("latest") == number
        assert projection.policy() == bytes([number] * number)
    assert metrics.REGISTRY.get_sample_value("veil_chain_reorgs_total") == before + 4
    assert all(rows == [] for name, rows in content(projection).items() if name in TABLES)
    projection.close()


def followed(chain: FakeChain, blocks: int, block_s: float, *, batches: int = 1) -> Projection:
    """A projection of so many blocks, each of which sets the policy to its number."""
    projection = Projection(None, chain.cluster)
    for index in range(batches):
        with projection.batch() as writer:
            for number in range(index * blocks // batches + 1, (index + 1) * blocks // batches + 1):
                event = PolicyChanged(rv=number, policy=number.to_bytes(2, "big"))
                head = RegistryHead(number, number.to_bytes(24, "big"))
                apply(BlockEvents(Block(number, bytes(32), ceil(number * block_s)), (event,), head), writer, chain.cluster)
    return projection


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("batches", [1, 3])
@pytest.mark.parametrize(
    ("block_s", "deepest"), [(0.25, 4 * UNDO_S), (2, UNDO_S // 2), (12, UNDO_S // 12), (60, UNDO_BLOCKS), (UNDO_S, UNDO_BLOCKS)]
)
def test_an_hour_can_be_undone_whatever_the_chain(chain: FakeChain, block_s: float, deepest: int, batches: int) -> None:
    tip = deepest + 20
    projection = followed(chain, tip, block_s, batches=batches)
    assert len(projection.cursor().known) == deepest + 1
    with pytest.raises(TooDeep), projection.batch() as writer:
        writer.rollback(tip - deepest - 1)
    with projection.batch() as writer:
        writer.rollback(tip - deepest)
    assert projection.policy() == (tip - deepest).to_bytes(2, "big")
    assert projection.head()[0] == projection.cursor().block == tip - deepest
    projection.close()


def test_so_many_changes_can_be_undone_at_most(chain: FakeChain, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writer_module, "UNDO_CHANGES_MAX", 50)
    projection = followed(chain, 100, 1, batches=100)
    kept = projection._database.execute("SELECT count(*) FROM undo").fetchone()[0]
    assert 50 <= kept <= 52, "those of the last batch come on top"
    for to_block, goes in ((100 - kept - 1, False), (100 - kept, True)):
        with nullcontext() if goes else pytest.raises(TooDeep), projection.batch() as writer:
            writer.rollback(to_block)
    assert projection.policy() == (100 - kept).to_bytes(2, "big")
    projection.close()
