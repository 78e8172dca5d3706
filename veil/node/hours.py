"""A node works in the hours that its operator sets, by its machine's clock and time zone."""

import time
from collections.abc import Iterable


def is_within(hours: Iterable[tuple[int, int]], now_s: float) -> bool:
    """True if Unix second ``now_s`` is in one of the spans, or if there is none.

    A span has a first and a last minute of a day; the last one is not in it.
    """
    local, spans = time.localtime(now_s), list(hours)
    minute = 60 * local.tm_hour + local.tm_min
    return not spans or any(_holds(first, last, minute) for first, last in spans)


def _holds(first: int, last: int, minute: int) -> bool:
    """Over midnight where it ends before it begins."""
    return first <= minute < last if first < last else minute >= first or minute < last
