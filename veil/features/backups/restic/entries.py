"""Inspects paths that restic names inside a tenant's directory, without following any link on the way."""

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from veil.base.output.printable import printable
from veil.features.backups.restic.invocation import DATA

NAMED_MAX = 10
"""How many files a message names."""
NAME_MAX = 120
"""How many characters of each name a message shows."""

_DIRECTORY = os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


def parts_of(path: str) -> list[str] | None:
    """Returns the names on the way from the claim's directory to a path of restic's; None if it is not in there."""
    if path != DATA and not path.startswith(f"{DATA}/"):
        return None
    parts = path.split("/")[2:]
    return None if {"", ".", ".."} & set(parts) or "\0" in path else parts


@contextlib.contextmanager
def parent_of(root: Path, parts: Sequence[str]) -> Iterator[tuple[int, str]]:
    """Yields a descriptor of the directory that holds an entry, and its name there. Raises OSError."""
    handle = os.open(root, _DIRECTORY)
    try:
        for name in parts[:-1]:
            above = handle
            handle = os.open(name, _DIRECTORY, dir_fd=handle)
            os.close(above)
        yield handle, parts[-1] if parts else "."
    finally:
        os.close(handle)


def is_gone(root: Path, path: str) -> bool:
    """True if ``path`` is certainly not in ``root``. A name that is no UTF-8 cannot be looked for: restic prints it altered."""
    if (parts := parts_of(path)) is None or "\ufffd" in path:
        return False
    try:
        with parent_of(root, parts) as (parent, name):
            os.lstat(name, dir_fd=parent)
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def altered_links(root: Path) -> list[str]:
    """Returns the links below ``root``, where nothing else may write, whose target was not UTF-8 when restic 0.14 copied it.

    That restic stores U+FFFD for each such byte, and its list of a backup has no targets. Blocks.
    """
    links = []
    waiting = [str(root)]
    while waiting:
        with contextlib.suppress(OSError), os.scandir(waiting.pop()) as entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    waiting.append(entry.path)
                elif entry.is_symlink() and "\ufffd".encode() in os.readlink(os.fsencode(entry.path)):
                    links.append(DATA + entry.path.removeprefix(str(root)))
    return sorted(links)


def display_path(path: str) -> str:
    """Returns a path that restic reports, relative to the claim's root, printable and shortened."""
    return printable("." if path == DATA else path.removeprefix(f"{DATA}/"))[:NAME_MAX]


def summarize_paths(paths: Sequence[str]) -> str:
    """Returns the first paths, and how many more there are."""
    more = f" and {len(paths) - NAMED_MAX} more" if len(paths) > NAMED_MAX else ""
    return ", ".join(map(display_path, paths[:NAMED_MAX])) + more
