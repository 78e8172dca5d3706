"""Provides a folder for one fetch. It goes when the fetch ends, and what a killed process left goes with the next fetch."""

import contextlib
import fcntl
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

from veil.base import presence

PREFIX = "fetch-"


@contextlib.contextmanager
def scratch(base: Path) -> Iterator[Path]:
    """Provides an empty folder in ``base``, which is made if it is missing.

    A lock marks the folder as in use, and ends with its process.
    """
    base.mkdir(mode=0o700, parents=True, exist_ok=True)
    for left in presence.glob(base, f"{PREFIX}*"):
        with contextlib.suppress(OSError), _locked(left):
            shutil.rmtree(left, ignore_errors=True)
    with contextlib.ExitStack() as stack:
        while True:
            folder = Path(tempfile.mkdtemp(prefix=PREFIX, dir=base))
            with contextlib.suppress(OSError):  # another process took it for a leftover
                stack.enter_context(_locked(folder))
                break
        try:
            yield folder
        finally:
            shutil.rmtree(folder, ignore_errors=True)


@contextlib.contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Locks the folder. Raises OSError if another fetch has the lock, or the folder is gone."""
    lock = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        folder.stat()
        yield
    finally:
        os.close(lock)
