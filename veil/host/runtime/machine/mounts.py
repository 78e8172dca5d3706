"""Lists, makes and removes mounts of this machine. Source: mount(2), umount2(2), proc(5)."""

import logging
import os
import re
from contextlib import suppress
from pathlib import Path

from veil.base.processes import libc

log = logging.getLogger(__name__)

_MOUNTINFO = Path("/proc/self/mountinfo")

_MNT_DETACH = 2
_MS_RDONLY = 1
_MS_NOSUID = 2
_MS_NODEV = 4
_MS_NOEXEC = 8
_MS_REMOUNT = 32
_MS_BIND = 4096
_MS_PRIVATE = 1 << 18


def mounts() -> list[tuple[Path, str]]:
    """Returns (mount point, file system type) in the order they were mounted (proc(5), mountinfo)."""
    return [(Path(point), kind) for point, kind in _listed()]


def _listed() -> list[tuple[str, str]]:
    """Reads bytes: a tenant names some mounted folders, and the kernel escapes only space, tab, line feed and backslash."""
    entries = []
    for line in filter(None, _MOUNTINFO.read_bytes().split(b"\n")):
        head, _, tail = line.partition(b" - ")
        point = re.sub(rb"\\([0-7]{3})", lambda octal: bytes([int(octal[1], 8)]), head.split(b" ")[4])
        entries.append((os.fsdecode(point), os.fsdecode(tail.split(b" ")[0])))
    return entries


def is_mounted_anywhere(name: str) -> bool:
    """True if any process of the machine has mounted a directory of this unique name, or a part of it."""
    seen = set()
    for pid in filter(str.isdecimal, os.listdir("/proc")):
        with suppress(OSError):  # it has ended
            for thread in os.listdir(f"/proc/{pid}/task")[:2]:  # the first can end before the others
                with suppress(OSError):
                    seen.add(Path(f"/proc/{pid}/task/{thread}/mountinfo").read_bytes())
                    break
    return any(f"/{name}{end}".encode() in listed for listed in seen for end in "/ ")


def mounts_below(directory: Path) -> list[Path]:
    """Returns the mount points at and below a directory, in the order they were mounted."""
    below = os.path.join(directory, "")  # paths would cost more than the unmounting: every container has mounts
    return [Path(point) for point, _ in _listed() if f"{point}/".startswith(below)]


def unmount_below(directory: Path) -> None:
    """Unmounts all below a directory, the last mounted first; detached, so that nothing can hold one."""
    for point in reversed(mounts_below(directory)):
        unmount(point)


def unmount(point: Path) -> None:
    """Detaches a mount. What cannot be unmounted is logged."""
    try:
        libc.call("umount2", bytes(point), _MNT_DETACH)
    except OSError as error:
        log.warning("mount %s stays: %s", point, error.strerror)


def mount_tmpfs(point: Path, size_bytes: int, mode: int = 0o700) -> None:
    """Mounts a file system in memory, by default for its owner alone. Raises OSError."""
    inodes = max(1 << 14, size_bytes >> 10)  # the kernel's default would show the size of the machine's memory
    mount(point, "tmpfs", f"size={size_bytes},nr_inodes={inodes},mode={mode:04o}", _MS_NOSUID | _MS_NODEV)


def bind(source: Path, point: Path) -> None:
    """Mounts ``source`` at ``point`` as well, which exists. Raises OSError."""
    libc.call("mount", bytes(source), bytes(point), None, _MS_BIND, None, about=point)


def bind_read_only(source: Path, point: Path) -> None:
    """Mounts ``source`` at ``point`` for reading its plain files alone. Raises OSError."""
    bind(source, point)
    mount(point, "none", "", _MS_REMOUNT | _MS_BIND | _MS_RDONLY | _MS_NOSUID | _MS_NODEV | _MS_NOEXEC)


def make_private(point: Path) -> None:
    """Keeps what is mounted below ``point`` or below a copy of it from appearing in the others. Raises OSError."""
    mount(point, "none", "", _MS_PRIVATE)


def mount(point: Path, kind: str, options: str, flags: int = 0) -> None:
    """Calls mount(2) with the type as the source. Raises OSError."""
    libc.call("mount", kind.encode(), bytes(point), kind.encode(), flags, options.encode(), about=point)
