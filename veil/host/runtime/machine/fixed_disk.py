"""Keeps a file system in a file whose blocks are all allocated, so that its figures never move with those of the host's disk.

It changes its size while it is in use. XFS grows without CAP_SYS_RESOURCE, but cannot shrink. So a *ballast* file in it takes
the blocks that are too many, and the host gets those back as holes. No data moves, and each step can be repeated after a crash.
Source: loop(4), fallocate(2), the kernel's Documentation/filesystems/fiemap.rst.
"""

import ctypes
import errno
import fcntl
import os
import shutil
import struct
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.durable import sync_folder
from veil.base.processes import libc, subprocesses
from veil.host.runtime.machine.mounts import unmount
from veil.host.runtime.machine.programs import search_path

MIB = 1 << 20
LEAST_BYTES = 512 * MIB
JOURNAL_BYTES = 64 * MIB
"""The file is this much larger than the size that `df` shows."""

SPARED_BYTES = 1 << 30
"""What the file leaves free on the host's disk."""

_STEP_BYTES = 256 * MIB
"""How much is allocated at once: XFS on the host wants that much free, also for blocks that the file has."""

_OPTIONS = "loop,nosuid,nodev,logbsize=256k"

_KEEP_SIZE = 1
_PUNCH_HOLE = 2
_FIEMAP = 0xC020660B
_FIEMAP_SYNC = 1
_EXTENT_LAST = 1
_EXTENT_UNWRITTEN = 0x800
_MAP = struct.Struct("=QQIII4x")
_EXTENT = struct.Struct("=QQQ16xI12x")


class FixedDisk:
    """Manages the file system at ``point``, whose file lies beside it. Sizes are whole MiB. Methods block, and raise OSError."""

    def __init__(self, point: Path) -> None:
        self.point = point
        self.file = point.with_suffix(".img")
        self._ballast = point / "ballast"

    def is_mounted(self) -> bool:
        return presence.exists(self.file) and os.path.ismount(self.point)

    def has_failed(self) -> bool:
        """True if the file system is mounted, but has shut itself down after an I/O error. It then does not count as mounted."""
        try:
            self.point.stat()
        except OSError as error:
            return error.errno == errno.EIO
        return False

    def size_bytes(self) -> int:
        """Returns how much the mounted file system can hold."""
        return _length(self.file) - JOURNAL_BYTES - _length(self._ballast)

    def used_bytes(self) -> int:
        """Returns how much of its size is not free."""
        return max(0, self.size_bytes() - shutil.disk_usage(self.point).free)

    def occupied_bytes(self) -> int:
        """Returns what the file takes of the host's disk."""
        try:
            return self.file.stat().st_blocks * 512
        except FileNotFoundError:
            return 0

    def largest_bytes(self) -> int:
        """Returns the largest size for which the host's disk has room."""
        nearest = next(folder for folder in self.file.absolute().parents if presence.exists(folder))
        spare_bytes = max(0, shutil.disk_usage(nearest).free - SPARED_BYTES)
        return max(0, self.occupied_bytes() + spare_bytes - JOURNAL_BYTES) // MIB * MIB

    def has_ballast(self) -> bool:
        """True if `df` shows a larger size, of which the difference is in use."""
        return bool(_length(self._ballast))

    def make(self, size_bytes: int) -> None:
        """Makes and mounts an empty file system. The file gets its name once this machine has shown that it can use it."""
        draft = self.file.with_suffix(".new")
        self.unmount()
        draft.unlink(missing_ok=True)
        self._require_room(size_bytes)
        try:
            draft.touch(mode=0o600)
            with suppress(OSError):  # btrfs would put each write into new blocks
                _run("chattr", "+C", draft)
            os.truncate(draft, size_bytes + JOURNAL_BYTES)
            _run("mkfs.xfs", "-q", "-K", "-s", "size=4096", "-m", "reflink=0,rmapbt=0", "-l", f"size={JOURNAL_BYTES}", draft)
            _allocate(draft, size_bytes + JOURNAL_BYTES, holes=[])
            self._mount(draft)
            os.rename(draft, self.file)  # noqa: TID251 - another program has written the draft
            sync_folder(self.file.parent)
        finally:
            draft.unlink(missing_ok=True)

    def mount(self) -> None:
        """Mounts the file system, unless it is mounted. Its loop device goes with the last mount.

        One that has failed replays its journal. It stays failed while any other mount or open file of it is left.
        """
        if self.has_failed():
            self.unmount()
        self._mount(self.file)

    def resize(self, size_bytes: int) -> None:
        """Gives the mounted file system this size, and takes exactly that of the host's disk."""
        self._require_room(size_bytes)
        length = max(_length(self.file), size_bytes + JOURNAL_BYTES)
        ballast_bytes = length - JOURNAL_BYTES - size_bytes
        with self._ballast.open("ab") as ballast:
            had_bytes = ballast.tell()
            if ballast_bytes > had_bytes:
                try:
                    _fallocate(ballast.fileno(), 0, had_bytes, ballast_bytes)
                except OSError:
                    ballast.truncate(had_bytes)
                    raise
            os.fsync(ballast.fileno())
            _allocate(self.file, length, holes=sorted(_extents(ballast.fileno(), ballast_bytes)))
            ballast.truncate(ballast_bytes)
            os.fsync(ballast.fileno())
        if shutil.disk_usage(self.point).total < length - JOURNAL_BYTES:
            _run("losetup", "--set-capacity", f"/dev/{self._device().name}")
            _run("xfs_growfs", "-d", self.point)

    def remove(self) -> None:
        """Removes the file system with all that is in it."""
        self.unmount()
        self.file.unlink(missing_ok=True)

    def _require_room(self, size_bytes: int) -> None:
        if size_bytes > self.largest_bytes():
            raise OSError(errno.ENOSPC, "the machine's disk has no room for it")

    def _mount(self, file: Path) -> None:
        if not os.path.ismount(self.point):
            self.point.mkdir(mode=0o700, exist_ok=True)
            # mount(8) reuses a loop device that containers still hold: a second one would corrupt the file
            try:
                _run("mount", "-t", "xfs", "-o", f"{_OPTIONS},prjquota", file, self.point)
            except OSError:  # the kernel may lack quotas
                _run("mount", "-t", "xfs", "-o", _OPTIONS, file, self.point)
        self.point.chmod(0o700)
        with suppress(OSError):  # where the host has no direct I/O, data is cached twice
            _run("losetup", "--direct-io=on", f"/dev/{self._device().name}")
        with suppress(OSError):  # else fstrim gives free blocks to the host, until the next resize
            (self._device() / "queue/discard_max_bytes").write_text("0")

    def loop_devices(self) -> list[str]:
        """Returns the loop devices that hold the file."""
        if not presence.exists(self.file):
            return []
        return _run("losetup", "--noheadings", "--output=NAME", "--associated", self.file).split()

    def unmount(self) -> None:
        """Unmounts the file system, if it is mounted. Its data stays in the file."""
        if self.has_failed():
            unmount(self.point)
        elif os.path.ismount(self.point):
            queue = self._device() / "queue"
            libc.call("umount2", bytes(self.point), 0, about=self.point)
            with suppress(OSError):  # the setting would hold for the loop device's next user
                (queue / "discard_max_bytes").write_text((queue / "discard_max_hw_bytes").read_text())
        with suppress(FileNotFoundError):
            self.point.rmdir()  # which ends the copies of the mount in other namespaces

    def _device(self) -> Path:
        number = self.point.stat().st_dev
        return Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()


def _length(path: Path) -> int:
    return path.stat().st_size if presence.exists(path) else 0


def _extents(handle: int, length: int) -> Iterator[tuple[int, int]]:
    """Yields where the first ``length`` bytes of a file that was never written lie on its device, as (start, end)."""
    offset = 0
    while offset < length:
        answer = fcntl.ioctl(handle, _FIEMAP, _MAP.pack(offset, length - offset, _FIEMAP_SYNC, 0, 1) + bytes(_EXTENT.size))
        logical, start, count, flags = _EXTENT.unpack_from(answer, _MAP.size)
        if logical != offset or flags & ~_EXTENT_LAST != _EXTENT_UNWRITTEN:
            raise OSError(errno.EINVAL, "another program has changed its file named ballast: remove that file")
        yield start, start + min(count, length - offset)
        offset += count


def _allocate(path: Path, length: int, *, holes: list[tuple[int, int]]) -> None:
    """Allocates all of a file but its sorted ``holes``, and only then gives it the ``length``."""
    with path.open("r+b") as file:
        for start, end in holes:
            _fallocate(file.fileno(), _KEEP_SIZE | _PUNCH_HOLE, start, end)
        offset = 0
        try:
            for start, end in (*holes, (length, length)):
                for step in range(offset, start, _STEP_BYTES):
                    _fallocate(file.fileno(), _KEEP_SIZE, step, min(start, step + _STEP_BYTES))
                offset = end
        except OSError:
            file.truncate(_length(path))  # frees what lies beyond its end
            raise
        file.truncate(length)
        os.fsync(file.fileno())


def _fallocate(handle: int, mode: int, start: int, end: int) -> None:
    """Calls fallocate(2).

    Unlike posix_fallocate, it never falls back to writing, which would race with the mounted file system.
    """
    libc.call("fallocate", handle, mode, ctypes.c_int64(start), ctypes.c_int64(end - start))


def _run(program: str, *arguments: str | Path) -> str:
    if (path := shutil.which(program, path=search_path())) is None:
        raise OSError(errno.ENOENT, f"{program} is not installed")
    result = subprocesses.run([path, *map(str, arguments)], capture_output=True, text=True, errors="replace", check=False)
    if result.returncode:
        raise OSError(errno.EIO, result.stderr.strip().partition("\n")[0] or f"{program} ended with {result.returncode}")
    return str(result.stdout)
