"""Keeps the file system on which guests write, at the size of the node's share.

It has a folder for each Instance, and the folders of claims (:mod:`veil.host.agent.volumes.guest_claims`). Links lead there from
the usual places, so plans and containers name the same paths with and without a share, and nothing can be written while it is not
mounted. Logs stay on the host's disk: no container can ask about it through them, and a full share must not silence a program.
"""

import errno
import logging
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from threading import RLock

from veil.base import presence
from veil.base.types import NOTHING, Figures, ObjectId
from veil.errors import Conflict, NotFound
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.fixed_disk import JOURNAL_BYTES, LEAST_BYTES, MIB, FixedDisk

log = logging.getLogger(__name__)

POINT = "share"
"""The file system is mounted here in the node's directory."""

_FOLDERS = "instances", "claims", "arriving"
INSTANCES, CLAIMS, ARRIVING = _FOLDERS

PERIOD_S = 2.0
RETRY_SYNCS = 15
"""After a failure, this many periods pass before the same size is tried again."""

MARGIN_BYTES = 64 * MIB
"""What stays free while guests hold more than a smaller share, so that their programs can end in good order."""

FAILED = "an I/O error has shut it down, and programs still have it open"


def size_for(disk_bytes: int) -> int:
    """Returns the size of the file system for a share's disk."""
    return max(LEAST_BYTES, -(-disk_bytes // MIB) * MIB)


def largest_bytes(directory: Path) -> int:
    """Returns the most disk that the node in ``directory`` can lend now."""
    return FixedDisk(directory / POINT).largest_bytes()


def check_size(directory: Path, disk_bytes: int | None) -> str:
    """Returns what the lender has to know before the share gets this disk, if anything. Raises Conflict if it cannot."""
    disk = FixedDisk(directory / POINT)
    if disk_bytes is None:
        return "the guests' disk is freed once the guests that run on it have ended" if _holds_anything(disk) else ""
    if disk_bytes and size_for(disk_bytes) > (most_bytes := disk.largest_bytes()):
        raise Conflict(
            f"a share's disk is set aside at once, and the disk of {directory} has no room for {size_for(disk_bytes) // MIB}Mi",
            hint=f"lend at most {most_bytes // MIB}Mi, or free some of it" if most_bytes >= LEAST_BYTES else "free some of it",
        )
    if _holds_anything(disk) and disk.used_bytes() > size_for(disk_bytes):
        return (
            f"guests hold {disk.used_bytes() // MIB}Mi of disk: what is above the share comes back as their Pods end, "
            "and seven days after they delete their claims"
        )
    return ""


def _holds_anything(disk: FixedDisk) -> bool:
    folders = [disk.point / name for name in _FOLDERS]
    return any(presence.is_dir(folder) and os.listdir(folder) for folder in folders)


def is_lent(home: Path) -> bool:
    """True if a folder of claims is a link to the guests' file system, mounted or not."""
    return presence.is_symlink(home) and home.readlink().parts[-3:] == (POINT, CLAIMS, home.name)


def link(path: Path, target: Path) -> None:
    """Makes ``path`` a link to ``target`` in one step, also in the place of a file. Raises OSError."""
    if presence.is_symlink(path) and path.readlink() == target:
        return
    draft = path.with_name(f".{path.name}.link")
    draft.unlink(missing_ok=True)
    draft.symlink_to(target)
    os.replace(draft, path)  # noqa: TID251 - a link


class GuestDisk:
    """Makes the guests' file system follow ``share``. ``obstacle`` says why this node's runtime cannot use one. Methods block."""

    def __init__(
        self,
        directory: Path,
        share: Callable[[], Figures | None] = lambda: None,
        *,
        obstacle: str = "",
        owns: Callable[[ObjectId], bool] = lambda object_id: True,
        notice_s: Callable[[], float] = lambda: 0.0,
    ) -> None:
        self.owns = owns
        self.notice_s = notice_s
        self.share = share
        self.disk = FixedDisk(directory.resolve() / POINT)
        self._is_usable = not obstacle
        self.obstacle = obstacle
        """Why guests write on the host's disk although there is a share."""
        self.problem = ""
        """Why the file system is not mounted, or lacks its size."""
        self.has_failed = False
        """True from an I/O error until the file system is mounted again. Guests have to let go of it for that."""
        self.used_bytes = 0
        """What was in use at the last :meth:`sync`."""
        self.unspent_bytes: int | None = None
        """What running guests were promised and have not written yet. The file system does not shrink before that is known."""
        self._settled: tuple[int, int] | None = None
        """The file system's size, and what it occupied, after the last resize."""
        self._failed_for: Figures | None = None
        self._pause = 0
        self._lock = RLock()

    def lent_bytes(self) -> int | None:
        """Returns what guests may hold together; None without a share."""
        share = self.share()
        return None if share is None else size_for(share.disk_bytes)

    @property
    def is_wanted(self) -> bool:
        """True if new guests belong on the guests' file system."""
        return self.share() is not None and not self.obstacle

    @property
    def needs_care(self) -> bool:
        """True if :meth:`sync` may have anything to do."""
        return (self._is_usable and self.share() is not None) or bool(self.problem) or presence.exists(self.disk.file)

    def sync(self) -> None:
        """Makes, mounts, resizes or removes the file system. What fails is in :attr:`problem` or :attr:`obstacle`."""
        with self._lock:
            share = self.share() if self._is_usable else None
            if self._pause and share == self._failed_for:
                self._pause -= 1
                self._measure()
                return
            try:
                self._follow(share)
                self._pause = 0
                problem = ""
                obstacle = ""
            except OSError as error:
                reason = error.strerror or str(error)
                self._pause = RETRY_SYNCS
                if self.disk.has_failed():
                    reason = FAILED
                    self._pause = 0
                self._failed_for = share
                if reason not in (self.problem, self.obstacle):
                    log.warning("the guests' file system %s: %s", self.disk.file, reason)
                is_possible = self._settled is not None or presence.exists(self.disk.file) or error.errno == errno.ENOSPC
                if is_possible:
                    problem = reason
                    obstacle = ""
                else:
                    problem = ""
                    obstacle = reason
            self.problem = problem
            self.has_failed = self.has_failed and bool(problem) and not self.disk.is_mounted()
            self._measure()
            if self._is_usable:
                self.obstacle = obstacle

    def _follow(self, share: Figures | None) -> None:
        disk = self.disk
        size_bytes = None if share is None else size_for(share.disk_bytes)
        if presence.exists(disk.file):
            if disk.has_failed() and not self.has_failed:
                log.warning("the guests' file system %s has shut down after an I/O error, and is mounted again", disk.file)
                self.has_failed = True
            if self._settled is None or not disk.is_mounted():
                disk.mount()
            if (share == NOTHING or self._is_outgrown(size_bytes)) and not _holds_anything(disk):
                with suppress(OSError):  # a program of the operator has it open
                    disk.remove()
        if size_bytes is not None and share != NOTHING and not presence.exists(disk.file):
            disk.make(size_bytes)
        if presence.exists(disk.file):
            size_bytes = self._next_size(size_bytes)
            if self._settled is None or self._settled[0] != size_bytes or self._has_lost_blocks(*self._settled):
                disk.resize(size_bytes)
                self._settled = size_bytes, disk.occupied_bytes()

    def _measure(self) -> None:
        self.used_bytes = self.disk.used_bytes() if self.disk.is_mounted() else 0

    def _is_outgrown(self, size_bytes: int | None) -> bool:
        """True if a new file system would serve better: `df` shows its true size, and its layout suits that."""
        if size_bytes is None:
            return True
        return (self.disk.has_ballast() or size_bytes != self.disk.size_bytes()) and size_bytes < self.disk.largest_bytes()

    def _has_lost_blocks(self, size_bytes: int, occupied_bytes: int) -> bool:
        return self.disk.occupied_bytes() < min(occupied_bytes, size_bytes + JOURNAL_BYTES)

    def _next_size(self, wanted_bytes: int | None) -> int:
        """Returns the wanted size. It shrinks the file system only as far as what guests hold and were promised allows."""
        size_bytes = self.disk.size_bytes()
        if wanted_bytes is None or self.unspent_bytes is None:
            return max(size_bytes, wanted_bytes or 0)
        needed_bytes = size_for(self.disk.used_bytes() + max(self.unspent_bytes, MARGIN_BYTES))
        return max(wanted_bytes, min(size_bytes, needed_bytes))

    def folder(self, kind: str, name: str) -> Path:
        return self.disk.point / kind / name

    def names(self, kind: str) -> set[str]:
        """Returns the folders of one kind; none while the file system is not mounted."""
        try:
            return set(os.listdir(self.disk.point / kind))
        except OSError:
            return set()

    def provide(self, kind: str, name: str) -> Path:
        """Makes a folder, which keeps the file system from being removed. Raises NotFound while it is not mounted, OSError."""
        with self._lock:
            if not self.disk.is_mounted():
                self.sync()
            if not self.disk.is_mounted():
                raise NotFound("this node's disk for guests is not available", hint="ask its operator to run `veil doctor`")
            self.folder(kind, name).mkdir(parents=True, exist_ok=True)
        return self.folder(kind, name)

    def discard(self, kind: str, name: str) -> None:
        if os.path.exists(self.folder(kind, name)):
            remove_tree(self.folder(kind, name))
