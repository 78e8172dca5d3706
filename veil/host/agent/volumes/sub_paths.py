"""Mounts a part of a volume that containers can write as a mount of its own.

A container could replace that part by a link, so that its next mount leads anywhere on the machine. So the node opens the part
without following links, and mounts what it has opened.
"""

import os
import stat
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path, PurePosixPath

from veil.base import presence
from veil.errors import Forbidden

EVERYBODYS = 0o777
"""A new part is open to all users, as whole volumes are: the node does not know yet as which user containers will write."""

_OPEN = os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC


def parts_of(sub_path: str) -> tuple[str, ...]:
    """Returns the steps of a sub-path. Raises ValueError for one that leads out of its volume."""
    parts = PurePosixPath(sub_path).parts
    if not parts or ".." in parts or parts[0] == "/":
        raise ValueError("a subPath is invalid")
    return parts


def mount_part(volume: Path, sub_path: str, point: Path, bind: Callable[[Path, Path], None]) -> None:
    """Mounts a part of a volume at ``point``, unless it is there already.

    A directory that is missing is made. Raises Forbidden, OSError.
    """
    with _opened(volume, parts_of(sub_path)) as part:
        part_stat = os.fstat(part)
        if presence.exists(point) and os.path.samestat(point.stat(), part_stat):
            return
        point.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
        if stat.S_ISDIR(part_stat.st_mode):
            point.mkdir(exist_ok=True)
        else:
            point.touch()
        bind(Path(f"/proc/self/fd/{part}"), point)


@contextmanager
def _opened(volume: Path, parts: tuple[str, ...]) -> Iterator[int]:
    current = os.open(volume, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        for part in parts:
            try:
                inner = os.open(part, _OPEN, dir_fd=current)
            except FileNotFoundError:
                os.mkdir(part, dir_fd=current)
                inner = os.open(part, _OPEN, dir_fd=current)
                os.chmod(f"/proc/self/fd/{inner}", EVERYBODYS | os.fstat(current).st_mode & stat.S_ISGID)
            os.close(current)
            current = inner
            if stat.S_ISLNK(os.fstat(current).st_mode):
                raise Forbidden(f"{part} is a link in the volume", hint="use the link's target as the subPath")
        yield current
    finally:
        os.close(current)


def forget_parts(home: Path) -> None:
    """Removes the mount points, once nothing is mounted there.

    A point that is still mounted stays, with all that is in it. Raises OSError.
    """
    for point in home.iterdir() if presence.is_dir(home) else ():
        if presence.is_dir(point) and not presence.is_symlink(point):
            point.rmdir()
        else:
            point.unlink()
