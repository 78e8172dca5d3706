"""Reads what a backup says that it holds, before a restore, and compares the restored files with that afterwards."""

import os
import stat
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from veil.features.backups.restic.entries import parent_of, parts_of
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.host.runtime.machine.disk_use import ENTRIES_MAX

LISTING_MAX_BYTES = 512 << 20
"""How large the list of a backup's files may be: some 400 bytes for each of ENTRIES_MAX."""

DEVICES_MAX = 100
"""How many devices a restore leaves out, each by an argument. A container cannot create devices."""

_KINDS = {"file": stat.S_IFREG, "dir": stat.S_IFDIR, "symlink": stat.S_IFLNK, "fifo": stat.S_IFIFO}
_GO_BITS = {1 << 23: stat.S_ISUID, 1 << 22: stat.S_ISGID, 1 << 20: stat.S_ISVTX}
"""Go's fs.FileMode has these bits elsewhere."""


class _Entry(msgspec.Struct):
    """A line of ``restic ls --json``. The first one describes the snapshot, and has no type."""

    type: str = ""
    path: str = ""
    size: int = 0
    uid: int = 0
    gid: int = 0
    mode: int = 0
    ctime: str = ""


@dataclass(slots=True)
class RestoreDifferences:
    """Lists the paths that are ``wrong`` or absent, and those that lack only their owner or their setuid or setgid bit."""

    wrong: list[str] = field(default_factory=list)
    owners: list[str] = field(default_factory=list)
    bits: list[str] = field(default_factory=list)


class BackupListing:
    """Holds the entries of a backup, in a file because there may be a million. The methods block, and raise BackupFailed."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self.files = 0
        self.entries = 0
        self.total_bytes = 0
        self.least_bytes = 0
        """What the files take at least. restic does not list hard links: files of one size and change time count once."""
        self.devices: list[str] = []

    def survey(self) -> None:
        """Counts the entries, and refuses a backup that has anything outside the claim's directory."""
        counted: set[int] = set()
        for entry in self._entries():
            parts = parts_of(entry.path)
            if parts is None or (not parts and entry.type != "dir"):
                raise _not_a_copy("something beside the claim's directory")
            self.entries += 1
            self.total_bytes += entry.size
            self.files += entry.type == "file"
            if entry.type not in _KINDS:
                self.devices.append(entry.path)
            elif (linked := hash((entry.size, entry.ctime))) not in counted:
                counted.add(linked)
                self.least_bytes += entry.size
            if self.entries > ENTRIES_MAX:
                raise too_many_files()
            if len(self.devices) > DEVICES_MAX:
                raise _not_a_copy(f"over {DEVICES_MAX} devices")
        if not self.entries:
            raise _not_a_copy("no directory")

    def compare(self, root: Path) -> RestoreDifferences:
        """Returns how ``root`` differs from the backup. Nothing else may write to ``root`` meanwhile."""
        differences = RestoreDifferences()
        for entry in self._entries():
            if entry.type in _KINDS and "\ufffd" not in entry.path:  # restic prints a name that is no UTF-8 altered
                try:
                    _compare(entry, root, differences)
                except OSError:
                    differences.wrong.append(entry.path)
        return differences

    def _entries(self) -> Iterator[_Entry]:
        with self._file.open("rb") as lines:
            for line in lines:
                try:
                    entry = msgspec.json.decode(line, type=_Entry)
                except ValueError as error:
                    raise _not_a_copy("an entry that cannot be read") from error
                if entry.type or entry.path:
                    yield entry


def too_many_files() -> BackupFailed:
    """Returns the error for a backup whose files cannot be counted."""
    return BackupFailed(BackupReason.TOO_LARGE, f"the backup has over {ENTRIES_MAX} files", hint="restore it with restic by hand")


def _compare(entry: _Entry, root: Path, differences: RestoreDifferences) -> None:
    with parent_of(root, parts_of(entry.path) or []) as (parent, name):
        actual = os.lstat(name, dir_fd=parent)
        if stat.S_IFMT(actual.st_mode) != _KINDS[entry.type] or (entry.type == "file" and actual.st_size != entry.size):
            differences.wrong.append(entry.path)
            return
        mode = entry.mode & 0o777 | sum(bit for go_bit, bit in _GO_BITS.items() if entry.mode & go_bit)
        owned = (actual.st_uid, actual.st_gid) == (entry.uid, entry.gid)
        if not owned:
            differences.owners.append(entry.path)
        if entry.type != "symlink" and stat.S_IMODE(actual.st_mode) != mode:
            # Under systemd's RestrictSUIDSGID restic's chmod fails as a whole, and leaves the entry closed to all others.
            plain = mode & ~(stat.S_ISUID | stat.S_ISGID)
            os.chmod(name, plain, dir_fd=parent)
            if plain != mode:
                differences.bits.append(entry.path)


def _not_a_copy(what: str) -> BackupFailed:
    return BackupFailed(BackupReason.DAMAGED, f"the backup holds {what}, so Veil did not make it", hint="restore another backup")
