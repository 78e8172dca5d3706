"""Configures tenacity for Veil's usual retry: named errors, growing pauses with jitter, and the last error raised as it is."""

import asyncio
from collections.abc import Callable
from typing import TypeVar, cast

from tenacity import AsyncRetrying, RetryCallState, retry_if_exception, wait_exponential

from veil.base.concurrency.loops import RETRY_FIRST_S, RETRY_MAX_S, SPREAD, jittered
from veil.base.types import SystemRandom

E = TypeVar("E", bound=Exception)


def retrying(
    *errors: type[E],
    when: Callable[[E], bool] = lambda _: True,
    attempts: int | None = None,
    within_s: float | None = None,
    first_s: float = RETRY_FIRST_S,
    most_s: float = RETRY_MAX_S,
    on_retry: Callable[[E], object] = lambda _: None,
) -> AsyncRetrying:
    """Returns a retrier for one operation: ``await retrying(Unreachable, attempts=3)(fetch, url)``.

    It retries those ``errors`` for which ``when`` is true, and calls ``on_retry`` before each pause. Pauses double from
    ``first_s`` to ``most_s``. It gives up after ``attempts``, or at the first failure after ``within_s`` on the event loop's
    clock. With neither, it goes on until it is cancelled.

    tenacity does not await what a lambda returns: pass an ``async def``, or use ``async for attempt in retrying(...)``.
    """
    loop = asyncio.get_running_loop()
    deadline_s = None if within_s is None else loop.time() + within_s
    doubling = wait_exponential(multiplier=first_s, max=most_s)

    def is_exhausted(state: RetryCallState) -> bool:
        if attempts is not None and state.attempt_number >= attempts:
            return True
        return deadline_s is not None and loop.time() >= deadline_s

    def report(state: RetryCallState) -> None:
        assert state.outcome is not None
        on_retry(cast(E, state.outcome.exception()))

    return AsyncRetrying(
        retry=retry_if_exception(lambda error: isinstance(error, errors) and when(error)),
        wait=lambda state: jittered(doubling(state), SPREAD, SystemRandom()),
        stop=is_exhausted,
        before_sleep=report,
        reraise=True,
    )
