"""Accounts for the disk of a share: what guests hold, on their file system or not. The owner's files do not count."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from veil.base.types import Clock, ObjectId
from veil.host.agent.machine.disk_use import DiskPart
from veil.host.agent.machine.pressure import is_short
from veil.host.agent.volumes.guest_claims import IdleClaim
from veil.host.agent.volumes.guest_disk import GuestDisk
from veil.host.runtime.machine.disk_use import UNCOUNTABLE
from veil.host.runtime.ports import DiskSpace

AFTER_NOTICE_S = 120.0
"""How long the former size still counts for evictions after the notice period of a smaller share.

The notice may have been given that much later.
"""


class GuestDiskUse(NamedTuple):
    """What the node's capacity has to know of the guests' disk."""

    unpromised_bytes: int
    """How much is used beyond the promises to running guests: kept claims, guests without a request, the file system itself."""
    kept_bytes: Mapping[ObjectId, int]
    """The part of ``unpromised_bytes`` that lies in unused claims, by the object that they were made for."""
    is_short: bool
    is_closed: bool
    """True while the guests' file system is not available."""
    file_bytes: int
    """How much of the host's disk the file of the guests' file system takes."""


class DiskAccount:
    """Adds up the guests' use, as it was last measured."""

    def __init__(self, guests: GuestDisk, clock: Clock) -> None:
        self._clock = clock
        self._lent_s: dict[int, float] = {}
        """When each size was last seen as the share's."""
        self._kept_bytes: Counter[ObjectId] = Counter()
        self._guests = guests
        self._on_host_bytes = 0
        self._fitted_bytes: int | None = None
        """The last size of the share into which the guests' files have fitted."""
        self._unpromised_bytes: int | None = None

    def allowed_bytes(self) -> int:
        """Returns the size by which guests are evicted: the largest that the share has had within the time of a notice."""
        guests = self._guests
        now_s = self._clock.monotonic_s()
        if not self._lent_s and guests.disk.is_mounted():  # the node may have restarted during a notice
            self._lent_s[guests.disk.size_bytes()] = now_s
        self._lent_s[guests.lent_bytes() or UNCOUNTABLE] = now_s
        self._lent_s = {size: at_s for size, at_s in self._lent_s.items() if now_s - at_s < guests.notice_s() + AFTER_NOTICE_S}
        return max(self._lent_s)

    def note(self, parts: Sequence[DiskPart], idle: Sequence[IdleClaim]) -> None:
        """Records the disk parts of running guests, and the claims that none of them uses."""
        self._kept_bytes = Counter()
        for claim in idle:
            if claim.owner is not None:
                self._kept_bytes[claim.owner] += claim.held_bytes
        self._on_host_bytes = sum(claim.held_bytes for claim in idle if not claim.is_lent)
        self._on_host_bytes += sum(part.held_bytes for part in parts if not part.is_lent)
        self._unpromised_bytes = max(0, self._used_bytes() - sum(part.within_bytes for part in parts))
        self._guests.unspent_bytes = sum(part.promised_bytes - part.within_bytes for part in parts if part.is_lent)
        if not self.is_short(size_bytes := self._guests.lent_bytes()):
            self._fitted_bytes = size_bytes

    def needs_eviction(self) -> bool:
        """True if the disk is short, unless a smaller share has caused that and its notice still runs."""
        size_bytes = self._guests.lent_bytes()
        return self.is_short(size_bytes if size_bytes == self._fitted_bytes else self.allowed_bytes())

    def is_short(self, size_bytes: int | None) -> bool:
        """True if guests hold nearly ``size_bytes``, or more."""
        return size_bytes is not None and is_short(DiskSpace(total_bytes=size_bytes, used_bytes=self._used_bytes()))

    def use(self) -> GuestDiskUse:
        guests = self._guests
        used_bytes = self._used_bytes()
        return GuestDiskUse(
            unpromised_bytes=used_bytes if self._unpromised_bytes is None else min(used_bytes, self._unpromised_bytes),
            kept_bytes=self._kept_bytes,
            is_short=self.is_short(guests.lent_bytes()),
            is_closed=guests.is_wanted and bool(guests.problem),
            file_bytes=guests.disk.occupied_bytes(),
        )

    def _used_bytes(self) -> int:
        return self._on_host_bytes + self._guests.used_bytes
