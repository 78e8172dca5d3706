"""A lender opens its machine to guests in hours of the week, by the machine's clock and time zone."""

import time
from collections.abc import Sequence
from typing import Annotated

from msgspec import Meta, Struct

DAY_MINUTES = 24 * 60

_Minute = Annotated[int, Meta(ge=0, le=DAY_MINUTES)]


class WeeklySpan(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Begins on each of ``days`` (0 is Monday). It ends on the next day if its end is before its start."""

    days: tuple[Annotated[int, Meta(ge=0, le=6)], ...] = tuple(range(7))
    start_minute: _Minute = 0
    end_minute: _Minute = DAY_MINUTES

    def holds(self, day: int, minute: int) -> bool:
        """True if that minute of that weekday is in the span."""
        if self.start_minute < self.end_minute:
            return day in self.days and self.start_minute <= minute < self.end_minute
        if minute >= self.start_minute:
            return day in self.days
        return minute < self.end_minute and (day - 1) % 7 in self.days


def is_open(hours: Sequence[WeeklySpan], now_s: float) -> bool:
    """True if Unix second ``now_s`` is in one of the spans, or if there is none."""
    if not hours:
        return True
    local = time.localtime(now_s)
    return any(span.holds(local.tm_wday, 60 * local.tm_hour + local.tm_min) for span in hours)


def is_within(daily: Sequence[tuple[int, int]], now_s: float) -> bool:
    """Answers as :func:`is_open` does for the spans of VEIL_HOURS, which have a start and an end for every day."""
    return is_open([WeeklySpan(start_minute=start, end_minute=end) for start, end in daily], now_s)
