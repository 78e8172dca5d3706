"""Members take turns to anchor, and a reader that was away finds the newest state whatever else was anchored."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.doubles.mesh.serving import unchecked
from tests.unit.cluster.channel.world import WEB, Node, World, cluster, envelope
from veil.base.types import Digest
from veil.cluster.channel.anchoring import LOOKED_AT_MAX, leaf_of
from veil.cluster.channel.catching_up import LEDGER
from veil.cluster.channel.contract import Anchor
from veil.model.wire.channel import AnchorData, LedgerAnswer, LedgerHead
from veil.model.wire.codec import encode
from veil.model.wire.merkle import root_of

pytestmark = pytest.mark.looptime


def anchor_junk(world: World) -> None:
    number = len(world.contract.anchors) + 1
    world.contract.anchors.append(Anchor(number, Digest(b"j" * 32), 1, Digest(number.to_bytes(32, "big"))))


async def anchor_heads(world: World, *heads: LedgerHead) -> None:
    """Adds an anchor that can be read, whatever it says."""
    number = len(world.contract.anchors) + 1
    data = await world.nodes[0].mesh.put(encode(AnchorData(number=number, heads=heads)))
    world.contract.anchors.append(Anchor(number, root_of([leaf_of(head) for head in heads]), len(heads), data))


async def missed_an_anchor(world: World) -> Node:
    """Returns a node that was away while 2 replicas became 3 and were anchored. The other home nodes hide the change."""
    writer, reader = world.nodes[3], world.nodes[2]
    await writer.apply(WEB, envelope(replicas=2))
    await world.pause()
    world.away(reader)
    await writer.apply(WEB, envelope(replicas=3))
    await asyncio.sleep(900)
    await writer.channel.anchoring.sync()
    assert len(world.contract.anchors) == 1
    world.back(reader)
    for liar in world.nodes[:2]:
        liar.mesh.serve(LEDGER, unchecked(AsyncMock(return_value=encode(LedgerAnswer(head=None)))))
    assert reader.replicas() == 2
    return reader


async def test_anchors_say_where_ledgers_end_and_everybody_looks(tmp_path: Path) -> None:
    async with cluster(tmp_path) as world:  # in the test's own time
        await world.nodes[3].apply(WEB, envelope())
        await world.pause()
        for _ in range(9):
            for node in world.nodes:
                await node.channel.anchoring.sync()
            await asyncio.sleep(60)
        assert world.contract.anchors == []
        for _ in range(20):
            for node in world.nodes:
                await node.channel.anchoring.sync()
            await asyncio.sleep(30)
        assert len(world.contract.anchors) == 1, "nothing new is not anchored again"
        await world.nodes[3].apply(WEB, envelope(replicas=2))
        await world.pause()
        for _ in range(30):
            for node in world.nodes[1:]:
                await node.channel.anchoring.sync()
            await asyncio.sleep(30)
        assert len(world.contract.anchors) == 2


@pytest.mark.parametrize("junk", [0, 1, LOOKED_AT_MAX - 1])
async def test_an_anchor_exposes_an_old_state_though_junk_follows_it(tmp_path: Path, junk: int) -> None:
    async with cluster(tmp_path) as world:
        reader = await missed_an_anchor(world)
        for _ in range(junk):
            anchor_junk(world)
        await reader.channel.anchoring.sync()
        assert reader.replicas() == 3


async def test_an_anchor_of_an_old_state_does_not_hide_the_one_before_it(tmp_path: Path) -> None:
    async with cluster(tmp_path) as world:
        reader = await missed_an_anchor(world)
        await anchor_heads(world, *reader.channel.ledgers.ends())
        await reader.channel.anchoring.sync()
        assert reader.replicas() == 3


async def test_members_anchor_again_while_junk_keeps_coming(tmp_path: Path) -> None:
    async with cluster(tmp_path) as world:
        reader = await missed_an_anchor(world)
        for _ in range(2 * LOOKED_AT_MAX):
            anchor_junk(world)
            await asyncio.sleep(300)
            await world.nodes[3].channel.anchoring.sync()
        await reader.channel.anchoring.sync()
        assert reader.replicas() == 3


async def test_junk_costs_a_reader_a_bounded_number_of_requests(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with cluster(tmp_path) as world:
        reader = await missed_an_anchor(world)
        (end,) = reader.channel.ledgers.ends()
        for _ in range(1000):
            anchor_junk(world)
        for ahead in range(5, 10):
            invented = [replace(end, namespace=bytes([ahead, index] * 8)) for index in range(50)]
            await anchor_heads(world, replace(end, number=end.number + ahead), *invented)
        asked, fetched = AsyncMock(return_value=encode(LedgerAnswer(head=None))), AsyncMock(wraps=reader.mesh.get)
        world.nodes[0].mesh.serve(LEDGER, unchecked(asked))
        monkeypatch.setattr(reader.mesh, "get", fetched)
        for _ in range(2):
            await reader.channel.anchoring.sync()
        assert (fetched.await_count, asked.await_count) == (LOOKED_AT_MAX, 1)
