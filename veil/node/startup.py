"""A starting node waits for its chain and its container runtime, so the three can start in any order."""

import asyncio
import logging
from collections.abc import Callable, Coroutine
from typing import Any

from tenacity import AsyncRetrying, RetryCallState, retry_if_exception_type, wait_random_exponential

from veil.errors import ChainUnavailable, RuntimeUnavailable, VeilError

log = logging.getLogger(__name__)

START_RETRY_MAX_S = 5.0
SAY_AGAIN_S = 30.0


async def until_available(start: Callable[[], Coroutine[Any, Any, None]], stop: asyncio.Event) -> bool:
    """Calls ``start`` until it does not raise that something is away. Returns False if ``stop`` was set meanwhile."""
    starting = asyncio.create_task(_start_again(start))
    stopping = asyncio.create_task(stop.wait())
    try:
        await asyncio.wait((starting, stopping), return_when=asyncio.FIRST_COMPLETED)
        if not starting.done():
            return False
        starting.result()
        return True
    finally:
        for task in (starting, stopping):
            task.cancel()
        await asyncio.gather(starting, stopping, return_exceptions=True)


class _Waiting:
    """Says what is waited for: when it begins, when the reason changes, and now and then."""

    def __init__(self) -> None:
        self._said = ("", float("-inf"))

    def __call__(self, state: RetryCallState) -> None:
        error = state.outcome.exception() if state.outcome is not None else None
        if not isinstance(error, VeilError):
            return
        said, said_s = self._said
        now_s = asyncio.get_running_loop().time()
        if error.message != said or now_s - said_s >= SAY_AGAIN_S:
            self._said = (error.message, now_s)
            log.warning("waiting: %s; %s", error.message, error.hint or "the node keeps trying")


async def _start_again(start: Callable[[], Coroutine[Any, Any, None]]) -> None:
    async for attempt in AsyncRetrying(
        retry=retry_if_exception_type((ChainUnavailable, RuntimeUnavailable)),
        wait=wait_random_exponential(multiplier=0.2, max=START_RETRY_MAX_S),
        before_sleep=_Waiting(),
        reraise=True,
    ):
        with attempt:
            await start()
