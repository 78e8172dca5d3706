"""Asks the other dealers for their posts again and again, each in a task of its own, so that a slow one holds up no other."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager, suppress

from veil.base.concurrency.task_set import cancel_and_wait
from veil.secrecy.ceremony.joint.limits import POLL_FRACTION, POLL_MAX_S, POLL_MIN_S


class Polls:
    """Lets one task wait for what the polls find."""

    def __init__(self) -> None:
        self._now_s = asyncio.get_running_loop().time
        self._began_s = self._now_s()
        self._news = asyncio.Event()
        self._failure: Exception | None = None

    @property
    def waited_s(self) -> float:
        return self._now_s() - self._began_s

    async def news(self) -> None:
        """Returns after the next poll, and within POLL_MAX_S. Raises what a poll has raised."""
        with suppress(TimeoutError):
            async with asyncio.timeout(POLL_MAX_S):
                await self._news.wait()
        self._news.clear()
        self.check()

    def check(self) -> None:
        """Raises what a poll has raised."""
        if self._failure is not None:
            raise self._failure

    async def repeat(self, ask: Callable[[], Awaitable[None]]) -> None:
        """Polls until ``ask`` raises."""
        while self._failure is None:
            try:
                await ask()
            except Exception as error:  # noqa: BLE001 - the waiting task raises it
                self._failure = self._failure or error
            self._news.set()
            await asyncio.sleep(min(max(POLL_FRACTION * self.waited_s, POLL_MIN_S), POLL_MAX_S))


@asynccontextmanager
async def polling(asks: Iterable[Callable[[], Awaitable[None]]]) -> AsyncIterator[Polls]:
    """Repeats each of ``asks`` while the block runs."""
    polls = Polls()
    tasks = [asyncio.create_task(polls.repeat(ask)) for ask in asks]
    try:
        yield polls
        polls.check()
    finally:
        await cancel_and_wait(*tasks)
