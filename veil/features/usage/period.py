"""Reads the period of a report, and cuts it into steps at which the record is exact. Pure."""

import math
import re
from contextlib import suppress
from datetime import UTC, datetime

from veil.errors import InvalidInput
from veil.features.usage.messages import STEPS_MAX
from veil.model.kube_rules.duration import UNITS, parse_duration
from veil.model.store.journal.amounts import DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS
from veil.model.store.journal.usage import KEPT_MS, grain_ms

_STEPS_MS = (SECOND_MS, 10 * SECOND_MS, MINUTE_MS, 5 * MINUTE_MS, HOUR_MS, 6 * HOUR_MS, DAY_MS, 7 * DAY_MS, 70 * DAY_MS)


def edges_of(since: str, until: str, now_ms: int) -> tuple[int, ...]:
    """Returns the period's start, the ends of its steps, and its end, which is now at the latest. Raises InvalidInput."""
    since_ms = _moment_ms("since", since, now_ms)
    until_ms = _moment_ms("until", until, now_ms)
    if since_ms >= until_ms:
        raise InvalidInput(
            "the period is empty, or finer than the record of that time",
            hint="name a start that lies before its end and before now",
        )
    least_ms = max(grain_ms(now_ms - since_ms), math.ceil((until_ms - since_ms) / (STEPS_MAX - 1)))
    step_ms = next(step for step in _STEPS_MS if step >= least_ms)
    return (since_ms, *range(since_ms - since_ms % step_ms + step_ms, until_ms, step_ms), until_ms)


def _moment_ms(name: str, text: str, now_ms: int) -> int:
    """Parses one end of a period. Both ends are rounded down, so periods that meet count nothing twice."""
    at_ms = int(max(now_ms - KEPT_MS, _unix_ms(name, text, now_ms)))
    return now_ms if at_ms >= now_ms else at_ms - at_ms % grain_ms(now_ms - at_ms)


def _unix_ms(name: str, text: str, now_ms: int) -> float:
    with suppress(InvalidInput):
        if (ago_s := parse_duration(text, units=(*UNITS, "d"))) >= 0:
            return now_ms - ago_s * SECOND_MS
    try:
        moment = datetime.fromisoformat(f"{text}-01" if re.fullmatch(r"\d{4}-\d\d", text) else text)
    except ValueError:
        raise InvalidInput(
            f"{name}: {text[:40]!r} is neither a duration nor a date",
            hint="for example 24h, 30d, 2026-11, 2026-11-15T08:00+01:00",
        ) from None
    return moment.replace(tzinfo=moment.tzinfo or UTC).timestamp() * SECOND_MS
