"""A test waits for a condition and never for a duration: a busy machine pauses any process for seconds.

``blocking_until`` and ``until`` are two forms of one wait. Both return the first true value of a check. When they give up,
they look once more and report what the check saw (``tests/last_state.py``), and what ``state`` returns, such as a log.
An error that is listed in ``despite`` counts as a false value.
"""

import asyncio
import inspect
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import sniffio

from tests.last_state import LastState
from tests.slowness import SLOWDOWN

ENOUGH_S = 60.0
"""The deadline for what takes milliseconds. Only a test that fails waits this long."""

LOOKS_SHARE = 0.25
"""The share of a blocking wait that its looks may take: a look that starts a command takes a core from what it waits for."""

LAST_LOOK_S = 5.0
"""How long the look for the report may take, if it is a coroutine."""

Check = Callable[[], Any]
Errors = tuple[type[Exception], ...]


class GaveUp(AssertionError):
    """A condition did not come true before its deadline."""

    def __init__(self, timeout_s: float, what: str, last: LastState, state: Check | None) -> None:
        lines = [f"not within {timeout_s:g} s: {what or 'the check below'}", *last.lines()]
        super().__init__("\n".join([*lines, str(state())] if state else lines))


def blocking_until(
    check: Check,
    timeout_s: float = ENOUGH_S,
    *,
    what: str = "",
    every_s: float = 0.1,
    state: Check | None = None,
    despite: Errors = (),
) -> Any:
    """Returns the first true value of ``check``. Raises GaveUp after ``timeout_s``."""
    __tracebackhide__ = True
    deadline_s = time.monotonic() + timeout_s
    while True:
        began_s = time.monotonic()
        with suppress(*despite):
            if value := check():
                return value
        if time.monotonic() > deadline_s:
            break
        time.sleep(max(every_s, (time.monotonic() - began_s) * (1 / LOOKS_SHARE - 1)))
    with LastState(check) as last:
        last.value = check()
    raise GaveUp(timeout_s, what, last, state)


async def until(
    check: Check,
    timeout_s: float = ENOUGH_S,
    *,
    what: str = "",
    every_s: float = 0.005,
    state: Check | None = None,
    despite: Errors = (),
) -> Any:
    """Returns the first true value of ``check``. Raises GaveUp after ``timeout_s`` by the loop's clock, which may be virtual.

    It runs on asyncio and on trio. On asyncio, ``check`` may return a coroutine, which the deadline cancels.
    """
    __tracebackhide__ = True
    now_s, sleep = _clock()
    deadline_s = now_s() + timeout_s
    while True:
        with suppress(*despite):
            if value := await _value(check(), deadline_s):
                return value
        if now_s() > deadline_s:
            break
        await sleep(every_s)
    with LastState(check) as last:
        last.value = await _value(check(), now_s() + LAST_LOOK_S)
    raise GaveUp(timeout_s, what, last, state)


def eventually(check: Check, *, timeout_s: float = 30.0, what: str = "", every_s: float = 0.1) -> Any:
    """Is ``blocking_until`` for a cluster, whose deadlines suit a quiet machine: it waits SLOWDOWN times ``timeout_s``."""
    __tracebackhide__ = True
    return blocking_until(check, timeout_s * SLOWDOWN, what=what, every_s=every_s)


def _clock() -> tuple[Callable[[], float], Callable[[float], Awaitable[None]]]:
    if sniffio.current_async_library() == "trio":
        import trio

        return trio.current_time, trio.sleep
    return asyncio.get_running_loop().time, asyncio.sleep


async def _value(result: object, deadline_s: float) -> object:
    """Returns a check's result, or that of its coroutine; None if the coroutine is still waiting at the deadline."""
    if not inspect.iscoroutine(result):
        return result
    try:
        async with asyncio.timeout_at(deadline_s) as limit:
            return await result
    except TimeoutError:
        if not limit.expired():
            raise
        return None
