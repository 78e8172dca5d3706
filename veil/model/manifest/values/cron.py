"""Computes when something is due, by schedules as a crontab has them and the clock of a time zone."""

import re
from datetime import UTC, datetime, tzinfo

from veil.errors import InvalidInput

FIELDS = 5

_NAMED = {
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
    "@monthly": "0 0 1 * *",
    "@weekly": "0 0 * * 0",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@hourly": "0 * * * *",
}


_DAYS = {2: "1-31", 4: "0-6"}
"""Maps the fields for days of the month and of the week to the range of all their days."""


def _with_steps(fields: list[str]) -> str:
    """Rewrites a step such as ``*/2`` in the fields for days, so that it is read as in Kubernetes.

    If both fields name days, a schedule is due on either. ``*/2`` counts as naming days, unlike ``*``. Source: robfig/cron,
    getRange.
    """
    for place, all_days in _DAYS.items():
        fields[place] = ",".join(re.sub(r"\A\*(?=/(?!0*1\Z))", all_days, part) for part in fields[place].split(","))
    return " ".join(fields)


class CronSchedule:
    """Parses a schedule. Raises InvalidInput for one that is malformed or never due."""

    def __init__(self, text: str, zone: str = "") -> None:
        self._text = _NAMED.get(text.strip().lower(), text).replace("?", "*")
        self._zone = time_zone(zone)
        if text.strip().startswith("@every"):
            raise InvalidInput("has no start to count from: write minutes and hours, such as */5 * * * *")
        if len(fields := self._text.split()) != FIELDS:
            raise InvalidInput(f"needs {FIELDS} fields: minute, hour, day of the month, month, day of the week")
        self._text = _with_steps(fields)
        if self.after(datetime.now(UTC).timestamp()) is None:
            raise InvalidInput("is never due")

    def after(self, at_s: float) -> int | None:
        """Returns the first time after ``at_s``, Unix seconds; None for never."""
        return self._next(at_s, reverse=False)

    def latest(self, since_s: float, until_s: float) -> int | None:
        """Returns the last time after ``since_s`` and not after ``until_s``."""
        due_s = self._next(int(until_s) + 1, reverse=True)
        return due_s if due_s is not None and due_s > since_s else None

    def _next(self, at_s: float, *, reverse: bool) -> int | None:
        from cronsim import CronSim, CronSimError  # only where there are schedules

        try:
            times = CronSim(self._text, datetime.fromtimestamp(int(at_s), self._zone), reverse=reverse)
            due: datetime | None = next(times, None)
        except CronSimError as error:
            raise InvalidInput(
                f"is not a valid schedule: {str(error).lower()}, for example 0 3 * * * for every night at three"
            ) from error
        return None if due is None else int(due.timestamp())


def time_zone(name: str) -> tzinfo:
    """Returns the time zone ``name``. Raises InvalidInput for one that this machine does not know."""
    if name in ("", "UTC", "Etc/UTC"):
        return UTC
    from zoneinfo import ZoneInfo

    try:
        return ZoneInfo(name)
    except (KeyError, ValueError, OSError) as error:
        raise InvalidInput("is not a time zone that this machine knows, such as Europe/Zurich") from error
