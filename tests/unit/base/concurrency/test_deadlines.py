"""Deadline in virtual time: a second counts once this process has come round in it."""

import asyncio

import pytest

from veil.base.concurrency.deadlines import Deadline

pytestmark = pytest.mark.looptime


def now() -> float:
    return asyncio.get_running_loop().time()


async def test_it_ends_when_nothing_moves() -> None:
    with pytest.raises(TimeoutError):
        async with Deadline(10):
            await asyncio.sleep(60)
    assert now() == pytest.approx(10)


async def test_what_moves_gives_all_of_it_anew() -> None:
    async def wait() -> None:
        async with Deadline(10) as deadline:
            for _ in range(5):
                await asyncio.sleep(8)
                deadline.renew()
            await asyncio.sleep(60)

    with pytest.raises(TimeoutError):
        await wait()
    assert now() == pytest.approx(50)


async def test_what_ends_in_time_is_left_alone() -> None:
    async with Deadline(10):
        await asyncio.sleep(9)
    await asyncio.sleep(60)


async def test_while_this_process_stands_still_no_time_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    """It comes round every five seconds: ten of its seconds take fifty."""
    loop = asyncio.get_running_loop()
    call_later = loop.call_later
    monkeypatch.setattr(loop, "call_later", lambda delay_s, *rest, **more: call_later(max(delay_s, 5), *rest, **more))
    answer = asyncio.create_task(asyncio.sleep(40))
    async with Deadline(10):
        await answer
    with pytest.raises(TimeoutError):
        async with Deadline(10):
            await asyncio.Event().wait()
    assert now() == pytest.approx(90)
