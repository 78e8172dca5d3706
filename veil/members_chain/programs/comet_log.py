"""Looks after CometBFT's write-ahead log, from which it restores the votes of the present height after a crash."""

import os
from pathlib import Path

_FOLDER = "data/cs.wal"


def drop_old_files(home: Path) -> None:
    """Deletes all but two full files of 10 MB. CometBFT keeps a gigabyte, and reads only the last height."""
    for path in sorted((home / _FOLDER).glob("wal.[0-9]*"), key=lambda one: (len(one.name), one.name))[:-2]:
        path.unlink(missing_ok=True)


def drop_torn_record(home: Path) -> None:
    """Removes the part of a record that a full disk has left. CometBFT would append to it, and could not read what follows.

    A record has four bytes of checksum, four of length, and its content.
    """
    path = home / _FOLDER / "wal"
    data, whole = path.read_bytes() if path.exists() else b"", 0
    while (end := whole + 8 + int.from_bytes(data[whole + 4 : whole + 8])) <= len(data):
        whole = end
    if whole < len(data):
        os.truncate(path, whole)
