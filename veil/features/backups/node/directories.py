"""Looks at a claim's directory around a restore: whether it has data, where that is to go, and whether it was replaced.

All of it blocks.
"""

import os
from contextlib import suppress
from pathlib import Path

from veil.base import presence

FOLDERS_MAX = 256
"""A claim with more folders than this has data, whatever is in them."""


def is_empty(directory: Path) -> bool:
    """True if the directory is missing, or has nothing but folders: a mount with a subPath makes those."""
    errors: list[OSError] = []
    for count, (_, _, files) in enumerate(os.walk(directory, onerror=errors.append), 1):
        if files or count > FOLDERS_MAX:
            return False
    return all(isinstance(error, FileNotFoundError) for error in errors)


def place_aside(directory: Path, now_ms: int) -> Path | None:
    """Returns where to move the present data, which is then kept like a deleted claim's; None if there is no data."""
    if not presence.is_dir(directory) or not any(directory.iterdir()):
        return None
    home = directory.parent.with_name(f"{directory.parent.name}.before-{now_ms}")
    home.mkdir(mode=0o700, exist_ok=True)
    return home / directory.name


def note_restore(directory: Path, job: bytes) -> None:
    """Notes which directory a restore begins with, unless an earlier attempt of that job has replaced it. Raises OSError."""
    if not was_replaced(directory, job):
        directory.parent.mkdir(parents=True, exist_ok=True)
        with _note_path(directory).open("w") as file:
            file.write(f"{job.hex()} {_inode(directory)}")
            file.flush()
            os.fsync(file.fileno())


def was_replaced(directory: Path, job: bytes) -> bool:
    """True if that restore has put a backup in place. A restore exchanges directories, so the inode tells."""
    with suppress(FileNotFoundError):
        noted_job, _, inode = _note_path(directory).read_text().partition(" ")
        return noted_job == job.hex() and inode != str(_inode(directory))
    return False


def _note_path(directory: Path) -> Path:
    return directory.with_name(f".{directory.name}.restore")


def _inode(directory: Path) -> int:
    return directory.lstat().st_ino if os.path.lexists(directory) else 0
