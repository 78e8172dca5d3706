"""Gives a Pod's claims to its ``fsGroup`` before its first container starts, as a kubelet does.

The node does this as root, while another Pod may change the files. So it works in a mount of the claim alone, which has no way
up and no other mount in it. It opens one name at a time without following a link, and changes only what it has opened. A volume's
files have the same IDs on the disk as in a container, because the mount maps them.

Source: Kubernetes' pkg/volume/volume_linux.go; getdents64(2).
"""

import asyncio
import ctypes
import errno
import os
import stat
import struct
from collections.abc import Generator, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from itertools import chain, islice
from pathlib import Path

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.processes import libc
from veil.base.types import ReplicaKey
from veil.host.runtime.containerd.isolation.idmap import open_alone

STEP_ENTRIES = 5000
"""How many files one step looks at. Between two steps other namespaces have their turn, and the Pod can be deleted."""

STEPS_AT_ONCE = 2
STEP_MAX_S = 600.0

NESTED_MAX = 4096
"""No path is that deep. Another Pod could otherwise lead the walk down for ever."""

WALKS_MAX = 8
"""A walk begins again when a folder is moved away while it is in there."""

FILE_BITS = 0o660
FOLDER_BITS = FILE_BITS | 0o110 | stat.S_ISGID

_AT_EMPTY_PATH = 0x1000
_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC
_ENTRY = struct.Struct("=8xqHx")
"""The head of a ``linux_dirent64``: the position of the next entry, and this one's length. Its name follows."""


@dataclass(frozen=True, slots=True)
class GroupedClaim:
    """Says to which group a claim's files go. With ``trusts_root`` (OnRootMismatch) they stay if its top folder is right."""

    directory: Path
    group: int
    trusts_root: bool = False


class GroupChanges:
    """Remembers how far the change of each Instance's claims has come."""

    def __init__(self) -> None:
        self._walks: dict[str, Iterator[bool] | None] = {}
        """None stands for a walk that has ended."""
        self._slots = NamespaceSlots(STEPS_AT_ONCE, "the change of a claim's group")

    async def step(self, key: ReplicaKey, claims: Iterable[GroupedClaim]) -> bool:
        """Changes some more files, and returns True once all are done. After an error it begins again. Raises OSError."""
        walk = self._walks.pop(key.text, chain.from_iterable(map(give_to_group, claims)))
        if walk is not None:
            async with self._slots.hold(key.namespace_id, at_most_s=STEP_MAX_S):
                if await asyncio.to_thread(sum, islice(walk, STEP_ENTRIES)) < STEP_ENTRIES:
                    walk = None
        self._walks[key.text] = walk
        return walk is None

    def is_under_way(self, instance: str) -> bool:
        return self._walks.get(instance) is not None

    def forget(self, instance: str) -> None:
        self._walks.pop(instance, None)


def give_to_group(claim: GroupedClaim) -> Iterator[bool]:
    """Changes a claim's files, and yields True after each. The top folder is last, so it is right only if all others are.

    Without root it does nothing: all programs then run as the files' owner. Blocks. Raises OSError.
    """
    if os.geteuid() or (claim.trusts_root and _is_given(claim.directory.stat(), claim.group)):
        return
    root = open_alone(claim.directory)
    try:
        for _ in range(WALKS_MAX):
            if (yield from _walk(root, claim.group)):
                return
            yield True
        raise OSError(errno.EBUSY, "another Pod keeps moving a claim's folders")
    finally:
        os.close(root)


def _walk(root: int, group: int) -> Generator[bool, None, bool]:
    """Changes a tree with one open folder. Returns False if it has lost its way back."""
    above: list[tuple[int, int]] = []  # the inode of each folder above, and where its listing goes on
    folder = os.open(".", _FOLDER, dir_fd=root)
    try:
        while True:
            for name, position in _entries(folder):
                yield True
                if (inner := _give_or_enter(folder, name, group)) is not None:
                    above.append((os.fstat(folder).st_ino, position))
                    os.close(folder)
                    folder = inner
                    if len(above) > NESTED_MAX:
                        raise OSError(errno.ELOOP, f"a claim has more than NESTED_MAX={NESTED_MAX} folders inside each other")
                    break
            else:
                _give(folder, group)
                if not above:
                    return True
                inode, position = above.pop()
                outer = os.open("..", _FOLDER, dir_fd=folder)
                os.close(folder)
                folder = outer
                status = os.fstat(folder)
                if status.st_ino != inode:
                    return False
                if status.st_nlink:  # a removed folder has no positions
                    os.lseek(folder, position, os.SEEK_SET)
                yield True
    finally:
        os.close(folder)


def _entries(folder: int) -> Iterator[tuple[bytes, int]]:
    """Yields the names from the folder's position on, each with the position after it, which ``os.scandir`` does not tell."""
    buffer = ctypes.create_string_buffer(4096)
    with suppress(FileNotFoundError):  # the folder was removed
        while size := libc.call("getdents64", folder, buffer, ctypes.c_size_t(len(buffer))):
            listed = buffer.raw[:size]
            while listed:
                position, length = _ENTRY.unpack_from(listed)
                name = listed[_ENTRY.size : length].partition(b"\0")[0]
                listed = listed[length:]
                if name not in (b".", b".."):
                    yield name, position


def _give_or_enter(folder: int, name: bytes, group: int) -> int | None:
    """Returns a descriptor of the entry if it is a folder, and else changes it."""
    with suppress(FileNotFoundError):
        entry = os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=folder)
        try:
            if stat.S_ISDIR(os.fstat(entry).st_mode):
                return os.open(".", _FOLDER, dir_fd=entry)
            _give(entry, group)
        finally:
            os.close(entry)
    return None


def _give(entry: int, group: int) -> None:
    status = os.fstat(entry)
    if not _is_given(status, group):
        libc.call("fchownat", entry, b"", -1, group, _AT_EMPTY_PATH)
        if bits := _bits_for(status):
            os.chmod(f"/proc/self/fd/{entry}", stat.S_IMODE(status.st_mode) | bits)


def _is_given(status: os.stat_result, group: int) -> bool:
    return status.st_gid == group and not _bits_for(status) & ~status.st_mode


def _bits_for(status: os.stat_result) -> int:
    """Returns the bits that an entry gets. A link gets none, because chmod would follow it."""
    if stat.S_ISLNK(status.st_mode):
        return 0
    return FOLDER_BITS if stat.S_ISDIR(status.st_mode) else FILE_BITS
