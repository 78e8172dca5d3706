"""Keeps a dealer's posts in its node's directory: the command writes them, and the node reads them.

A post is one file: a head, its readers, and its content. It is renamed into place, so a reader finds the old post or the new one.
All calls block.
"""

import os
import re
import secrets
import struct
import tempfile
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from veil.base.types import PEER_ID_BYTES, PeerId
from veil.errors import InvalidInput, StorageUnavailable
from veil.model.wire.peers.posts import NAME, PostPiece, PostQuestion

FOLDER = "posts"

KEPT_S = 7 * 86_400
"""A ceremony that has posted nothing for this long is over or abandoned. A dealer can be away for a long weekend."""

SYNCED_MAX_BYTES = 1024 * 1024
"""Larger posts are read and deleted within seconds, so they are not forced to the disk. A power cut can lose them."""

_HEAD = struct.Struct(">4s16sQ?B")
"""Format, edition, size of the content, whether every member may read it, number of readers."""
_FORMAT = b"VLP1"
_DRAFT = ".draft-"


class PostShelf:
    """Holds the posts of the node in ``node_directory``. The first post makes the folder."""

    def __init__(self, node_directory: Path) -> None:
        self.directory = node_directory / FOLDER

    def put(self, name: str, content: bytes, readers: Collection[PeerId] | None) -> None:
        """Posts ``content`` for ``readers``, or for every member if that is None. Raises StorageUnavailable."""
        path = self._path(name)
        listed = sorted(readers or ())
        head = _HEAD.pack(_FORMAT, secrets.token_bytes(16), len(content), readers is None, len(listed))
        try:
            self.directory.mkdir(mode=0o700, exist_ok=True)
            descriptor, draft = tempfile.mkstemp(prefix=_DRAFT, dir=self.directory)
            try:
                with os.fdopen(descriptor, "wb") as file:
                    file.writelines((head, *listed, content))
                    if len(content) <= SYNCED_MAX_BYTES:
                        file.flush()
                        os.fsync(descriptor)
                Path(draft).replace(path)
            finally:
                Path(draft).unlink(missing_ok=True)
        except OSError as error:
            raise StorageUnavailable(
                f"{path} cannot be written: {error.strerror}", hint="make room on the disk, and run the same command again"
            ) from error

    def names(self) -> list[str]:
        return sorted(path.name for path in self._files() if re.match(NAME, path.name))

    def drop(self, name: str) -> None:
        self._path(name).unlink(missing_ok=True)

    def piece(self, question: PostQuestion, reader: PeerId) -> PostPiece | None:
        """Returns what ``reader`` asks for. None if there is no such post, it is for others, or a power cut has cut it off.

        The name is another node's, so it is only compared with those of the files.
        """
        path = next((path for path in self._files() if path.name == question.name), None)
        if path is None:
            return None
        with suppress(FileNotFoundError, struct.error), path.open("rb") as file:
            form, edition, total_bytes, is_for_all, count = _HEAD.unpack(file.read(_HEAD.size))
            readers = [file.read(PEER_ID_BYTES) for _ in range(count)]
            is_whole = form == _FORMAT and os.fstat(file.fileno()).st_size == file.tell() + total_bytes
            if is_whole and (is_for_all or reader in readers):
                file.seek(min(question.offset, total_bytes), os.SEEK_CUR)
                return PostPiece(edition=edition, total_bytes=total_bytes, data=file.read(question.size_bytes))
        return None

    def clear_if_abandoned(self, now_s: float) -> int:
        """Deletes all posts and drafts if the newest is older than KEPT_S, and returns how many."""
        files = self._files()
        try:
            if not files or now_s - max(path.stat().st_mtime for path in files) < KEPT_S:
                return 0
        except FileNotFoundError:  # a command is at work
            return 0
        for path in files:
            path.unlink(missing_ok=True)
        with suppress(OSError):  # a new ceremony has begun
            self.directory.rmdir()
        return len(files)

    def _files(self) -> list[Path]:
        try:
            return list(self.directory.iterdir())
        except FileNotFoundError:
            return []

    def _path(self, name: str) -> Path:
        if not re.match(NAME, name):
            raise InvalidInput(f"{name!r} cannot be the name of a post")
        return self.directory / name
