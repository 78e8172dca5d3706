"""Reads the folder in which a program has left its results. The program chose every name, size and kind of file in it.

Folders are opened one from the other, and no link is followed. Only plain files with plain names count, so a name is safe in a
terminal, in a shell and on the researcher's disk.
"""

import os
import re
import stat
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from veil.base import presence

RESULT_MAX_BYTES = 32 << 20
"""How large the files of one folder may be together."""

ENTRIES_MAX = 128
"""How many files and folders the node looks at in one folder, with all below it."""

NAME_MAX_CHARS = 128
"""How long a file's path may be. That also limits how deep it lies."""

_PART = r"[A-Za-z0-9_][A-Za-z0-9_.+=-]*"
_NAME = re.compile(rf"{_PART}(/{_PART})*")
_OPEN = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC


def is_plain_name(name: str) -> bool:
    """True for a relative path of letters, digits and ``_.+=-`` in which no part begins with one of the last four."""
    return len(name) <= NAME_MAX_CHARS and _NAME.fullmatch(name) is not None


class ResultFolder:
    """Reads one folder within the limits. ``left_out`` then says what it has skipped, in words that can quote the program."""

    def __init__(self) -> None:
        self.left_out: list[str] = []
        self._entries_left = ENTRIES_MAX
        self._bytes_left = RESULT_MAX_BYTES

    def files(self, folder: Path) -> Iterator[tuple[str, bytes]]:
        """Yields each file's path, which begins with the folder's name, and its content. Blocks. Raises OSError."""
        if presence.exists(folder):
            yield from self._below(str(folder), None, folder.name)

    def _below(self, name: str, parent: int | None, path: str) -> Iterator[tuple[str, bytes]]:
        handle = os.open(name, _OPEN | os.O_DIRECTORY, dir_fd=parent)
        try:
            with os.scandir(handle) as entries:
                names = sorted(entry.name for entry in islice(entries, self._entries_left + 1))
            if len(names) > self._entries_left:
                self.left_out.append(f"{path}: further entries, beyond ENTRIES_MAX={ENTRIES_MAX}")
                names.pop()
            self._entries_left -= len(names)
            for inner in names:
                yield from self._entry(inner, handle, f"{path}/{inner}")
        finally:
            os.close(handle)

    def _entry(self, name: str, parent: int, path: str) -> Iterator[tuple[str, bytes]]:
        status = os.stat(name, dir_fd=parent, follow_symlinks=False)
        if not is_plain_name(path):
            self.left_out.append(f"{path[:NAME_MAX_CHARS]!a}: its name is not plain, or too long")
        elif stat.S_ISDIR(status.st_mode):
            yield from self._below(name, parent, path)
        elif not stat.S_ISREG(status.st_mode):
            self.left_out.append(f"{path}: a link or a special file")
        elif status.st_size > self._bytes_left:
            self.left_out.append(f"{path}: beyond RESULT_MAX_BYTES={RESULT_MAX_BYTES}")
        else:
            self._bytes_left -= status.st_size
            with open(os.open(name, _OPEN, dir_fd=parent), "rb") as file:
                yield path, file.read(status.st_size)
