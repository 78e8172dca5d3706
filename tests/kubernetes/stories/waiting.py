"""Stories wait for conditions, with deadlines that a busy machine meets."""

import time
from collections.abc import Callable
from typing import TypeVar

from veil.errors import Unavailable

T = TypeVar("T")

DEADLINE_S = 240.0
POLL_S = 1.0


def until(what: str, look: Callable[[], T | None], *, deadline_s: float = DEADLINE_S) -> T:
    """Returns the first true value of ``look``, and prints how long that took."""
    began_s, last = time.monotonic(), ""
    while time.monotonic() - began_s < deadline_s:
        try:
            if found := look():
                print(f"{time.strftime('%T')} after {time.monotonic() - began_s:3.0f} s: {what}", flush=True)
                return found
        except Unavailable as error:
            last = f": {error}"
        time.sleep(POLL_S)
    raise AssertionError(f"waited {deadline_s:.0f} s until {what}{last}")


def throughout(what: str, look: Callable[[], object], span_s: float) -> None:
    """Fails when ``look`` returns something false within ``span_s``."""
    end_s = time.monotonic() + span_s
    while time.monotonic() < end_s:
        assert look(), f"it did not stay so: {what}"
        time.sleep(POLL_S)
