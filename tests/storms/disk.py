"""A machine's disk that can be full: a file system in memory, whose size is what it holds when nothing more fits."""

import os
from pathlib import Path

from veil.host.runtime.machine.mounts import mount, mount_tmpfs

SIZE_BYTES = 3 << 30
"""Room for a node's keys, images and journals, and more free than a node wants left. Memory is used only for what it holds."""

LEFT_BYTES = 64 << 10
"""What may still be written: the size cannot be set below what is written in that moment."""

_ATTEMPTS = 20
_MS_NOSUID = 2
_MS_NODEV = 4
_MS_REMOUNT = 32


class Disk:
    """The file system at ``point``; whoever removes the machine unmounts it."""

    def __init__(self, point: Path) -> None:
        self._point = point
        mount_tmpfs(point, SIZE_BYTES)

    def fill(self, left_bytes: int = LEFT_BYTES) -> None:
        """Raises OSError when it is written to faster than it can be filled."""
        for attempt in range(_ATTEMPTS):
            held = os.statvfs(self._point)
            try:
                self._resize((held.f_blocks - held.f_bfree) * held.f_frsize + left_bytes + LEFT_BYTES * attempt)
                return
            except OSError as error:
                refused = error
        raise refused

    def free(self) -> None:
        self._resize(SIZE_BYTES)

    def _resize(self, size_bytes: int) -> None:
        mount(self._point, "tmpfs", f"size={size_bytes},mode=0700", _MS_REMOUNT | _MS_NOSUID | _MS_NODEV)
