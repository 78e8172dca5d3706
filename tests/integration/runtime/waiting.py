"""Waits for what a real daemon does in its own time."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import TypeVar

T = TypeVar("T")

PATIENCE_S = 50.0
"""Only ends a test that hangs. No test proves anything by how long something took."""


async def eventually(check: Callable[[], Awaitable[T | None]]) -> T:
    """Returns the first true result of ``check``."""
    async with asyncio.timeout(PATIENCE_S):
        while not (found := await check()):
            await asyncio.sleep(0.01)
    return found
