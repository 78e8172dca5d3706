"""How long an endpoint is waited for: while it answers something, or until another one can be asked. In virtual time."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from veil.cluster.chain.endpoints.deadline import call_deadline
from veil.cluster.chain.endpoints.endpoint import ANSWER_DEADLINE_S, reach
from veil.errors import ChainUnavailable

pytestmark = pytest.mark.looptime

SILENCE_S, BUSY_MAX_S = 15.0, 180.0


def now() -> float:
    return asyncio.get_running_loop().time()


async def answered() -> None:
    await asyncio.sleep(5)


async def silent() -> None:
    await asyncio.sleep(3600)


async def refused() -> None:
    raise ConnectionRefusedError


async def took_s(call_s: float, ask_short: Callable[[], Awaitable[None]]) -> float:
    async with call_deadline(SILENCE_S, BUSY_MAX_S, ask_short):
        await asyncio.sleep(call_s)
    return now()


async def test_a_busy_endpoint_has_the_time_that_a_call_takes() -> None:
    assert await took_s(120, answered) == pytest.approx(120)


async def test_but_not_for_ever() -> None:
    with pytest.raises(TimeoutError):
        await took_s(1000, answered)
    assert now() == pytest.approx(BUSY_MAX_S)


@pytest.mark.parametrize("ask_short", [silent, refused])
async def test_one_that_answers_nothing_is_away(ask_short: Callable[[], Awaitable[None]]) -> None:
    with pytest.raises(TimeoutError):
        await took_s(120, ask_short)
    assert now() == pytest.approx(SILENCE_S)


async def test_what_is_answered_soon_asks_for_nothing_else() -> None:
    async def never() -> None:
        pytest.fail("asked for a sign of life")

    assert await took_s(SILENCE_S / 2 - 1, never) < SILENCE_S


class Two:
    """Endpoints of which the first says nothing."""

    def __init__(self) -> None:
        self.silent, self.good = Named("silent"), Named("good")
        self.used = self.silent
        self.is_one = False

    def require_checked(self) -> None:
        pass

    def current(self) -> Named:
        return self.used

    def leave(self, rpc: Named, complaint: str, *, lied: bool = False) -> bool:
        self.used = self.good
        return True


class Named:
    def __init__(self, name: str) -> None:
        self.name = name


async def test_what_a_silent_endpoint_does_not_answer_another_one_is_asked() -> None:
    endpoints: Any = Two()

    async def ask(rpc: Any) -> str:
        if rpc is endpoints.silent:
            await silent()
        return str(rpc.name)

    assert await reach(endpoints, ask) == "good"
    assert now() == pytest.approx(ANSWER_DEADLINE_S, abs=2)


async def test_when_none_answers_it_is_over() -> None:
    endpoints: Any = Two()

    async def ask(rpc: Any) -> str:
        await silent()
        return ""

    with pytest.raises(ChainUnavailable, match="good does not answer"):
        await reach(endpoints, ask)
    assert now() == pytest.approx(2 * ANSWER_DEADLINE_S, abs=2)
