"""Makes mounts through which files have other owners: the system calls behind containers whose root has no rights outside.

An idmapped mount shows each file as owned by the id that its owner has outside a container's user namespace. Writes are mapped
back. Nothing is copied or changed on the disk. Source: open_tree(2), mount_setattr(2), move_mount(2).
"""

import ctypes
import errno
import os
from pathlib import Path

from veil.base.processes import libc
from veil.host.runtime.machine.userns import any_namespace

_OPEN_TREE = 428
_MOVE_MOUNT = 429
_MOUNT_SETATTR = 442
"""These system calls have the same numbers on every architecture."""
_AT_FDCWD = -100
_AT_EMPTY_PATH = 0x1000
_AT_RECURSIVE = 0x8000
_OPEN_TREE_CLONE = 1
_MOVE_MOUNT_F_EMPTY_PATH = 4
_RDONLY = 0x1
_NOSUID = 0x2
_NODEV = 0x4
_NOEXEC = 0x8
_IDMAP = 0x100000
_MS_PRIVATE = 1 << 18


class _Attributes(ctypes.Structure):
    """``struct mount_attr``."""

    _fields_ = [(name, ctypes.c_uint64) for name in ("set", "clear", "propagation", "namespace")]


def can_map(source: Path) -> bool:
    """True if the file systems at and below ``source`` can be mounted with mapped ids: those over a network mostly cannot.

    Raises OSError.
    """
    try:
        os.close(_clone_mapped(source))
    except FileNotFoundError:
        return True  # mounting it reports the missing path
    except OSError as error:
        if error.errno in (errno.EINVAL, errno.EPERM):
            return False
        raise
    return True


def mount_mapped(source: Path, point: Path) -> None:
    """Mounts ``source``, with all that is mounted below it, at ``point`` with mapped ids. Raises OSError."""
    _move(_clone_mapped(source), point)


def mount_as_it_is(source: Path, point: Path) -> None:
    """Mounts ``source`` at ``point`` with its own ids, without what is mounted below it. Raises OSError."""
    _move(_clone(source, 0), point)


def mount_unlocked(source: Path, point: Path) -> None:
    """Mounts ``source``, with all below it, at ``point`` with its own ids and without nosuid, nodev and noexec. Raises OSError.

    Inside a user namespace these cannot be taken off, so runc would fail to set options that lack one.
    """
    tree = _clone(source, _AT_RECURSIVE)
    try:
        _change(source, tree, _Attributes(propagation=_MS_PRIVATE), _AT_RECURSIVE)
        _change(source, tree, _Attributes(clear=_NOSUID | _NODEV | _NOEXEC), 0)
    except BaseException:
        os.close(tree)
        raise
    _move(tree, point)


def mount_read_only(source: Path, point: Path) -> None:
    """Mounts ``source``, with all that is mounted below it now, at ``point``; none of it can be written. Raises OSError.

    The copy is private: unmounting a part of it leaves the original mounted.
    """
    tree = _clone(source, _AT_RECURSIVE)
    try:
        _change(source, tree, _Attributes(set=_RDONLY | _NOSUID | _NODEV, propagation=_MS_PRIVATE), _AT_RECURSIVE)
    except BaseException:
        os.close(tree)
        raise
    _move(tree, point)


def open_alone(source: Path) -> int:
    """Returns a descriptor, to be closed, from which no path leads above ``source`` or into another mount. Raises OSError."""
    return _clone(source, 0)


def _clone_mapped(source: Path) -> int:
    tree = _clone(source, _AT_RECURSIVE)
    try:
        _change(source, tree, _Attributes(set=_IDMAP, namespace=any_namespace()), _AT_RECURSIVE)
        # inside a user namespace flags can only be added, and containers may run what is in their volumes
        _change(source, tree, _Attributes(set=_NOSUID | _NODEV, clear=_NOEXEC), 0)
    except BaseException:
        os.close(tree)
        raise
    return tree


def _clone(source: Path, flags: int) -> int:
    return _call(_OPEN_TREE, source, _AT_FDCWD, bytes(source), _OPEN_TREE_CLONE | os.O_CLOEXEC | flags)


def _change(source: Path, tree: int, attributes: _Attributes, flags: int) -> None:
    _call(_MOUNT_SETATTR, source, tree, b"", _AT_EMPTY_PATH | flags, ctypes.byref(attributes), ctypes.sizeof(attributes))


def _move(tree: int, point: Path) -> None:
    try:
        _call(_MOVE_MOUNT, point, tree, b"", _AT_FDCWD, bytes(point), _MOVE_MOUNT_F_EMPTY_PATH)
    finally:
        os.close(tree)


def _call(number: int, what: Path, *arguments: object) -> int:
    return libc.call("syscall", number, *arguments, about=what)
