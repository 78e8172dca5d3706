"""Keeps the one-time keys to which ceremonies seal a member's share: one for each epoch, until the share is journalled.

Every node can fetch the sealed shares, and keep them. If they were sealed to the members' identity keys, which never change, a
later theft of enough of these keys would open every past epoch. A key that is forgotten opens nothing.

`veil key classes` makes the keys and the node forgets them, so they are files and not rows of the node's journal.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from nacl.exceptions import CryptoError
from nacl.public import PrivateKey, SealedBox

from veil.base import presence
from veil.base.types import Epoch, Secret
from veil.errors import StorageUnavailable

FOLDER = "sealing-keys"
"""This folder of the node's directory holds them."""


class SealingKeys:
    """Keeps the X25519 keys of the node in ``directory``. All methods block, and raise StorageUnavailable."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._folder = directory / FOLDER

    def path(self, epoch: Epoch) -> Path:
        """Returns where the key for ``epoch`` is, or would be."""
        return self._folder / f"{epoch}.key"

    def make(self, epoch: Epoch) -> bytes:
        """Returns the public half of the key for ``epoch``, which is on the disk by then. A key that exists is kept."""
        with self._explained(epoch):
            self._folder.mkdir(mode=0o700, exist_ok=True)
            self._give_to_node(self._folder)
            with _opened(self._folder) as folder:
                fcntl.flock(folder, fcntl.LOCK_EX)  # two commands at once must report one key
                key = self._read(epoch) or self._write(epoch)
                os.fsync(folder)
            with _opened(self._directory) as directory:
                os.fsync(directory)
        return bytes(key.public_key)

    def open(self, epoch: Epoch, box: bytes) -> Secret | None:
        """Returns what is in ``box``; None unless the key for ``epoch`` is here and opens it."""
        with self._explained(epoch):
            key = self._read(epoch)
        try:
            return Secret(SealedBox(key).decrypt(box)) if key is not None else None
        except CryptoError:
            return None

    def epochs(self) -> list[Epoch]:
        """Returns the numbers that have a key, in ascending order."""
        return sorted(Epoch(int(path.stem)) for path in presence.glob(self._folder, "*.key") if path.stem.isdecimal())

    def forget(self, epoch: Epoch) -> None:
        """Overwrites and removes the key for ``epoch``, if there is one. An SSD or a snapshot can keep its bytes."""
        path = self.path(epoch)
        with self._explained(epoch):
            if not presence.exists(path):
                return
            with path.open("r+b") as file:
                file.write(bytes(path.stat().st_size))
                file.flush()
                os.fsync(file.fileno())
            path.unlink()
            with _opened(self._folder) as folder:
                os.fsync(folder)

    def _read(self, epoch: Epoch) -> PrivateKey | None:
        try:
            return PrivateKey(bytes.fromhex(self.path(epoch).read_text()))
        except FileNotFoundError:
            return None
        except (ValueError, TypeError) as error:
            raise StorageUnavailable(
                f"{self.path(epoch)} is not a sealing key", hint="remove it; `veil key classes` makes another, for a new ceremony"
            ) from error

    def _write(self, epoch: Epoch) -> PrivateKey:
        """Generates and stores a key. A crash leaves the whole key, or a draft whose key was never reported."""
        key = PrivateKey.generate()
        draft = self._folder / "draft"
        draft.unlink(missing_ok=True)
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w") as file:
            self._give_to_node(draft)
            file.write(bytes(key).hex() + "\n")
            file.flush()
            os.fsync(file.fileno())
        draft.replace(self.path(epoch))
        return key

    def _give_to_node(self, path: Path) -> None:
        """Gives a file to the owner of the node's directory, because an operator may run the command as root."""
        if os.geteuid() == 0:
            owner = self._directory.stat()
            os.chown(path, owner.st_uid, owner.st_gid, follow_symlinks=False)

    @contextmanager
    def _explained(self, epoch: Epoch) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise StorageUnavailable(
                f"the sealing key {self.path(epoch)} cannot be used: {error.strerror}",
                hint="check that the disk has room, and that the node's user owns this folder and its files",
            ) from error


@contextmanager
def _opened(folder: Path) -> Iterator[int]:
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield handle
    finally:
        os.close(handle)
