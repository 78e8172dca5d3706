"""Says what is at a path, and raises OSError where that cannot be known.

The methods of ``Path`` answer False, or nothing, for every error. A failing disk or a lack of rights would then pass for a
missing file, and Veil would make new keys, or remove what seems empty.
"""

import errno
import os
import stat
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path

_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)


def kind_of(path: Path, *, follow_symlinks: bool = True) -> int | None:
    """Returns the type of the file, such as ``stat.S_IFDIR``; None if there is none."""
    try:
        return stat.S_IFMT(path.stat(follow_symlinks=follow_symlinks).st_mode)
    except ValueError:  # no file has such a name
        return None
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise


def exists(path: Path) -> bool:
    return kind_of(path) is not None


def is_dir(path: Path) -> bool:
    return kind_of(path) == stat.S_IFDIR


def is_file(path: Path) -> bool:
    return kind_of(path) == stat.S_IFREG


def is_symlink(path: Path) -> bool:
    return kind_of(path, follow_symlinks=False) == stat.S_IFLNK


def is_mount(path: Path) -> bool:
    return exists(path) and path.is_mount()


def glob(folder: Path, pattern: str) -> Iterator[Path]:
    """Yields what matches a pattern without ``**``, in no order. It passes over the folders that it has no right to read."""
    first, _, rest = pattern.partition("/")
    try:
        if any(sign in first for sign in "*?["):
            names = [name for name in os.listdir(folder) if fnmatchcase(name, first)]
        else:
            names = [first] if exists(folder / first) else []
    except OSError as error:
        if error.errno in (*_ABSENT, errno.EACCES, errno.EPERM, errno.ESRCH):  # the last in /proc
            return
        raise
    for name in names:
        yield from glob(folder / name, rest) if rest else [folder / name]
