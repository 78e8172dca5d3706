"""The level-triggered loop in virtual time."""

import asyncio
import itertools
from collections.abc import Awaitable, Callable
from contextlib import suppress

import pytest

from veil.base.concurrency.loops import BEAT_S, RETRY_MAX_S
from veil.errors import MeshUnavailable
from veil.node.loop import REST_FACTOR, REST_MAX_S, LevelLoop

pytestmark = pytest.mark.looptime


async def running(
    work: Callable[[], Awaitable[None]], drive: Callable[[LevelLoop], Awaitable[None]], period_s: float = 1e6, rest_s: float = 0
) -> None:
    loop = LevelLoop("test", work, period_s=period_s, rest_s=rest_s)
    task = asyncio.create_task(loop.run())
    await drive(loop)
    task.cancel()
    with suppress(asyncio.CancelledError):
        await task


def now() -> float:
    return asyncio.get_running_loop().time()


async def test_it_runs_at_once_and_coalesces_pokes_into_one_more_run_that_never_overlaps() -> None:
    starts: list[float] = []
    busy = 0

    async def work() -> None:
        nonlocal busy
        assert busy == 0, "two at once"
        busy += 1
        starts.append(now())
        await asyncio.sleep(10)
        busy -= 1

    async def drive(loop: LevelLoop) -> None:
        await asyncio.sleep(1)
        for _ in range(5):
            loop.poke()
            await asyncio.sleep(1)
        await asyncio.sleep(100)

    await running(work, drive)
    assert starts == [0, 10]


async def test_without_a_poke_it_runs_every_period() -> None:
    starts: list[float] = []

    async def work() -> None:
        starts.append(now())

    await running(work, lambda loop: asyncio.sleep(35), period_s=10)
    assert starts == [0, 10, 20, 30]


@pytest.mark.parametrize("period_s", [0.5, 1, 10])
async def test_after_a_poke_it_returns_to_the_beat_of_all_loops_and_is_never_late(period_s: float) -> None:
    starts: list[float] = []

    async def work() -> None:
        starts.append(now())

    async def drive(loop: LevelLoop) -> None:
        await asyncio.sleep(0.4)
        loop.poke()
        await asyncio.sleep(5 * period_s)

    await running(work, drive, period_s=period_s)
    assert all(period_s / 2 <= round(later - earlier, 6) <= period_s for earlier, later in itertools.pairwise(starts[1:]))
    assert [round(start, 6) % BEAT_S for start in starts[-3:]] == [0, 0, 0]


async def test_a_failure_is_tried_again_with_growing_bounded_pauses_and_a_success_resets_them() -> None:
    starts: list[float] = []
    failing = True

    async def work() -> None:
        starts.append(now())
        if failing:
            raise MeshUnavailable("away")

    async def drive(loop: LevelLoop) -> None:
        nonlocal failing
        await asyncio.sleep(100)
        failing = False
        await asyncio.sleep(20)
        starts.clear()
        failing = True
        loop.poke()
        await asyncio.sleep(0.5)

    pauses: list[float] = []

    async def watched(loop: LevelLoop) -> None:
        await asyncio.sleep(100)
        pauses.extend(later - earlier for earlier, later in itertools.pairwise(starts))

    await running(work, watched)
    assert 0.16 <= pauses[0] <= 0.24
    assert max(pauses) <= RETRY_MAX_S * 1.2 + 1e-6
    assert pauses[-1] >= RETRY_MAX_S * 0.8 - 1e-6
    starts.clear()
    await running(work, drive)
    assert 0.16 <= starts[1] - starts[0] <= 0.24


async def test_an_error_nobody_foresaw_is_tried_again_with_the_same_pauses(caplog: pytest.LogCaptureFixture) -> None:
    starts: list[float] = []

    async def work() -> None:
        starts.append(now())
        raise KeyError("config")

    await running(work, lambda loop: asyncio.sleep(100))
    assert len(starts) < 25
    assert caplog.records[0].exc_info is not None


async def test_pokes_do_not_shorten_the_pauses_after_a_failure() -> None:
    starts: list[float] = []

    async def work() -> None:
        starts.append(now())
        raise MeshUnavailable("away")

    async def drive(loop: LevelLoop) -> None:
        for _ in range(1000):
            loop.poke()
            await asyncio.sleep(0.1)

    await running(work, drive)
    assert 12 < len(starts) < 25


@pytest.mark.parametrize(("pass_s", "rested_s"), [(0, 0.25), (0.05, REST_FACTOR * 0.05), (3, REST_MAX_S)])
async def test_pokes_during_a_rest_make_one_pass_after_it_and_a_later_poke_is_followed_at_once(
    pass_s: float, rested_s: float
) -> None:
    starts: list[float] = []

    async def work() -> None:
        starts.append(now())
        await asyncio.sleep(pass_s)

    async def drive(loop: LevelLoop) -> None:
        for _ in range(10):
            await asyncio.sleep(0.02)
            loop.poke()
        await asyncio.sleep(20 - now())
        loop.poke()
        await asyncio.sleep(20)

    await running(work, drive, rest_s=0.25)
    assert starts == pytest.approx([0, pass_s + rested_s, 20])
