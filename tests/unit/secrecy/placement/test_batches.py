"""The first item goes at once, and what comes while it is under way shares the next request."""

import asyncio

import pytest

from veil.secrecy.placement.batches import Batches, BatchPace

pytestmark = pytest.mark.looptime


async def sent(added_at_ms: list[int], *, takes_s: float, apart_s: float = 0.0, places: int = 1) -> list[tuple[int, list[int]]]:
    """Adds an item at each time, to the places in turn, and returns when which batch was begun."""
    loop, batches = asyncio.get_running_loop(), []
    began_s = loop.time()

    async def send(_place: int, items: list[int]) -> None:
        batches.append((round(1000 * (loop.time() - began_s)), items))
        await asyncio.sleep(takes_s)

    async with asyncio.TaskGroup() as tasks:
        queue = Batches(send, BatchPace(items_max=3, patience_s=0.1, apart_s=apart_s), tasks.create_task)
        for item, at_ms in enumerate(added_at_ms):
            loop.call_at(began_s + at_ms / 1000, queue.add, item % places, item)
        await asyncio.sleep(1)
    return batches


async def test_what_comes_meanwhile_goes_together() -> None:
    assert await sent([0, 10, 20, 500], takes_s=0.05) == [(0, [0]), (50, [1, 2]), (500, [3])]


async def test_a_peer_that_does_not_answer_delays_by_the_patience_at_most() -> None:
    assert await sent([0, 10], takes_s=5) == [(0, [0]), (100, [1])]


async def test_one_place_never_waits_for_another() -> None:
    assert await sent([0, 10], takes_s=5, places=2) == [(0, [0]), (10, [1])]


async def test_only_later_batches_wait_where_the_pace_keeps_them_apart() -> None:
    assert await sent([0, 10, 150], takes_s=0.001, apart_s=0.2) == [(0, [0]), (200, [1, 2])]


async def test_more_than_a_batch_takes_goes_in_several_at_once() -> None:
    assert await sent([0, 10, 11, 12, 13], takes_s=0.05) == [(0, [0]), (50, [1, 2, 3]), (50, [4])]
