"""A test waits for a condition and never for a duration: a busy machine pauses any process for seconds.

``blocking_until`` and ``until`` are two forms of one wait. Both return the first true value of a check. When they give up,
they look once more and report what the check saw (``tests/last_state.py``).
"""

import time
from collections.abc import Callable
from typing import Any

from tests.last_state import LastState
from tests.slowness import SLOWDOWN

ENOUGH_S = 60.0
"""The deadline for what takes milliseconds. Only a test that fails waits this long."""

LOOKS_SHARE = 0.25
"""The share of a blocking wait that its looks may take: a look that starts a command takes a core from what it waits for."""

Check = Callable[[], Any]


class GaveUp(AssertionError):
    """A condition did not come true before its deadline."""

    def __init__(self, timeout_s: float, what: str, last: LastState, state: Check | None) -> None:
        lines = [f"not within {timeout_s:g} s: {what or 'the check below'}", *last.lines()]
        super().__init__("\n".join([*lines, str(state())] if state else lines))


def blocking_until(
    check: Check, timeout_s: float = ENOUGH_S, *, what: str = "", every_s: float = 0.1, state: Check | None = None
) -> Any:
    """Returns the first true value of ``check``. Raises GaveUp after ``timeout_s``, with what ``state`` returns."""
    __tracebackhide__ = True
    deadline_s = time.monotonic() + timeout_s
    while True:
        began_s = time.monotonic()
        if value := check():
            return value
        if time.monotonic() > deadline_s:
            break
        time.sleep(max(every_s, (time.monotonic() - began_s) * (1 / LOOKS_SHARE - 1)))
    with LastState(check) as last:
        last.value = check()
    raise GaveUp(timeout_s, what, last, state)


def eventually(check: Check, *, timeout_s: float = 30.0, what: str = "", every_s: float = 0.1) -> Any:
    """Is ``blocking_until`` for a cluster, whose deadlines suit a quiet machine: it waits SLOWDOWN times ``timeout_s``."""
    __tracebackhide__ = True
    return blocking_until(check, timeout_s * SLOWDOWN, what=what, every_s=every_s)
