"""Reads and checks the hours of the week in which a lender accepts guests, by the machine's clock and time zone."""

import re
import time
from collections.abc import Sequence
from functools import lru_cache
from typing import Annotated

from msgspec import Meta, Struct

from veil.base.settings.values import hours as daily_hours
from veil.errors import InvalidInput

DAY_MINUTES = 24 * 60
SPANS_MAX = 32

_WEEK_S = 7 * 86400
_DAYS = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")

_Minute = Annotated[int, Meta(ge=0, le=DAY_MINUTES)]


class WeeklySpan(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A span of time that begins on each of ``days`` (0 is Monday). It ends on the next day if its end is before its start."""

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


def closes_at_s(hours: tuple[WeeklySpan, ...], now_s: float, *, within_s: int) -> int | None:
    """Returns the start of the first closed minute, which may be the present one; None if that is beyond ``within_s``."""
    closes_s = _first_closed_s(hours, int(now_s) // 60 * 60, min(within_s, _WEEK_S) + 60, time.tzname) if hours else None
    return closes_s if closes_s is not None and closes_s <= now_s + within_s else None


@lru_cache(maxsize=4)
def _first_closed_s(hours: tuple[WeeklySpan, ...], start_s: int, length_s: int, _zone: object) -> int | None:
    """Returns the start of the first closed minute. It checks each minute, which is also right on days when the clock changes."""
    return next((at_s for at_s in range(start_s, start_s + length_s + 1, 60) if not is_open(hours, at_s)), None)


def is_open_longer_than(hours: Sequence[WeeklySpan], length_s: int) -> bool:
    """True if the machine is ever open for longer than ``length_s`` at a stretch."""
    open_s = 0
    for minute in range(2 * 7 * DAY_MINUTES if hours else 0):
        open_s = open_s + 60 if any(span.holds(minute // DAY_MINUTES % 7, minute % DAY_MINUTES) for span in hours) else 0
        if open_s > min(length_s, _WEEK_S):
            return True
    return not hours


def read_hours(text: str) -> tuple[WeeklySpan, ...]:
    """Reads ``always``, or spans such as ``Mon-Fri 18:00-08:00; Sat,Sun``. Raises InvalidInput."""
    if text.strip() == "always":
        return ()
    spans: list[WeeklySpan] = []
    try:
        for span_text in re.split(r";|(?<=\d)[,\s]+(?=[a-z])", text.lower()):
            days, times = re.split(r"(?=\d)|$", span_text.strip(), maxsplit=1)
            if not (days or times):
                raise ValueError(span_text)
            for start, end in daily_hours(times) or [(0, DAY_MINUTES)]:
                spans.append(WeeklySpan(days=_days(days.strip() or "mon-sun"), start_minute=start, end_minute=end))
    except ValueError:
        hint = "write `always`, or days and times such as 'Mon-Fri 18:00-08:00; Sat,Sun'"
        raise InvalidInput(f"--hours: cannot read {text!r}", hint=hint) from None
    if len(spans) > SPANS_MAX:
        raise InvalidInput(f"--hours: {len(spans)} spans, SPANS_MAX is {SPANS_MAX}", hint="join some of them")
    return tuple(spans)


def _days(text: str) -> tuple[int, ...]:
    """Reads weekdays such as ``mon-fri,sun`` as numbers. Raises ValueError."""
    names = [*_DAYS, *(day[:3] for day in _DAYS)]
    days = set[int]()
    for part in text.split(","):
        ends = [names.index(name.strip().capitalize()) for name in part.split("-", 1)]
        days.update((ends[0] + offset) % 7 for offset in range((ends[-1] - ends[0]) % 7 + 1))
    return tuple(sorted(days))


def hours_text(hours: Sequence[WeeklySpan]) -> str:
    """Returns the text that :func:`read_hours` reads as these spans."""
    texts = []
    for span in hours:
        days = [_DAYS[day][:3] for day in span.days]
        is_range = len(days) > 2 and span.days[-1] - span.days[0] == len(days) - 1
        times = "-".join(f"{minute // 60:02}:{minute % 60:02}" for minute in (span.start_minute, span.end_minute))
        texts.append(f"{f'{days[0]}-{days[-1]}' if is_range else ','.join(days)} {times}".removesuffix(" 00:00-24:00"))
    return "; ".join(texts) or "always"
