"""Keeps an expanded evaluation key in a file without a name, so that a resting evaluator's memory is free for other programs.

The pages of a mapped file belong to the kernel's cache. It gives them to any program that needs memory, and reads them again
when the evaluator does. The file has no name, so nothing else opens it and it is gone with the process.

The files are in the node's directory: 178 MB with ``plain``, and 618 MB with ``flooded``. The evaluator leaves their pages to the
cache ten seconds after its last use, and reads them again when a round opens. Where the files would leave less than 1 GiB of the
disk, the keys stay in memory.
"""

import contextlib
import logging
import mmap
import os
import tempfile
from pathlib import Path
from typing import BinaryIO

import numpy as np

from veil.secrecy.fhe.circuits.torus import Rows

log = logging.getLogger(__name__)

DISK_LEFT_BYTES = 1 << 30
"""A key stays in memory if its file would leave less than this free: the node's journal needs the room more."""


def key_files(directory: Path, count: int) -> list[BinaryIO]:
    """Returns ``count`` empty files without names, or none if no file can be made in ``directory``."""
    try:
        return [tempfile.TemporaryFile(dir=directory) for _ in range(count)]
    except OSError as error:
        log.warning("the evaluation keys stay in memory: %s: %s", directory, error.strerror)
        return []


class ExpandedKey:
    """Holds one key's words: in ``file`` if the disk has room, and else in memory. It closes ``file``."""

    def __init__(self, rows: Rows, file: BinaryIO | None) -> None:
        self._mapping = _mapped(rows, file) if file is not None else None
        self.words: Rows = rows.reshape(-1) if self._mapping is None else np.frombuffer(self._mapping, dtype=np.uint64)

    def rest(self) -> None:
        """Gives the pages of a file back to the kernel. The words stay readable."""
        if self._mapping is not None:
            self._mapping.madvise(mmap.MADV_DONTNEED)

    def wake(self) -> None:
        """Touches every page, so that no look-up waits for the disk."""
        self.words[:: mmap.PAGESIZE // self.words.itemsize].max()


def _mapped(rows: Rows, file: BinaryIO) -> mmap.mmap | None:
    """Returns a read-only mapping of a copy on disk; None if the disk has no room, or fails."""
    try:
        with file:
            disk = os.fstatvfs(file.fileno())
            if disk.f_bavail * disk.f_frsize - rows.nbytes < DISK_LEFT_BYTES:
                return None
            file.write(rows.data)
            file.flush()
            mapping = mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ)
    except OSError as error:
        log.warning("an evaluation key stays in memory: %s", error.strerror)
        return None
    with contextlib.suppress(OSError):  # a kernel without huge pages
        mapping.madvise(mmap.MADV_HUGEPAGE)
    return mapping
