"""Measures what restic fills while it runs, and stops it at a limit. All of it blocks."""

import os
import time
from collections.abc import Callable
from pathlib import Path

from veil.features.backups.restic.failures import BackupFailed
from veil.host.runtime.machine.disk_use import tree_bytes

REST_FACTOR = 4
"""The next count waits this many times as long as the last one took, so that counting uses at most a fifth of a processor."""


def free_bytes(path: Path) -> int:
    """Returns the room on the disk of ``path``."""
    disk = os.statvfs(path)
    return disk.f_bavail * disk.f_frsize


class SpaceWatch:
    """Raises ``too_large`` if a tree takes over ``most_bytes``, and ``disk_full`` if its disk has under ``free_bytes`` left."""

    def __init__(
        self,
        tree: Path,
        *,
        most_bytes: int,
        free_bytes: int,
        too_large: BackupFailed,
        disk_full: BackupFailed,
        counted: Callable[[int], None] = lambda _: None,
    ) -> None:
        self._tree = tree
        self._most_bytes = most_bytes
        self._free_bytes = free_bytes
        self._too_large = too_large
        self._disk_full = disk_full
        self._counted = counted
        self._next_s = 0.0

    def __call__(self) -> None:
        """Checks the disk, and the tree if it is time to."""
        if time.monotonic() >= self._next_s:
            self.count()
        if free_bytes(self._tree) < self._free_bytes:
            raise self._disk_full

    def count(self) -> None:
        """Checks the tree now."""
        began_s = time.monotonic()
        used_bytes = tree_bytes(self._tree, inodes_count=True)
        self._next_s = began_s + (time.monotonic() - began_s) * (1 + REST_FACTOR)
        if used_bytes > self._most_bytes:
            raise self._too_large
        self._counted(used_bytes)
