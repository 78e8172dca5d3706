"""Makes each claim's directory once, and tells a new claim from one whose data is missing.

Claims may have a disk of their own, which can be mounted late. So the record of what was made lies beside that disk, and a file
on the disk shows that it is there. Without the disk no new claim is made either: the mount would cover what a program wrote.
"""

import logging
import os
from collections.abc import Collection
from pathlib import Path

from veil.base import presence
from veil.base.durable import make_folder, sync_folder
from veil.errors import NotFound
from veil.host.runtime.machine.disk_use import remove_tree

log = logging.getLogger(__name__)

DISK_MARK = ".disk"
"""This file among the claims shows that their disk is there."""

RESTORED_MARK = ".restored"
"""This file among the records shows that they are from a backup, and lack the claims that were made after it."""

NO_DISK = "the disk with this node's claims is missing"
NO_DIRECTORY = "its claim's directory is missing on this node"
HINT = "ask the node's operator to mount the disk, or see docs/how-to/keep-data.md#if-the-disk-is-missing"


class MadeClaims:
    """Knows which directories ``HOME/NAME`` below ``root`` have existed. Every method blocks, and raises OSError."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._records = root.with_name(f"{root.name}-made")
        """This folder has an empty directory for each claim's directory, under the same path."""

    def adopt(self) -> None:
        """Records the directories that a release before 0.8.0, a restore or the operator has made."""
        for directory in self._present():
            self._keep(directory)

    def complete(self, paths: Collection[str]) -> None:
        """After a restore, records the directories that the chain places here. A node that had none needs no disk."""
        if presence.exists(mark := self._records / RESTORED_MARK):
            for path in paths:
                make_folder(self._records / path)
            mark.unlink()
            if not any(self._records.iterdir()):
                self._records.rmdir()

    def provide(self, directory: Path, *, was_used: bool = False) -> None:
        """Makes the directory if its claim is new. Raises NotFound if it is missing.

        ``was_used``: a program has run on it, perhaps under a release that kept no record.
        """
        if not presence.is_dir(directory):
            if was_used and not self._has_disk():
                make_folder(self._record(directory))
            if self.is_missing(directory):
                why = NO_DIRECTORY if self._has_disk() else NO_DISK
                log.warning("a program waits for %s: %s", directory, why)
                raise NotFound(why, hint=HINT)
            directory.mkdir(parents=True)
            directory.chmod(0o777)
            for folder in directory.parents[:3]:  # after a power cut there must be no record without its directory
                sync_folder(folder)
        self._keep(directory)

    def is_missing(self, directory: Path) -> bool:
        """True if the directory is not there, and may have data."""
        is_unmounted = presence.is_symlink(directory.parent) and not os.path.exists(directory.parent)
        may_have_existed = presence.exists(self._record(directory)) or presence.exists(self._records / RESTORED_MARK)
        return is_unmounted or (not presence.is_dir(directory) and (may_have_existed or self.lacks_disk()))

    def require_disk(self) -> None:
        """Raises NotFound while the disk is missing."""
        if self.lacks_disk():
            raise NotFound(NO_DISK, hint=HINT)

    def forget(self, *, paths: Collection[str], but_homes: Collection[str]) -> None:
        """Forgets the directories at ``paths``, and the folders that are gone and not among ``but_homes``."""
        if self._has_disk():
            gone = [record.name for record in presence.glob(self._records, "*") if not os.path.lexists(self._root / record.name)]
            for path in (*paths, *(home for home in gone if home not in but_homes)):
                remove_tree(self._records / path)

    def _keep(self, directory: Path) -> None:
        if not presence.exists(self._root / DISK_MARK):
            (self._root / DISK_MARK).touch()
        make_folder(self._record(directory))

    def _record(self, directory: Path) -> Path:
        return self._records / directory.parent.name / directory.name

    def _present(self) -> list[Path]:
        return [path for path in presence.glob(self._root, "*/[!.]*") if presence.is_dir(path)]

    def _has_disk(self) -> bool:
        return presence.exists(self._root / DISK_MARK) or bool(self._present())

    def lacks_disk(self) -> bool:
        """True while the disk with the claims is missing."""
        return presence.exists(self._records) and not self._has_disk()
