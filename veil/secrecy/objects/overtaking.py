"""Retries a write that lost a race with another, as Kubernetes' server does: home nodes write objects too, at any moment.

Each try starts from the stored object. A request that names a resourceVersion is then refused, as it should be.
"""

from collections.abc import Awaitable, Callable
from typing import TypeVar

from tenacity import AsyncRetrying, retry_if_exception, stop_after_attempt, wait_random_exponential

from veil.errors import Conflict

TRIES_MAX = 8

PAUSE_S = 0.2
PAUSE_MAX_S = 2.0
"""The longest pause between two tries. The node needs a moment to read what the other writer wrote."""

T = TypeVar("T")


async def retry_if_overtaken(write: Callable[[], Awaitable[T]]) -> T:
    """Calls ``write`` until no other writer overtakes it, and returns its result. Raises the error of the last try."""
    retrying = AsyncRetrying(
        retry=retry_if_exception(lambda error: isinstance(error, Conflict) and error.is_overtaken),
        stop=stop_after_attempt(TRIES_MAX),
        wait=wait_random_exponential(multiplier=PAUSE_S, min=PAUSE_S, max=PAUSE_MAX_S),
        reraise=True,
    )
    return await retrying(write)
