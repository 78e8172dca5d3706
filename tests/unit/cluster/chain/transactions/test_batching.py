"""Questions of one moment go out as one, and nobody suffers from another's."""

import asyncio
from collections.abc import Sequence

import pytest

from veil.cluster.chain.transactions.batching import Batcher, ClientClosed

pytestmark = pytest.mark.unit


class Asked:
    """Doubles numbers, refuses odd ones; holds its answers while ``held``."""

    def __init__(self) -> None:
        self.batches: list[list[int]] = []
        self.free = asyncio.Event()
        self.free.set()

    async def __call__(self, questions: Sequence[int]) -> list[int | Exception]:
        self.batches.append(list(questions))
        await self.free.wait()
        return [2 * one if one % 2 == 0 else ValueError(one) for one in questions]


async def test_one_request_for_all_of_a_moment_and_errors_apart() -> None:
    asked = Asked()
    together = Batcher(asked, most=4, name="test")
    found = await asyncio.gather(*(together(one) for one in range(6)), return_exceptions=True)
    assert asked.batches == [[0, 1, 2, 3], [4, 5]]
    assert [found[index] for index in (0, 2, 4)] == [0, 4, 8]
    assert all(isinstance(found[index], ValueError) for index in (1, 3, 5))


async def test_who_stops_waiting_takes_nobody_along() -> None:
    """Neither the one whose question began the request, nor one that waits for the next."""
    asked = Asked()
    asked.free.clear()
    together = Batcher(asked, most=4, name="test")
    first, second = asyncio.create_task(together(0)), asyncio.create_task(together(2))
    while not asked.batches:
        await asyncio.sleep(0)
    third, fourth = asyncio.create_task(together(4)), asyncio.create_task(together(6))
    await asyncio.sleep(0)
    first.cancel()
    third.cancel()
    asked.free.set()
    assert await asyncio.gather(second, fourth) == [4, 12]
    assert asked.batches == [[0, 2], [6]], "what nobody waits for is not asked"


async def test_what_fails_as_a_whole_fails_for_all_and_the_next_is_asked() -> None:
    failures = [OSError("away")]

    async def ask(questions: Sequence[int]) -> list[int]:
        if failures:
            raise failures.pop()
        return list(questions)

    together = Batcher(ask, most=4, name="test")
    found = await asyncio.gather(together(1), together(2), return_exceptions=True)
    assert [type(one) for one in found] == [OSError, OSError]
    assert await together(3) == 3


async def test_who_waits_when_it_is_closed_is_told_so() -> None:
    asked = Asked()
    asked.free.clear()
    together = Batcher(asked, most=1, name="test")
    waiting = [asyncio.create_task(together(one)) for one in (0, 2)]
    while not asked.batches:
        await asyncio.sleep(0)
    await together.close()
    found = await asyncio.gather(*waiting, together(4), return_exceptions=True)
    assert [type(one) for one in found] == [ClientClosed] * 3
    assert asked.batches == [[0]]
