"""A node's channel begins when the policy names one, and ends when nothing of it is left."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.unit.cluster.channel.world import CONTRACT, WEB, WORKLOAD, Node, World, cluster, envelope
from veil.base.types import Address, Generation
from veil.cluster.channel.channel import Channel
from veil.model.wire.codec import encode
from veil.model.wire.policy import changed, read_policy
from veil.node.channel import ChannelSwitch

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    async with cluster(tmp_path, count=1, homes=1) as running:
        yield running


class Switched:
    """A node as it runs, beside the world's own channel of it."""

    def __init__(self, node: Node, directory: Path) -> None:
        directory.mkdir(exist_ok=True)
        self.node, self.made = node, list[Path]()
        self.caught_up = True
        self.switch = ChannelSwitch(
            directory=directory,
            chain=node.chain,
            projection=node.projection,
            make=self._make,
            caught_up=lambda: self.caught_up,
            reach_head=AsyncMock(return_value=True),
        )
        node.projection.subscribe(self.switch.follow_policy)

    def _make(self, path: Path, address: Address) -> Channel:
        self.made.append(path)
        return self.node.new_channel(path, address)


async def name(world: World, channel: str) -> None:
    chain = world.nodes[0].chain
    await chain.set_policy(encode(changed(read_policy(await chain.get_policy()), {"channel": bytes.fromhex(channel[2:])})))
    await world.settle()


async def test_without_a_channel_nothing_of_it_is_there(world: World, tmp_path: Path) -> None:
    await name(world, "")
    before, protocols = asyncio.all_tasks(), set(world.nodes[0].mesh._handlers)
    switched = Switched(world.nodes[0], tmp_path / "node")
    switched.switch.follow_policy()
    assert await switched.switch.apply_object(WORKLOAD, WEB, Generation(0), envelope()) == 1
    await world.settle()
    assert (switched.made, asyncio.all_tasks(), list((tmp_path / "node").iterdir())) == ([], before, [])
    assert set(world.nodes[0].mesh._handlers) == protocols
    await switched.switch.close()


async def test_it_begins_and_ends_with_the_policy_and_leaves_everything_on_the_chain(world: World, tmp_path: Path) -> None:
    await name(world, "")
    switched, projection = Switched(world.nodes[0], tmp_path / "node"), world.nodes[0].projection
    await name(world, CONTRACT)
    assert [path.name for path in switched.made] == [f"channel-{CONTRACT}.db"]
    assert switched.switch.is_on
    await asyncio.sleep(1)
    assert await switched.switch.apply_object(WORKLOAD, WEB, Generation(0), envelope()) == 2
    assert projection.anchored_object(WORKLOAD, WEB) is None
    await name(world, "")
    assert not switched.switch.is_on
    await asyncio.sleep(60)
    await world.settle()
    anchored = projection.anchored_object(WORKLOAD, WEB)
    assert anchored is not None
    assert (anchored.envelope, projection.object(WORKLOAD, WEB)) == (envelope(), anchored)
    assert await switched.switch.apply_object(WORKLOAD, WEB, anchored.generation, envelope(replicas=3)) == anchored.generation + 1
    await switched.switch.close()


async def test_what_the_channel_deleted_can_be_made_anew_without_it(world: World, tmp_path: Path) -> None:
    """Its last number in the channel is higher than the new ones on the chain, also when the channel is back."""
    switched, projection = Switched(world.nodes[0], tmp_path / "node"), world.nodes[0].projection
    switched.switch.follow_policy()
    await asyncio.sleep(1)
    made = await switched.switch.apply_object(WORKLOAD, WEB, Generation(0), envelope())
    made = await switched.switch.apply_object(WORKLOAD, WEB, made, envelope(replicas=2))
    await switched.switch.delete_object(WORKLOAD, WEB, made)
    await name(world, "")
    assert await switched.switch.apply_object(WORKLOAD, WEB, Generation(0), envelope(replicas=7)) == 1
    for address in ("", CONTRACT):
        await name(world, address)
        await asyncio.sleep(1)
        seen = projection.object(WORKLOAD, WEB)
        assert seen is not None
        assert (seen.generation, seen.envelope) == (1, envelope(replicas=7))
    assert await switched.switch.apply_object(WORKLOAD, WEB, Generation(1), envelope(replicas=8)) == 8
    await switched.switch.close()


async def test_a_node_that_begins_knows_what_was_ahead_before_it_has_read_the_chain(world: World, tmp_path: Path) -> None:
    first = Switched(world.nodes[0], tmp_path / "node")
    first.switch.follow_policy()
    await asyncio.sleep(1)
    await first.switch.apply_object(WORKLOAD, WEB, Generation(0), envelope())
    await first.switch.close()
    await name(world, "")
    again = Switched(world.nodes[0], tmp_path / "node")
    again.caught_up = False
    again.switch.follow_policy()
    assert len(again.made) == 1
    again.caught_up = True
    await asyncio.sleep(60)
    await world.settle()
    assert world.nodes[0].projection.anchored_object(WORKLOAD, WEB) is not None
    await again.switch.close()
