"""Looks after CometBFT's write-ahead log, from which it restores the votes of the present height after a crash."""

import os
from pathlib import Path

from veil.base import presence

_FOLDER = "data/cs.wal"


def drop_old_files(home: Path) -> None:
    """Deletes the log's full files, of 10 MB each, except the last two.

    CometBFT keeps a gigabyte, and reads only the last height.
    """
    for path in sorted(presence.glob(home / _FOLDER, "wal.[0-9]*"), key=lambda file: (len(file.name), file.name))[:-2]:
        path.unlink(missing_ok=True)


def drop_torn_record(home: Path) -> None:
    """Removes the part of a record that a full disk has left. CometBFT would append to it, and could not read what follows.

    A record has four bytes of checksum, four of length, and its content.
    """
    path = home / _FOLDER / "wal"
    data = path.read_bytes() if presence.exists(path) else b""
    intact_bytes = 0
    while (end := intact_bytes + 8 + int.from_bytes(data[intact_bytes + 4 : intact_bytes + 8])) <= len(data):
        intact_bytes = end
    if intact_bytes < len(data):
        os.truncate(path, intact_bytes)
