"""Stores a backup's files in a directory, all or none.

The directory may be a mount point, so a rename cannot make this atomic. Instead `peer.key`, without which no service starts, is
written last, and a mark file lets the same restore continue after an interruption.
"""

import os
from contextlib import suppress
from pathlib import Path

from veil.base import presence
from veil.base.durable import make_folder, replace_file
from veil.cli.node_backup.archive import Entries, NodeBackup
from veil.cli.node_backup.contents import FileFate, fate_of
from veil.cluster.members_chain.files import ChainFiles
from veil.errors import Conflict
from veil.host.agent.volumes.made_claims import RESTORED_MARK
from veil.host.runtime.machine.disk_use import remove_tree
from veil.model.wire.codec import sha256
from veil.node.lock import LOCK_FILE, only_node
from veil.node.rollback import reset

MARK = "restoring"
_KEY = "peer.key"
_ALLOWED_PREFIXES = (".", "lost+found", "containerd", LOCK_FILE)


def is_half_restored(directory: Path) -> bool:
    return presence.exists(directory / MARK) and not presence.exists(directory / _KEY)


class RestoredDirectory:
    """Restores one backup into ``directory``. Methods raise Conflict and OSError."""

    def __init__(self, directory: Path, backup: NodeBackup) -> None:
        self._directory = directory
        self._key = backup.entries[_KEY] or b""
        self._mark = f"{sha256(self._key).hex()} {backup.head.made_s}\n".encode()

    @property
    def has_files(self) -> bool:
        """True if an interrupted restore has stored all files. The node may have used them since."""
        return self._has_content(MARK, self._mark) and self._has_content(_KEY, self._key)

    def require_unused(self) -> None:
        """Raises Conflict if the directory is in use. It may have claims' data, a containerd, and the remains of this restore."""
        if is_half_restored(self._directory) and self._has_content(MARK, self._mark):
            return
        for path in sorted(presence.glob(self._directory, "*")):
            if not path.name.startswith(_ALLOWED_PREFIXES) and fate_of(path.name) is not FileFate.DATA:
                hint = "name a new --dir, or stop its services and move all but claims/ and share.img away"
                raise Conflict(f"{self._directory} is in use: it has {path.name}", hint=hint)

    def store(self, entries: Entries) -> None:
        """Writes the files, with marks that tell the node and the chain's service that their files are outdated."""
        entries = entries | {f"claims-made/{RESTORED_MARK}": b"", reset.REQUEST: reset.RESTORED}
        if "chain/genesis" in entries:
            chain = ChainFiles(self._directory)
            entries[str(chain.restored.relative_to(chain.directory))] = b""
        make_folder(self._directory)
        with only_node(self._directory):
            self.require_unused()
            self._directory.chmod(0o700)
            names_before = set(os.listdir(self._directory))
            try:
                self._write(entries)
            except BaseException:
                self._remove(set(os.listdir(self._directory)) - names_before)
                raise

    def finish(self) -> None:
        (self._directory / MARK).unlink(missing_ok=True)

    def _write(self, entries: Entries) -> None:
        replace_file(self._directory / MARK, self._mark)
        for name in sorted(entries, key=lambda name: name == _KEY):
            if (content := entries[name]) is None:
                make_folder(self._directory / name)
            else:
                replace_file(self._directory / name, content)

    def _remove(self, names: set[str]) -> None:
        for name in sorted(names, key=lambda name: (name != _KEY, name == MARK)):
            if presence.is_dir(path := self._directory / name):
                remove_tree(path)
            else:
                path.unlink()

    def _has_content(self, name: str, content: bytes) -> bool:
        with suppress(FileNotFoundError):
            return (self._directory / name).read_bytes() == content
        return False
