"""Provides deadlines that do not count the time in which this process was stalled, and that progress renews.

On a machine with far more work than processors, a process stalls for seconds, again and again. Its clock runs on while answers
lie unread, so an ordinary deadline blames others for this process's delay. Here a second counts only once the event loop has run
after it.
"""

import asyncio
from types import TracebackType
from typing import Self

TICK_S = 1.0


async def sleep_excluding_stalls(own_s: float) -> None:
    """Sleeps as :func:`asyncio.sleep` does, but does not count the time in which this process was stalled."""
    while own_s > 0:
        await asyncio.sleep(min(TICK_S, own_s))
        own_s -= TICK_S


class Deadline:
    """Ends its block with TimeoutError when ``limit_s`` has passed since the block's start, or since the last :meth:`renew`."""

    def __init__(self, limit_s: float) -> None:
        self._limit_s = limit_s
        self._left_s = limit_s
        self._timeout = asyncio.timeout(None)
        self._tick: asyncio.TimerHandle | None = None

    def renew(self) -> None:
        """Restarts the deadline. Call it when the work has made progress."""
        self._left_s = self._limit_s

    async def __aenter__(self) -> Self:
        await self._timeout.__aenter__()
        self._wait()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        if self._tick is not None:
            self._tick.cancel()
        await self._timeout.__aexit__(kind, error, traceback)

    def _wait(self) -> None:
        tick_s = min(TICK_S, self._left_s)
        self._tick = asyncio.get_running_loop().call_later(tick_s, self._count, tick_s)

    def _count(self, tick_s: float) -> None:
        self._left_s -= tick_s
        if self._left_s > 0:
            self._wait()
        else:
            self._timeout.reschedule(asyncio.get_running_loop().time())
