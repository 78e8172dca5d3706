"""Counts and removes directory trees that a container fills. The container may build them to break the process that counts.

Directories are opened one from the other by name, without following links: no path gets too long, and nothing outside is counted
by exchanging a directory for a link. A tree that cannot be counted within the limits takes UNCOUNTABLE, which is more than any
limit allows.
"""

import logging
import os
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path

from veil.base import presence
from veil.base.processes import subprocesses
from veil.host.runtime.machine.mounts import mounts_below

log = logging.getLogger(__name__)

ENTRIES_MAX = 1 << 20
"""How many files and directories are counted at most: some seconds' work."""

OPEN_MAX = 256
"""How many directories may be open at a time: one for each level at which a further subdirectory waits."""

UNCOUNTABLE = 1 << 62

FILE_LEAST_BYTES = 4096
"""Files count as at least this size on average, because a disk also runs out of inodes: it has one for each 4 to 16 KiB."""

_BLOCK_BYTES = 512
"""st_blocks counts in this unit, whatever the file system's own blocks are."""
_DIRECTORY = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC


def with_inodes(size_bytes: int, inodes: int) -> int:
    """Returns what so many files of that size together count as. Files with something in them take more than the least anyway."""
    return max(size_bytes, inodes * FILE_LEAST_BYTES)


def tree_bytes(root: Path, *, inodes_count: bool = False, holes_count: bool = False) -> int:
    """Returns the bytes of all that can be read below ``root``, with hard links counted once; 0 if it is missing. Blocks.

    With ``inodes_count``, :func:`with_inodes` applies. With ``holes_count``, a sparse file counts at its full length.
    """
    total = 0
    entries = 0
    inodes = 0
    linked = set[tuple[int, int]]()
    for status in _walk(root):
        entries += 1
        if status is None or entries > ENTRIES_MAX:
            return UNCOUNTABLE
        if status.st_nlink > 1:
            linked_as = (status.st_dev, status.st_ino)
            if linked_as in linked:
                continue
            linked.add(linked_as)
        if holes_count and stat.S_ISREG(status.st_mode):
            total += -(-status.st_size // FILE_LEAST_BYTES) * FILE_LEAST_BYTES
        else:
            total += status.st_blocks * _BLOCK_BYTES
        inodes += 1
    return with_inodes(total, inodes) if inodes_count else total


def remove_tree(root: Path) -> None:
    """Removes a tree, however deep. Blocks.

    ``shutil.rmtree`` keeps the whole path of each level, so a guest's 10,000 nested folders would cost the node gigabytes.
    """
    if not presence.exists(root):
        return
    try:
        limits = ["--one-file-system"] if mounts_below(root.resolve()) else []  # for rm, a subvolume of btrfs is another one
        subprocesses.run(["rm", "-rf", *limits, "--", str(root)], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError) as error:
        log.warning("a folder is not wholly removed: %s", error)


def _walk(root: Path) -> Iterator[os.stat_result | None]:
    """Yields the status of everything below ``root``, in no order, and None when too many directories would have to be open."""
    stack: list[tuple[int, list[str]]] = []
    try:
        handle = _open(str(root), None)
        while handle is not None or stack:
            if handle is not None:
                below: list[str] = []
                stack.append((handle, below))
                for name, status, is_directory in _entries(handle):
                    yield status
                    if is_directory:
                        below.append(name)
            parent, waiting = stack[-1]
            if not waiting:
                os.close(stack.pop()[0])
                handle = None
                continue
            handle = _open(waiting.pop(), parent)
            if not waiting:
                os.close(stack.pop()[0])
            if len(stack) >= OPEN_MAX:
                if handle is not None:
                    os.close(handle)
                yield None
                return
    finally:
        for handle, _ in stack:
            os.close(handle)


def _open(name: str, parent: int | None) -> int | None:
    try:
        return os.open(name, _DIRECTORY, dir_fd=parent)
    except OSError:
        return None


def _entries(handle: int) -> Iterator[tuple[str, os.stat_result, bool]]:
    with os.scandir(handle) as listed:
        for entry in listed:
            try:
                status = entry.stat(follow_symlinks=False)
            except OSError:
                continue
            yield entry.name, status, entry.is_dir(follow_symlinks=False)
