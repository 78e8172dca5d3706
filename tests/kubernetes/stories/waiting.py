"""Stories wait for conditions, with deadlines that a busy machine meets."""

import time
from collections.abc import Callable
from typing import TypeVar

from tests.waiting import blocking_until
from veil.errors import Unavailable

T = TypeVar("T")

DEADLINE_S = 240.0
POLL_S = 1.0


def until(what: str, look: Callable[[], T | None], *, deadline_s: float = DEADLINE_S) -> T:
    """Returns the first true value of ``look``, and prints how long that took."""
    began_s = time.monotonic()
    value: T = blocking_until(look, deadline_s, what=what, every_s=POLL_S, despite=(Unavailable,))
    print(f"{time.strftime('%T')} after {time.monotonic() - began_s:3.0f} s: {what}", flush=True)
    return value


def throughout(what: str, look: Callable[[], object], span_s: float) -> None:
    """Fails when ``look`` returns something false within ``span_s``."""
    end_s = time.monotonic() + span_s
    while time.monotonic() < end_s:
        assert look(), f"it did not stay so: {what}"
        time.sleep(POLL_S)
