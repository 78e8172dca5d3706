"""Limits a directory on XFS by a project quota: `df` shows the limit there, and a write beyond it fails with ENOSPC.

All that is made in the directory inherits its project. Only an empty directory gets one, because an existing link or socket
cannot, and could then not be renamed. A process in a user namespace cannot change a file's project. Where the file system has no
such quotas, nothing is done. Functions block for a moment, and raise OSError.

Source: quotactl(2), ioctl_xfs_fsgetxattr(2).
"""

import ctypes
import errno
import fcntl
import os
import secrets
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from veil.base.processes import libc
from veil.host.runtime.machine.disk_use import FILE_LEAST_BYTES

_GET_ATTRIBUTES = 0x801C581F
_SET_ATTRIBUTES = 0x401C5820
_INHERITS = 0x200
_ATTRIBUTES = struct.Struct("=I8sI12s")
"""``struct fsxattr``, with the flags and the project."""

_QUOTACTL_FD = 443
_GET_QUOTA = 0x580302
_SET_QUOTA = 0x580402
_VERSION = 1
_OF_PROJECT = 2
_HARD_LIMITS = 0b1010
_SECTOR_BYTES = 512
_QUOTA = struct.Struct("=bbHIQ8xQ80x")
"""``struct fs_disk_quota``: its version and kind, the fields that count, the project, and the most sectors and inodes."""


def begin_project(directory: Path) -> None:
    """Gives an empty directory a new project, without a limit. Its number is random, so that no tenant can name another's."""
    project = 1 + secrets.randbelow((1 << 31) - 1)
    with _opened(directory) as handle:
        if _limit_bytes(handle, project) == 0:
            _set_project(handle, project)


def join_project(directory: Path, other: Path) -> None:
    """Gives an empty directory the project of ``other``, so that its files can be moved there."""
    with _opened(directory) as handle, _opened(other) as other_handle:
        if (project := _project(other_handle)) != _project(handle):
            _set_project(handle, project)


def raise_limit(directory: Path, size_bytes: int) -> None:
    """Lets a project hold this much, and a file for each FILE_LEAST_BYTES. A higher limit stays, and 0 is none."""
    blocks = max(1, size_bytes // FILE_LEAST_BYTES)
    with _opened(directory) as handle:
        project = _project(handle)
        before_bytes = _limit_bytes(handle, project) if project and size_bytes else None
        if before_bytes is not None and before_bytes < blocks * FILE_LEAST_BYTES:
            sectors = blocks * FILE_LEAST_BYTES // _SECTOR_BYTES
            quota = _QUOTA.pack(_VERSION, _OF_PROJECT, _HARD_LIMITS, project, sectors, blocks)
            libc.call("syscall", _QUOTACTL_FD, handle, _SET_QUOTA, project, quota, about=directory)


def has_limit(directory: Path) -> bool:
    with _opened(directory) as handle:
        project = _project(handle)
        return bool(project and _limit_bytes(handle, project))


def _limit_bytes(handle: int, project: int) -> int | None:
    """Returns a project's limit, which is 0 at first; None if the file system has no such quotas."""
    quota = ctypes.create_string_buffer(_QUOTA.size)
    try:
        libc.call("syscall", _QUOTACTL_FD, handle, _GET_QUOTA, project, quota)
    except FileNotFoundError:
        return 0
    except OSError as error:
        if error.errno in (errno.ENOSYS, errno.ESRCH):
            return None
        raise
    return int(_QUOTA.unpack(quota.raw)[4]) * _SECTOR_BYTES


def _project(handle: int) -> int:
    try:
        return int(_ATTRIBUTES.unpack(fcntl.ioctl(handle, _GET_ATTRIBUTES, bytes(_ATTRIBUTES.size)))[2])
    except OSError:  # the file system has no such attributes
        return 0


def _set_project(handle: int, project: int) -> None:
    flags, before, _, after = _ATTRIBUTES.unpack(fcntl.ioctl(handle, _GET_ATTRIBUTES, bytes(_ATTRIBUTES.size)))
    fcntl.ioctl(handle, _SET_ATTRIBUTES, _ATTRIBUTES.pack(flags | _INHERITS, before, project, after))


@contextmanager
def _opened(directory: Path) -> Iterator[int]:
    handle = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield handle
    finally:
        os.close(handle)
