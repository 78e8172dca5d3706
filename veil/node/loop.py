"""A loop of the node is a work queue with one key: it runs after every change, never twice at once, and again when it failed."""

import asyncio
from collections.abc import Awaitable, Callable

from veil.loops import RETRY_FIRST_S, RETRY_MAX_S
from veil.work_queue import RetryPauses, WorkQueue

RETRY = RetryPauses(RETRY_FIRST_S, RETRY_MAX_S, firm=True)
"""The pauses are firm because every change anywhere pokes a loop, and hardly one of them mends what it fails at."""


class LevelLoop:
    """Calls ``work`` at the start, after :meth:`poke`, and every ``period_s`` without one."""

    def __init__(self, name: str, work: Callable[[], Awaitable[None]], *, period_s: float = 30.0) -> None:
        async def look(_: str) -> float:
            await work()
            return period_s

        self.name = name
        self._queue = WorkQueue("loop", look, retry=RETRY)

    def poke(self) -> None:
        """Reports that something has changed."""
        self._queue.add(self.name)

    async def run(self) -> None:
        """Runs until it is cancelled."""
        self.poke()
        self._queue.start()
        try:
            await asyncio.Event().wait()
        finally:
            await self._queue.close()
