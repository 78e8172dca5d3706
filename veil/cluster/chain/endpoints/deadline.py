"""Limits how long one request to an endpoint may take. The limit is longer while the endpoint answers other requests.

A busy machine takes half a minute for a call that costs a second, and still answers a short one in between. An unreachable
endpoint answers neither.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from veil.base.concurrency.deadlines import Deadline
from veil.base.concurrency.task_set import cancel_and_wait


@asynccontextmanager
async def call_deadline(silence_s: float, busy_max_s: float, ask_short: Callable[[], Awaitable[object]]) -> AsyncIterator[None]:
    """Raises TimeoutError in its body after ``silence_s``, or after ``busy_max_s`` while ``ask_short`` gets answers.

    ``ask_short`` is first called after half of ``silence_s``. If it raises, that counts as no answer.
    """
    loop = asyncio.get_running_loop()
    probes: list[asyncio.Task[None]] = []
    async with asyncio.timeout(max(silence_s, busy_max_s)), Deadline(silence_s) as limit:

        async def keep_probing() -> None:
            while True:
                await ask_short()
                limit.renew()
                await asyncio.sleep(silence_s / 2)

        timer = (
            loop.call_later(silence_s / 2, lambda: probes.append(loop.create_task(keep_probing())))
            if busy_max_s > silence_s
            else None
        )
        try:
            yield
        finally:
            if timer is not None:
                timer.cancel()
            await cancel_and_wait(*probes)
