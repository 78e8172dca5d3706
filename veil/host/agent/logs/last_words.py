"""Keeps what a container writes to /dev/termination-log. The file lies beside its logs, and so counts as its disk."""

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file, replacing
from veil.host.agent.logs.files import previous_of
from veil.model.wire.peers.containers import LAST_WORDS_MAX_BYTES

QUOTED_MAX_BYTES = 2048
QUOTED_MAX_LINES = 80
"""How much of a log is quoted in place of a missing termination message, as in Kubernetes."""


def prepare(path: Path) -> None:
    """Makes the file, for whichever user the container has. Its directory keeps the machine's users out."""
    path.touch()
    path.chmod(0o666)


def put_aside(path: Path) -> None:
    """Keeps the last run's message, and empties the file. It stays the same file, because it may be mounted already."""
    if words := read(path):
        replace_file(previous_of(path), words)
        os.truncate(path, 0)
    else:
        previous_of(path).unlink(missing_ok=True)


def keep(path: Path) -> None:
    """Replaces ``path`` by a file with the message, if it is a symbolic link.

    For a guest, another organisation's replica, ``path`` can be a link into its folder on the guests' file system, so that what
    it writes counts against the lent share. That folder ends with the Instance, and the message has to stay with the kept logs.
    """
    if presence.is_symlink(path):
        with suppress(OSError), replacing(path) as file:  # a full disk must not keep the Instance from ending
            file.write(read(path))


def read(path: Path, at_most_bytes: int = LAST_WORDS_MAX_BYTES) -> bytes:
    """Returns the end of the file; nothing if there is none, or if its disk has failed."""
    try:
        with path.open("rb") as file:
            file.seek(max(0, os.fstat(file.fileno()).st_size - at_most_bytes))
            return file.read(at_most_bytes)
    except OSError:
        return b""


def quoted(logs: Iterable[Path]) -> bytes:
    """Returns the end of these logs, one after the other."""
    end = b"".join(read(log, QUOTED_MAX_BYTES) for log in logs)[-QUOTED_MAX_BYTES:]
    return b"".join(end.splitlines(keepends=True)[-QUOTED_MAX_LINES:])
