"""Loops that outlive their errors, in virtual time."""

import asyncio
import itertools

import pytest

from veil.base.concurrency.loops import RETRY_MAX_S, restart_on_error

pytestmark = pytest.mark.looptime


async def test_it_begins_again_with_growing_pauses_and_ends_with_its_work(caplog: pytest.LogCaptureFixture) -> None:
    began: list[float] = []

    async def work() -> None:
        began.append(asyncio.get_running_loop().time())
        if len(began) < 12:
            raise KeyError("config")

    await restart_on_error("a test", work)
    pauses = [later - earlier for earlier, later in itertools.pairwise(began)]
    assert 0.16 <= pauses[0] <= 0.24
    assert RETRY_MAX_S * 0.8 <= pauses[-1] <= RETRY_MAX_S * 1.2
    assert [record.exc_info is not None for record in caplog.records] == [True] * 11


async def test_what_worked_for_long_begins_again_soon() -> None:
    began: list[float] = []

    async def work() -> None:
        began.append(asyncio.get_running_loop().time())
        if len(began) == 8:
            return
        await asyncio.sleep(60)
        raise OSError("gone")

    await restart_on_error("a test", work)
    assert began[-1] < 7 * 60.3


async def test_it_can_be_cancelled() -> None:
    task = asyncio.create_task(restart_on_error("a test", lambda: asyncio.sleep(1e6)))
    await asyncio.sleep(1)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
