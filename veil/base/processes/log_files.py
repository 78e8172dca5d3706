"""Bounds the log files that other processes append to."""

import os
from contextlib import suppress
from pathlib import Path

LOG_MAX_BYTES = 1 << 20


def trim(path: Path, max_bytes: int = LOG_MAX_BYTES) -> bool:
    """Empties a file of more than ``max_bytes``, and keeps that much of its end as ``NAME.1``. True if it did. Raises OSError.

    The writer keeps its open file. A line that it writes between the read and the cut is lost.
    """
    with suppress(FileNotFoundError):
        if path.stat().st_size > max_bytes:
            with path.open("r+b") as file:
                file.seek(-max_bytes, os.SEEK_END)
                end = file.read(max_bytes)
                file.truncate(0)  # first: the disk may be full
            path.with_name(f"{path.name}.1").write_bytes(end)
            return True
    return False
