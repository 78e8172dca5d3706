"""What Instances hold of the disk, for whoever wants to see it: they are looked at while somebody asks, one after the other.

It may take long to walk through a volume. So an answer has what is known after a moment, and the next one the rest.
"""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from typing import NamedTuple

from veil.errors import VeilError
from veil.runtime.machine.disk_use import UNCOUNTABLE
from veil.types import Clock, ReplicaKey

WAIT_S = 0.5
LOOK_EVERY_S = 30.0
"""Not sooner at the same one, however often somebody asks."""

FORGOTTEN_S = 600.0


class _Look(NamedTuple):
    at_s: float
    held_bytes: int


class DiskLooks:
    """``look`` gives what an Instance that is here holds, in bytes, and raises VeilError or OSError for others."""

    def __init__(self, look: Callable[[ReplicaKey], Awaitable[int]], clock: Clock) -> None:
        self._look = look
        self._clock = clock
        self._looks: dict[ReplicaKey, _Look] = {}
        self._due: set[ReplicaKey] = set()
        self._looking: asyncio.Task[None] | None = None

    async def held(self, keys: Collection[ReplicaKey]) -> dict[ReplicaKey, int]:
        """In bytes. Of one that has ended, or that was not looked at yet, there is nothing."""
        now_s = self._clock.monotonic_s()
        self._looks = {key: look for key, look in self._looks.items() if now_s - look.at_s < FORGOTTEN_S}
        self._due |= {key for key in keys if key not in self._looks or now_s - self._looks[key].at_s >= LOOK_EVERY_S}
        if self._due and (self._looking is None or self._looking.done()):
            self._looking = asyncio.create_task(self._look_at_all(), name="disk use of instances")
        if self._looking is not None:
            await asyncio.wait([self._looking], timeout=WAIT_S)
        return {key: self._looks[key].held_bytes for key in keys if key in self._looks}

    async def _look_at_all(self) -> None:
        while self._due:
            key = min(self._due)
            try:
                held_bytes = await self._look(key)
            except (VeilError, OSError):
                held_bytes = UNCOUNTABLE
            self._due.discard(key)
            if held_bytes < UNCOUNTABLE:
                self._looks[key] = _Look(self._clock.monotonic_s(), held_bytes)
            else:
                self._looks.pop(key, None)
