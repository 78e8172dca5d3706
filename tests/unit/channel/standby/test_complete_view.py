"""A node calls its view complete only when it has every acknowledged write."""

import asyncio
from unittest.mock import AsyncMock

import pytest

from tests.unit.channel.standby.founders import founded
from tests.unit.channel.world import HALF, cluster
from veil.channel.catching_up import RETURN_MAX_S

pytestmark = pytest.mark.looptime


@pytest.fixture
async def founders(tmp_path):
    async with founded(tmp_path) as running:
        yield running


@pytest.mark.parametrize("phase_s", [0, 4, 8])
async def test_the_view_is_incomplete_from_the_cut_until_the_node_has_the_write(founders, phase_s):
    city = founders.gamma
    assert await city.switch.complete_view()
    founders.cut_off(city)
    await founders.alpha.apply()
    await asyncio.sleep(60 + phase_s)
    assert not await city.switch.complete_view()
    assert await founders.beta.switch.complete_view()
    await founders.go_on(for_s=1)
    assert not await city.switch.complete_view()
    await asyncio.sleep(10)
    assert await city.switch.complete_view()
    assert city.row() is not None


async def test_a_node_that_has_given_up_works_but_has_no_complete_view(founders):
    city = founders.gamma
    founders.world.away(city.node)
    city.switch.note_return()
    await asyncio.sleep(2 * RETURN_MAX_S)
    assert city.switch.has_ledgers
    assert not await city.switch.complete_view()


async def test_a_node_that_slept_through_a_standstill_fetches_the_write(founders):
    city = founders.gamma
    city.see = lambda standstill: None
    founders.cut_off(city)
    await founders.alpha.apply()
    await founders.go_on(for_s=0)
    assert (city.switch.has_ledgers, city.row()) == (True, None)
    assert await city.switch.complete_view()
    assert city.row() is not None


@pytest.mark.parametrize("answers", [[False], [True, False]])
async def test_a_node_behind_the_chain_has_no_complete_view(founders, answers):
    founders.gamma.switch._reach_head = AsyncMock(side_effect=answers)
    assert not await founders.gamma.switch.complete_view()


async def test_a_channel_that_is_always_on_needs_the_home_nodes(tmp_path):
    async with cluster(tmp_path, count=3, homes=1) as world:
        catching_up = world.nodes[2].channel.catching_up
        assert await catching_up.fetch_all({HALF})
        world.away(world.nodes[0])
        assert not await catching_up.fetch_all({HALF})
