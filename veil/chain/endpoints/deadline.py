"""Limits how long one request to an endpoint may take: longer while the endpoint answers another one.

A busy machine takes half a minute for a call that costs a second, and still answers a short one in between. An endpoint that is
away answers neither.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from veil.concurrency.deadlines import Deadline
from veil.concurrency.task_set import cancel_and_wait


@asynccontextmanager
async def call_deadline(silence_s: float, busy_max_s: float, ask_short: Callable[[], Awaitable[object]]) -> AsyncIterator[None]:
    """Ends what is within with TimeoutError after ``silence_s``, or after ``busy_max_s`` where ``ask_short`` is answered.

    ``ask_short`` is called when half of the time is over. What it raises is no answer.
    """
    loop = asyncio.get_running_loop()
    looking: list[asyncio.Task[None]] = []
    async with asyncio.timeout(max(silence_s, busy_max_s)), Deadline(silence_s) as limit:

        async def look() -> None:
            while True:
                await ask_short()
                limit.renew()
                await asyncio.sleep(silence_s / 2)

        later = (
            loop.call_later(silence_s / 2, lambda: looking.append(loop.create_task(look()))) if busy_max_s > silence_s else None
        )
        try:
            yield
        finally:
            if later is not None:
                later.cancel()
            await cancel_and_wait(*looking)
