"""Forecasts when the chain's disk is full, from its free space on each of the last days. Whatever fills it counts."""

import shutil
import statistics
from itertools import pairwise
from typing import NamedTuple

import msgspec

from veil.base.durable import replace_file
from veil.cluster.members_chain.files import ChainFiles

FREE_MIN_BYTES = 64 << 20
"""With less room on the disk the programs are stopped, while they can still close their databases."""

WITHDRAW_BYTES = 192 << 20
RETURN_BYTES = 256 << 20
"""The validator withdraws below the first, so that the others go on, and returns above the second."""

WARNING_BYTES = 1 << 30
WARNING_DAYS = 42

DAY_S = 86_400
DAYS_KEPT = 15

DISK_HINT = "free some space there, or enlarge the disk"


class DiskForecast(NamedTuple):
    free_bytes: int
    days_left: float
    """It is infinite while the disk does not fill."""

    @property
    def warning(self) -> str:
        """Returns a warning about the disk; empty while it has enough room."""
        free = f"the disk of the members' chain has {self.free_bytes >> 20:,} MiB free"
        if self.days_left <= WARNING_DAYS:
            return f"{free}, and will be full in about {self.days_left:.0f} days"
        return free if self.free_bytes < WARNING_BYTES else ""


def note_free_space(files: ChainFiles, now_s: float) -> None:
    """Keeps the first reading of each day. Raises OSError."""
    readings = [(at_s, free) for at_s, free in _readings(files) if at_s <= now_s]
    if not readings or now_s - readings[-1][0] >= DAY_S:
        readings.append((now_s, shutil.disk_usage(files.root).free))
        replace_file(files.free_space, msgspec.json.encode(readings[-DAYS_KEPT:]))


def disk_forecast(files: ChainFiles) -> DiskForecast:
    """Returns the free space, and in how many days it runs out. Raises OSError.

    The days with the largest loss and the largest gain are left out: one download is no trend.
    """
    free_bytes = shutil.disk_usage(files.root).free
    losses = []
    for (earlier_s, before), (later_s, after) in pairwise(_readings(files)):
        losses.append((before - after) * DAY_S / (later_s - earlier_s))
    daily_bytes = statistics.fmean(sorted(losses)[1:-1] or [0])
    return DiskForecast(free_bytes, max(0, free_bytes - FREE_MIN_BYTES) / daily_bytes if daily_bytes > 0 else float("inf"))


def _readings(files: ChainFiles) -> list[tuple[float, int]]:
    try:
        return msgspec.json.decode(files.free_space.read_bytes(), type=list[tuple[float, int]])
    except FileNotFoundError, msgspec.DecodeError:
        return []
