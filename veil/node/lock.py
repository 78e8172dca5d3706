"""Keeps a second node out of a directory, with a lock that the kernel releases however the process ends."""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from veil.errors import Conflict, StorageUnavailable

LOCK_FILE = "node.lock"


@contextmanager
def only_node(directory: Path) -> Iterator[None]:
    """While this is open no other node runs on ``directory``. Raises Conflict at once when one does, StorageUnavailable."""
    path = directory / LOCK_FILE
    try:
        lock = os.open(path, os.O_RDWR | os.O_CREAT, 0o600)
    except OSError as error:
        raise StorageUnavailable(
            f"{path}: {error.strerror}", hint="give the node's user permission to write in its directory"
        ) from error
    try:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            pid = os.pread(lock, 20, 0).decode(errors="replace").strip()
            raise Conflict(
                f"a node runs on {directory} already" + (f" (process {pid})" if pid else ""),
                hint="one directory is one node: stop the running node first, or give this node its own directory",
            ) from error
        os.truncate(lock, 0)
        os.pwrite(lock, f"{os.getpid()}\n".encode(), 0)
        yield
    finally:
        os.close(lock)
