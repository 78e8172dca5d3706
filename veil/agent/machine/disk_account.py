"""Keeps the account of a share's disk from what guests hold, on their file system or not. The owner's files are no input."""

from collections.abc import Sequence
from typing import NamedTuple

from veil.agent.machine.disk_use import DiskPart
from veil.agent.machine.pressure import is_short
from veil.agent.volumes.guest_disk import GuestDisk
from veil.runtime.ports import DiskSpace


class GuestDiskUse(NamedTuple):
    """What the node's capacity has to know of the guests' disk."""

    unpromised_bytes: int
    """What is in use beyond the promises to running guests: kept claims, guests without a request, the file system's own."""
    is_closed: bool
    """True while it is short or not available."""
    file_bytes: int
    """What its file takes of the host's disk."""


class DiskAccount:
    """Adds up the guests' use, as it was last measured."""

    def __init__(self, guests: GuestDisk) -> None:
        self._guests = guests
        self._on_host_bytes = 0
        self._unpromised_bytes: int | None = None

    def note(self, parts: Sequence[DiskPart], idle_on_host_bytes: int) -> None:
        """Takes the parts of running guests, and what their unused claims hold of the host's disk."""
        self._on_host_bytes = idle_on_host_bytes + sum(part.held_bytes for part in parts if not part.is_lent)
        self._unpromised_bytes = max(0, self._used_bytes() - sum(part.within_bytes for part in parts))
        self._guests.unspent_bytes = sum(part.promised_bytes - part.within_bytes for part in parts if part.is_lent)

    def is_short(self) -> bool:
        size_bytes = self._guests.lent_bytes()
        return size_bytes is not None and is_short(DiskSpace(total_bytes=size_bytes, used_bytes=self._used_bytes()))

    def use(self) -> GuestDiskUse:
        guests, used_bytes = self._guests, self._used_bytes()
        return GuestDiskUse(
            unpromised_bytes=used_bytes if self._unpromised_bytes is None else min(used_bytes, self._unpromised_bytes),
            is_closed=(guests.is_wanted and bool(guests.problem)) or self.is_short(),
            file_bytes=guests.disk.occupied_bytes(),
        )

    def _used_bytes(self) -> int:
        return self._on_host_bytes + self._guests.used_bytes
