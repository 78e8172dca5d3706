"""When the next block is looked for: by need, and by how often blocks come."""

import asyncio
import random
from collections.abc import Callable

import pytest

from tests.doubles.clocks import LoopClock
from veil.cluster.chain.events.pace import (
    ANNOUNCED_IDLE_S,
    BLOCK_TIME_MAX_S,
    EXPECTED_S,
    FAR_IDLE_S,
    GAPS_KEPT,
    IDLE_POLLS,
    POLL_S,
    PollPace,
)

pytestmark = [pytest.mark.unit, pytest.mark.looptime]

IDLE_S = POLL_S * IDLE_POLLS
EPOCH_S = 1_700_000_000
"""What the chain's clock says when the loop's says 0."""


async def looks(pace: PollPace, during_s: float) -> int:
    loop, count = asyncio.get_running_loop(), 0
    end_s = loop.time() + during_s
    while loop.time() < end_s - 1e-6:
        await pace.pause()
        count += 1
    return count


async def follow(pace: PollPace, newest: Callable[[float], tuple[int, int, float]], during_s: float) -> tuple[float, list[float]]:
    """Looks each second, and how late each new block was seen. ``newest``: number, timestamp and when it could be seen first."""
    loop, count, seen, late = asyncio.get_running_loop(), 0, -1, []
    begin_s = loop.time()
    while loop.time() < begin_s + during_s:
        number, timestamp_s, there_s = newest(loop.time())
        pace.saw(number, timestamp_s)
        if number > seen:
            late.append(loop.time() - there_s)
        seen = number
        await pace.pause()
        count += 1
    return count / during_s, late


def slots(length_s: float, *, arrives_s: float = 0.0, jitter_s: float = 0.0) -> Callable[[float], tuple[int, int, float]]:
    """A chain with a block in each slot, which can be seen ``arrives_s`` after its timestamp, or up to ``jitter_s`` later."""

    def at(slot: int) -> float:
        return slot * length_s + arrives_s + random.Random(slot).uniform(0, jitter_s)

    def newest(now_s: float) -> tuple[int, int, float]:
        slot = int(now_s / length_s)
        slot -= at(slot) > now_s
        return slot, int(EPOCH_S + slot * length_s), at(slot)

    return newest


async def test_idle_looks_are_few_and_expected_ones_many() -> None:
    pace = PollPace(clock=LoopClock(0.0))
    assert await looks(pace, 10) == 10 / IDLE_S
    pace.expect("a test")
    assert await looks(pace, EXPECTED_S) == pytest.approx(EXPECTED_S / POLL_S, abs=2)
    assert await looks(pace, 10) == pytest.approx(10 / IDLE_S, abs=1), "it ends by itself"


async def test_who_waits_long_is_woken_at_once() -> None:
    pace, loop = PollPace(clock=LoopClock(0.0)), asyncio.get_running_loop()
    pausing, begin_s = asyncio.create_task(pace.pause()), loop.time()
    await asyncio.sleep(0.01)
    pace.expect("a test")
    await pausing
    assert loop.time() - begin_s == pytest.approx(0.01)


@pytest.mark.parametrize(("arrives_s", "jitter_s"), [(0.0, 0.0), (2.0, 0.0), (1.5, 1.0)])
async def test_a_block_of_a_slow_chain_is_looked_for_once_when_it_is_due(arrives_s: float, jitter_s: float) -> None:
    pace = PollPace(clock=LoopClock(0.0), far=True)
    newest = slots(12, arrives_s=arrives_s, jitter_s=jitter_s)
    await follow(pace, newest, 120)
    a_second, late = await follow(pace, newest, 3600)
    assert a_second <= 1.3 / 12
    assert sum(late) / len(late) < 1.5, "and it is seen soon after it came"


async def test_a_slot_without_a_block_costs_a_few_looks() -> None:
    pace, whole = PollPace(clock=LoopClock(0.0), far=True), slots(12, arrives_s=1)

    def gaps(now_s: float) -> tuple[int, int, float]:
        number, timestamp_s, there_s = whole(now_s)
        return whole(now_s - 12) if number % 50 == 7 else (number, timestamp_s, there_s)

    await follow(pace, gaps, 120)
    a_second, _ = await follow(pace, gaps, 3600)
    assert a_second <= 1.4 / 12


async def test_a_local_chain_with_a_block_each_second_is_seen_within_half_a_second() -> None:
    _, late = await follow(PollPace(clock=LoopClock(0.0)), slots(1), 60)
    assert max(late) <= 0.5


async def test_a_fast_chain_elsewhere_is_not_looked_at_for_each_block() -> None:
    a_second, _ = await follow(PollPace(clock=LoopClock(0.0), far=True), slots(0.25), 60)
    assert a_second == pytest.approx(1 / FAR_IDLE_S, rel=0.1)


async def test_who_pays_for_calls_may_say_how_often() -> None:
    a_second, _ = await follow(PollPace(idle_s=60, clock=LoopClock(0.0)), slots(12), 3600)
    assert a_second == pytest.approx(1 / 60, rel=0.1)


async def test_an_expected_block_is_seen_soon_after_it_is_there() -> None:
    pace, newest = PollPace(clock=LoopClock(0.0), far=True), slots(12, arrives_s=2)
    await follow(pace, newest, 240)
    pace.expect("a test")
    a_second, late = await follow(pace, newest, 24)
    assert late[-1] <= 0.6 + 1e-6
    assert a_second < 0.5, "and not looked for while it cannot be there"


@pytest.mark.parametrize(
    ("far", "expecting", "pause_s"),
    [(False, False, IDLE_S), (False, True, POLL_S), (True, False, BLOCK_TIME_MAX_S), (True, True, 0.6)],
)
async def test_a_chain_that_mines_when_it_likes_is_looked_at_evenly(far: bool, expecting: bool, pause_s: float) -> None:
    pace = PollPace(clock=LoopClock(0.0), far=far)
    for number, timestamp_s in enumerate((0, 3, 90, 95, 400, 1000, 1002, 5000)):
        pace.saw(number, timestamp_s)
    if expecting:
        pace.expect("a test")
    assert pace.pause_s == pytest.approx(pause_s)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("mean_s", [0.5, 1.5, 2.5, 6, 30])
async def test_a_local_block_that_nobody_announced_is_seen_within_half_a_second(mean_s: float) -> None:
    times, dice = [0.0], random.Random(7)
    while times[-1] < 600:
        times.append(times[-1] + dice.uniform(0.2, 1.8) * mean_s)

    def newest(now_s: float) -> tuple[int, int, float]:
        number = sum(time_s <= now_s for time_s in times) - 1
        return number, int(EPOCH_S + times[number]), times[number]

    _, late = await follow(PollPace(clock=LoopClock(0.0)), newest, 600)
    assert max(late[GAPS_KEPT:]) <= 0.5


async def test_a_silent_chain_is_looked_at_all_the_same() -> None:
    pace = PollPace(clock=LoopClock(0.0))
    for number in range(5):
        pace.saw(number, number * 86_400)
    assert pace.pause_s <= BLOCK_TIME_MAX_S


async def test_an_endpoint_that_announces_its_blocks_is_polled_for_them_and_seldom_besides() -> None:
    pace, loop = PollPace(clock=LoopClock(0.0)), asyncio.get_running_loop()

    async def paused_s() -> float:
        began_s = loop.time()
        await pace.pause()
        return round(loop.time() - began_s, 3)

    pace.saw(5, EPOCH_S)
    with pace.announcements():
        assert [await paused_s(), await paused_s()] == [0, ANNOUNCED_IDLE_S]
        pace.expect("a test")
        pace.announce(5)
        assert await paused_s() == ANNOUNCED_IDLE_S, "neither is a reason to look at once"
        pace.announce(6)
        assert await paused_s() == 0
        pace.saw(5, EPOCH_S)
        assert await paused_s() == POLL_S, "its answers lag behind what it announces"
        pace.saw(6, EPOCH_S)
        assert await paused_s() == ANNOUNCED_IDLE_S
    assert [await paused_s(), await paused_s()] == [0, IDLE_S]


def test_announcements_are_not_asked_for_where_looks_are_counted() -> None:
    assert [pace.wants_announcements for pace in (PollPace(), PollPace(far=True), PollPace(idle_s=5))] == [True, False, False]
