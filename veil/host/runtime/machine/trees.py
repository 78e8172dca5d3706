"""Puts one directory tree in the place of another, so that a power cut leaves either of them whole. All of it blocks."""

import os
from pathlib import Path

from veil.base.processes import libc

_AT_FDCWD = -100
_RENAME_EXCHANGE = 2


def sync_disk(directory: Path) -> None:
    """Waits until all that was written to a directory's file system is durable. Raises OSError."""
    handle = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
    try:
        libc.call("syncfs", handle, about=directory)
    finally:
        os.close(handle)


def exchange(new: Path, place: Path) -> None:
    """Exchanges two names in one step. Raises OSError."""
    libc.call("renameat2", _AT_FDCWD, bytes(new), _AT_FDCWD, bytes(place), _RENAME_EXCHANGE, about=place)
