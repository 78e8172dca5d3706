"""Puts the folders of guests' claims on the guests' file system, and brings them back when the node has no share.

``claims/HOME`` says where the data is: it is either the folder itself, or a link to it. A folder moves only while nothing uses
it. It is copied and made durable first, and then folder and link change places in one step, so a crash leaves a whole folder and
some litter.
"""

import asyncio
import errno
import logging
import os
import re
import shutil
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import NamedTuple

from veil.base import presence
from veil.base.durable import make_folder, sync_folder
from veil.base.processes import subprocesses
from veil.base.types import ObjectId
from veil.errors import NotFound
from veil.host.agent.volumes.guest_disk import ARRIVING, CLAIMS, MARGIN_BYTES, GuestDisk, is_lent
from veil.host.agent.volumes.made_claims import MadeClaims
from veil.host.runtime.machine.disk_use import UNCOUNTABLE, remove_tree, tree_bytes
from veil.host.runtime.machine.fixed_disk import SPARED_BYTES
from veil.host.runtime.machine.mounts import is_mounted_anywhere
from veil.host.runtime.machine.netns import in_new_thread
from veil.host.runtime.machine.trees import exchange, sync_disk

log = logging.getLogger(__name__)

MOVING = ".moving"
"""This folder among the claims holds the copy or link that changes places with a claim's folder in a move."""

PERIOD_S = 10.0
RETRY_S = 3600.0
"""How long a folder that could not be brought back is left alone."""

_HOME = re.compile(r"([0-9a-f]{64})\.")
_ASIDE = ".before-"
"""The name of a folder with earlier data is the folder's name, this mark, and a time. The node keeps that data for seven days."""


class IdleClaim(NamedTuple):
    """A guest's data that no Instance uses."""

    owner: ObjectId | None
    """The StatefulSet or claim that it was made for; None for data that a restore has replaced."""
    held_bytes: int
    is_lent: bool


class GuestClaims:
    """Moves the folders below ``root``."""

    def __init__(self, root: Path, guests: GuestDisk) -> None:
        self._root = root
        self._guests = guests
        self._made = MadeClaims(root)
        self._held: dict[str, set[str]] = {}
        """The folders that each Instance or job uses."""
        self._moves: dict[str, asyncio.Future[None]] = {}
        self._failed_s: dict[str, float] = {}
        self._copying = Lock()
        self._idle_bytes: dict[Path, int] = {}

    @property
    def is_wanted(self) -> bool:
        """True if guests' claims belong on the guests' file system."""
        return self._guests.is_wanted

    async def hold(self, holder: str, directories: Collection[Path], *, as_guest: bool) -> None:
        """Keeps claims where they are until :meth:`release`. ``as_guest`` first puts them on the guests' file system.

        A claim that is in use or cannot be copied stays on the host's disk. Raises NotFound, OSError.
        """
        for directory in directories:
            home = directory.parent
            if as_guest and not presence.is_symlink(home) and home.name not in self._moves:
                if not presence.exists(home):
                    self._begin(home.name, self._make, directory)
                elif not self._is_held(home.name):
                    self._begin(home.name, self._move, home)
            elif self._can_return(home.name):
                self._begin(home.name, self._move, home)
            self._held.setdefault(holder, set()).add(home.name)
            if home.name in self._moves:
                await asyncio.shield(self._moves[home.name])

    def release(self, holder: str) -> None:
        if names := self._held.pop(holder, None):
            self._idle_bytes = {path: size for path, size in self._idle_bytes.items() if path.parent.name not in names}

    async def sync(self) -> None:
        """Removes what crashes have left. Without a share, brings back the folders that nothing uses. Raises OSError."""
        if not self._guests.disk.is_mounted():
            return
        await asyncio.to_thread(self.tidy)
        for name in sorted(self._guests.names(CLAIMS)):
            if self._can_return(name):
                await asyncio.shield(self._begin(name, self._move, self._root / name))

    def _can_return(self, name: str) -> bool:
        """True if a folder is to move to the host's disk now."""
        if self._guests.share() is not None or name in self._moves or self._is_held(name):
            return False
        is_due = time.monotonic() - self._failed_s.get(name, -RETRY_S) >= RETRY_S
        return is_due and is_lent(self._root / name) and os.path.exists(self._root / name)

    def tidy(self) -> None:
        """Gives each folder on the mounted file system its link, and removes links to nothing. Blocks. Raises OSError."""
        if not self._guests.disk.is_mounted() or self._made.lacks_disk() or not self._copying.acquire(blocking=False):
            return
        try:
            self._remove_litter()
            for name in self._guests.names(CLAIMS):
                if not os.path.lexists(self._root / name):
                    self._link(self._root / name, name)
                elif not presence.is_symlink(self._root / name):
                    self._put_aside(name)
            for home in presence.glob(self._root, "*"):
                if is_lent(home) and not presence.exists(home) and self._guests.disk.is_mounted():
                    home.unlink(missing_ok=True)  # its claims still count as missing, and a backup can take its place
        finally:
            self._copying.release()

    async def idle(self, used: Collection[Path]) -> list[IdleClaim]:
        """Returns the guests' claims besides the ``used`` directories. Each is counted once after each use."""
        claims = {}
        for home in filter(os.path.isdir, presence.glob(self._root, "*.*")):
            if not (match := _HOME.match(home.name)) or self._guests.owns(owner := ObjectId(bytes.fromhex(match[1]))):
                continue
            for directory in set(presence.glob(home, "[!.]*")).difference(used):
                if directory not in self._idle_bytes:
                    size_bytes = await asyncio.to_thread(tree_bytes, directory)
                    self._idle_bytes[directory] = size_bytes if size_bytes < UNCOUNTABLE else 0
                claims[directory] = IdleClaim(None if _ASIDE in home.name else owner, self._idle_bytes[directory], is_lent(home))
        self._idle_bytes = {directory: size for directory, size in self._idle_bytes.items() if directory in claims}
        return list(claims.values())

    def _is_held(self, name: str) -> bool:
        return any(name.partition(_ASIDE)[0] in names for names in self._held.values())

    def _begin(self, name: str, work: Callable[[Path], None], path: Path) -> asyncio.Future[None]:
        """Starts ``work`` on a folder in a thread of its own.

        A copy can take hours, so it must not take a thread that starts need, or keep the node from stopping.
        """
        move = asyncio.wrap_future(in_new_thread(lambda: work(path), "move of a claim"))
        self._moves[name] = move
        move.add_done_callback(lambda _: self._moves.pop(name))
        return move

    def _make(self, directory: Path) -> None:
        if not self._made.is_missing(directory):
            sync_folder(self._guests.provide(CLAIMS, directory.parent.name).parent)
            self._link(directory.parent, directory.parent.name)

    def _link(self, path: Path, name: str) -> None:
        """Makes ``path`` a link to a lent folder.

        The link is relative to the claims, so it holds in a copy of the node's directory.
        """
        make_folder(path.parent)
        with suppress(FileExistsError):
            path.symlink_to(os.path.relpath(self._guests.folder(CLAIMS, name), self._root.resolve()))
        sync_folder(path.parent)

    def _move(self, home: Path) -> None:
        with self._copying:
            if is_mounted_anywhere(home.name):  # by a container that an earlier agent has started
                log.info("%s stays on its disk: a process has mounted it", home)
                return
            other_side = self._root / MOVING / f".{time.time_ns()}"  # the copy of a killed node may still be writing
            try:
                self._remove_litter()
                make_folder(other_side.parent)
                (self._move_out if presence.is_symlink(home) else self._move_in)(home, other_side)
            except (OSError, NotFound) as error:
                self._failed_s[home.name] = time.monotonic()
                log.warning("%s stays on its disk: %s", home, error)
            self._remove_litter()

    def _move_in(self, home: Path, other_side: Path) -> None:
        copy = self._guests.provide(ARRIVING, other_side.name) / home.name
        target = self._guests.folder(CLAIMS, home.name)
        _copy(home, copy, spared_bytes=MARGIN_BYTES)
        make_folder(target.parent)
        if presence.exists(target):
            self._put_aside(home.name)
        os.rename(copy, target)  # noqa: TID251 - a folder
        sync_folder(target.parent)
        self._link(other_side, home.name)
        exchange(other_side, home)
        sync_folder(self._root)

    def _move_out(self, home: Path, other_side: Path) -> None:
        _copy(home.resolve(), other_side, spared_bytes=SPARED_BYTES)
        exchange(other_side, home)
        sync_folder(self._root)
        self._guests.discard(CLAIMS, home.name)

    def _put_aside(self, name: str) -> None:
        """Keeps a second folder of one name for a while: it is a move's litter, unless the operator has made the first."""
        folder = self._guests.folder(CLAIMS, name)
        os.rename(folder, folder.with_name(f"{name}{_ASIDE}{time.time_ns() // 10**6}"))  # noqa: TID251 - a folder

    def _remove_litter(self) -> None:
        remove_tree(self._root / MOVING)
        for name in self._guests.names(ARRIVING):
            self._guests.discard(ARRIVING, name)


def _copy(folder: Path, copy: Path, *, spared_bytes: int) -> None:
    if shutil.disk_usage(copy.parent).free - tree_bytes(folder) < spared_bytes:
        raise OSError(errno.ENOSPC, "the other disk has no room for it")
    command = ["cp", "--archive", "--preserve=xattr", "--no-target-directory", "--", str(folder), str(copy)]
    result = subprocesses.run(command, capture_output=True, text=True, errors="replace", check=False)
    if result.returncode:
        raise OSError(errno.EIO, ascii(result.stderr.strip()[-200:]))
    sync_disk(copy)
