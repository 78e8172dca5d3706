"""Names the files of one log: the one that is written to, its rotated predecessors, and those of the run before."""

from pathlib import Path

from veil.base import presence

LOG_FILES_MAX = 5
"""A log has the file that is written to and four predecessors, as with the kubelet."""


def rotated(log: Path, number: int) -> Path:
    """Returns the path of a log's ``number``-th predecessor; 1 is the newest."""
    return log.with_name(f"{log.name}.{number}")


def predecessors(log: Path) -> list[Path]:
    """Returns the rotated files of a log that exist, the oldest first."""
    return [path for number in range(LOG_FILES_MAX - 1, 0, -1) if presence.exists(path := rotated(log, number))]


def previous_of(log: Path) -> Path:
    """Returns the path of the same log for the run before."""
    return log.with_name(f"{log.stem}.previous{log.suffix}")
