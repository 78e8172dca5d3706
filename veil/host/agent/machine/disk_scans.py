"""Measures what Instances hold of the disk, one after the other and only while a client asks.

Walking through a volume may take long. So an answer has the figures that are known after WAIT_S, and a later answer has the rest.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from typing import NamedTuple

from veil.base.types import Clock, ReplicaKey
from veil.errors import VeilError
from veil.host.runtime.machine.disk_use import UNCOUNTABLE

WAIT_S = 0.5
LOOK_EVERY_S = 30.0
"""An Instance is scanned at most once in this time, however often clients ask."""

FORGOTTEN_S = 600.0


class _Scan(NamedTuple):
    at_s: float
    held_bytes: int


class DiskScans:
    """Scans Instances' disks on request.

    ``look`` returns the bytes of an Instance that is here, and raises VeilError or OSError for others.
    """

    def __init__(self, look: Callable[[ReplicaKey], Awaitable[int]], clock: Clock) -> None:
        self._look = look
        self._clock = clock
        self._scans: dict[ReplicaKey, _Scan] = {}
        self._due: set[ReplicaKey] = set()
        self._scanning: asyncio.Task[None] | None = None

    async def held_bytes(self, keys: Collection[ReplicaKey]) -> dict[ReplicaKey, int]:
        """Returns the bytes that each Instance holds. One that has ended, or was not scanned yet, is left out."""
        now_s = self._clock.monotonic_s()
        self._scans = {key: scan for key, scan in self._scans.items() if now_s - scan.at_s < FORGOTTEN_S}
        self._due |= {key for key in keys if key not in self._scans or now_s - self._scans[key].at_s >= LOOK_EVERY_S}
        if self._due and (self._scanning is None or self._scanning.done()):
            self._scanning = asyncio.create_task(self._scan_all(), name="disk use of instances")
        if self._scanning is not None:
            await asyncio.wait([self._scanning], timeout=WAIT_S)
        return {key: self._scans[key].held_bytes for key in keys if key in self._scans}

    async def _scan_all(self) -> None:
        while self._due:
            key = min(self._due)
            try:
                held_bytes = await self._look(key)
            except VeilError, OSError:
                held_bytes = UNCOUNTABLE
            self._due.discard(key)
            if held_bytes < UNCOUNTABLE:
                self._scans[key] = _Scan(self._clock.monotonic_s(), held_bytes)
            else:
                self._scans.pop(key, None)
