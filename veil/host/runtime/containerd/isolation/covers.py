"""Mounts files over those of a container that runc has made, before anything of its image runs.

runc cannot do it: it refuses nearly all mounts below /proc, and its own masks show the machine's memory to statfs(2).
The container's tree is a tenant's, so no link in it is followed. Source: open_tree(2), move_mount(2), setns(2).
"""

import ctypes
import gc
import os
import threading
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

from veil.base.processes import libc
from veil.errors import ContainerFailed

_OPEN_TREE = 428
_MOVE_MOUNT = 429
_AT_FDCWD = -100
_AT_SYMLINK_NOFOLLOW = 0x100
_AT_RECURSIVE = 0x8000
_OPEN_TREE_CLONE = 1
_MOVE_MOUNT_F_EMPTY_PATH = 4
_CLONE_FS = 0x200
_CLONE_NEWNS = 0x20000
_MNT_DETACH = 2
_UMOUNT_NOFOLLOW = 8

_libc = ctypes.PyDLL(None, use_errno=True)
"""These calls keep the GIL. Each of some 200 takes microseconds, and a busy node would take 5 ms to return the GIL."""

_entering = threading.Lock()


def cover(pid: int, covers: Mapping[str, str], kept: Sequence[str]) -> None:
    """Mounts the machine's path ``covers[place]`` at each place that the container of ``pid`` has, in order. Blocks.

    A cover of /sys replaces what is there, except for the places in ``kept``. Raises ContainerFailed.
    """
    try:
        if f"{os.readlink(f'/proc/{pid}/cwd')}/".startswith(
            tuple(f"{place}/" for place in covers)
        ):  # its cwd would stay uncovered
            raise ContainerFailed("its working directory is one of the kernel's", hint="set workingDir outside /proc and /sys")
        with ThreadPoolExecutor(1) as thread:  # the thread stays in the container's namespace, so it has to end
            thread.submit(_cover, pid, covers, kept).result()
    except OSError as error:
        raise ContainerFailed(
            f"{error.filename or 'the machine'} cannot be hidden from it: {error.strerror}",
            hint="remove volumes below /proc and /sys from the template, or run `veil doctor` on the node",
        ) from error


def _cover(pid: int, covers: Mapping[str, str], kept: Sequence[str]) -> None:
    with ExitStack() as stack:
        tree = _Tree(pid, stack)
        copies = {place: tree.copy(_AT_FDCWD, os.fsencode(source)) for place, source in covers.items()}
        tree.enter()
        if "/sys" in covers:
            for place in kept:
                with suppress(FileNotFoundError):
                    copies[place] = tree.copy(*tree.find(place), _AT_RECURSIVE)
            tree.unmount("/sys")
        for place, copy in copies.items():
            with suppress(FileNotFoundError):
                _check(_libc.syscall(_MOVE_MOUNT, copy, b"", *tree.find(place), _MOVE_MOUNT_F_EMPTY_PATH), place)


class _Tree:
    """Reaches the files of the container of ``pid``. ``stack`` closes what it opens."""

    def __init__(self, pid: int, stack: ExitStack) -> None:
        self._stack = stack
        self._namespace = self._open(_AT_FDCWD, b"/proc/%d/ns/mnt" % pid, os.O_RDONLY)
        self._directories = {"": self._open(_AT_FDCWD, b"/proc/%d/root" % pid, os.O_PATH)}

    def enter(self) -> None:
        """Moves this thread into the container's mount namespace, with the machine's root.

        For a moment its root is the tenant's. No finalizer may run then, because it could import from there.
        """
        root = self._open(_AT_FDCWD, b"/", os.O_PATH)
        _check(_libc.unshare(_CLONE_FS))
        with _entering, ExitStack() as afterwards:
            if gc.isenabled():
                gc.disable()
                afterwards.callback(gc.enable)
            _check(_libc.chroot(b"/"))  # without this permission there would be no way back
            _check(_libc.setns(self._namespace, _CLONE_NEWNS))
            _check(_libc.fchdir(root))
            _check(_libc.chroot(b"."))

    def find(self, place: str) -> tuple[int, bytes]:
        """Returns the open directory of an absolute path, and the name in it."""
        parent, _, name = place.rpartition("/")
        if parent not in self._directories:
            self._directories[parent] = self._open(*self.find(parent), os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW)
        return self._directories[parent], os.fsencode(name)

    def copy(self, directory: int, name: bytes, flags: int = 0) -> int:
        """Returns a mount of a file that is attached nowhere."""
        flags |= _OPEN_TREE_CLONE | os.O_CLOEXEC | _AT_SYMLINK_NOFOLLOW
        return self._own(_libc.syscall(_OPEN_TREE, directory, name, flags), name)

    def unmount(self, place: str) -> None:
        """Unmounts ``place``. This call releases the GIL, because it waits for the other processors."""
        libc.call("umount2", b"/proc/self/fd/%d/%s" % self.find(place), _MNT_DETACH | _UMOUNT_NOFOLLOW)
        self._directories = {"": self._directories[""]}

    def _open(self, directory: int, name: bytes, flags: int) -> int:
        return self._own(_libc.openat(directory, name, flags | os.O_CLOEXEC), name)

    def _own(self, file: int, name: bytes) -> int:
        self._stack.callback(_libc.close, _check(file, name))
        return file


def _check(result: int, about: str | bytes = "") -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number), os.fsdecode(about))
    return result
