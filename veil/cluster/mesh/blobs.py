"""Stores contents by their SHA-256, one file each, in a directory that a node and its meshd share.

A content is written under a temporary name, verified, made durable and then renamed: a file under its digest's name is
whole. It is verified again on every read, because disks lie too. The calls block; callers use a thread for what is large or
waits for the disk.
"""

import fcntl
import hashlib
import os
import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from veil.base import presence
from veil.base.types import Digest, PeerId
from veil.cluster.mesh.ports import BLOB_MAX_BYTES
from veil.errors import DigestMismatch, LimitExceeded, NotFound
from veil.model.wire.codec import sha256

_UNFINISHED = ".part-"
_BEGUN = ".fetch-"
_HEX_NAME = re.compile("[0-9a-f]{64}")

PUSHED_BY = "by"
"""This folder records which peer pushed which content (:mod:`veil.cluster.mesh.meshd.quota`)."""

BEGUN_KEPT_S = 86_400
"""How long a partly fetched content is kept, so that a later fetch can resume it."""

READ_BYTES = 1024 * 1024


class Receiving:
    """Writes and hashes a content while it arrives."""

    def __init__(self, file: IO[bytes]) -> None:
        self.size_bytes = 0
        self._file = file
        self._hash = hashlib.sha256()
        self._durable_bytes: int | None = None

    def write(self, chunk: bytes) -> None:
        """Raises LimitExceeded past BLOB_MAX_BYTES."""
        self.size_bytes += len(chunk)
        if self.size_bytes > BLOB_MAX_BYTES:
            raise LimitExceeded(f"a blob of over BLOB_MAX_BYTES={BLOB_MAX_BYTES}")
        self._hash.update(chunk)
        self._file.write(chunk)

    def catch_up(self) -> None:
        """Reads what the file already holds, and counts it as written."""
        while chunk := self._file.read(READ_BYTES):
            self._hash.update(chunk)
            self.size_bytes += len(chunk)

    def digest(self) -> Digest:
        return Digest(self._hash.digest())

    def sync(self) -> None:
        """Makes what is written durable. A second call costs nothing, so that a caller can make the first in a thread."""
        if self._durable_bytes != self.size_bytes:
            self._file.flush()
            os.fsync(self._file.fileno())
            self._durable_bytes = self.size_bytes


def pushed_files(directory: Path) -> Iterator[tuple[PeerId, Path, os.stat_result]]:
    """Yields each content of the store in ``directory`` that counts against a peer's quota. It writes nothing."""
    for marker in presence.glob(directory, f"{PUSHED_BY}/*/*"):
        with suppress(FileNotFoundError):
            yield PeerId(bytes.fromhex(marker.parent.name)), directory / marker.name, (directory / marker.name).stat()


class BlobStore:
    """Stores the blobs of one node as files."""

    def __init__(self, directory: Path) -> None:
        directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.directory = directory

    def put(self, content: bytes) -> Digest:
        """Keeps ``content``, which counts as stored now even if it was here. Raises LimitExceeded."""
        digest = sha256(content)
        try:
            os.utime(self.path(digest))
        except FileNotFoundError, PermissionError:
            with self.receive(digest) as receiving:
                receiving.write(content)
        return digest

    @contextmanager
    def receive(self, digest: Digest) -> Iterator[Receiving]:
        """Keeps what the block writes. If that is another content, it keeps nothing and raises DigestMismatch at the end."""
        with self._locked(fcntl.LOCK_SH):
            descriptor, name = tempfile.mkstemp(prefix=_UNFINISHED, dir=self.directory)
            temporary = Path(name)
            try:
                with os.fdopen(descriptor, "wb") as file:
                    receiving = Receiving(file)
                    yield receiving
                    self._check(receiving, digest)
                temporary.replace(self.path(digest))
            finally:
                temporary.unlink(missing_ok=True)

    @contextmanager
    def resume(self, digest: Digest) -> Iterator[Receiving]:
        """Works as :meth:`receive`, but keeps what was written before an error. Call :meth:`Receiving.catch_up` first.

        Only one caller at a time may use it for a digest. After a DigestMismatch nothing stays, since any byte may be the wrong
        one.
        """
        partial = self.directory / f"{_BEGUN}{digest.hex()}"
        with partial.open("a+b") as file:
            file.seek(0)
            receiving = Receiving(file)
            try:
                yield receiving
                self._check(receiving, digest)
            except BaseException as error:
                if isinstance(error, DigestMismatch) or receiving.size_bytes == 0:
                    partial.unlink(missing_ok=True)
                raise
        partial.replace(self.path(digest))

    def read(self, digest: Digest) -> bytes:
        """Returns the content. Raises NotFound, or DigestMismatch if the file has changed; the file is removed then."""
        try:
            content = self.path(digest).read_bytes()
        except FileNotFoundError as error:
            raise NotFound(f"blob {digest.hex()} is not kept here") from error
        if sha256(content) != digest:
            self.drop(digest)
            raise DigestMismatch(f"blob {digest.hex()}: the file kept here was changed")
        return content

    def open(self, digest: Digest) -> tuple[IO[bytes], int]:
        """Returns the open file and its size, for streaming it to a receiver that verifies it. Raises NotFound."""
        try:
            file = self.path(digest).open("rb")
        except FileNotFoundError as error:
            raise NotFound(f"blob {digest.hex()} is not kept here") from error
        return file, os.fstat(file.fileno()).st_size

    def has(self, digest: Digest) -> bool:
        return presence.exists(self.path(digest))

    def size_of(self, digest: Digest) -> int:
        """Returns the size of the content's file in bytes. Raises NotFound."""
        try:
            return self.path(digest).stat().st_size
        except FileNotFoundError as error:
            raise NotFound(f"blob {digest.hex()} is not kept here") from error

    def digests(self) -> Iterator[Digest]:
        """Yields the digest of each content here."""
        with os.scandir(self.directory) as entries:
            for entry in entries:
                if _HEX_NAME.fullmatch(entry.name):
                    yield Digest(bytes.fromhex(entry.name))

    def stored_s(self, digest: Digest) -> float | None:
        """Returns when the content was last put or received, in Unix seconds; None if the disk does not say."""
        try:
            return self.path(digest).stat().st_mtime
        except OSError:
            return None

    def drop(self, digest: Digest) -> None:
        """Removes a content, and the records of the peers that pushed it."""
        self.path(digest).unlink(missing_ok=True)
        for folder in presence.glob(self.directory, f"{PUSHED_BY}/*"):
            (folder / digest.hex()).unlink(missing_ok=True)

    def sweep(self) -> None:
        """Removes what a killed process left unfinished. While a command or the node writes, that waits for the next sweep."""
        with suppress(BlockingIOError), self._locked(fcntl.LOCK_EX | fcntl.LOCK_NB):
            for path in presence.glob(self.directory, f"{_UNFINISHED}*"):
                path.unlink(missing_ok=True)
        for path in presence.glob(self.directory, f"{_BEGUN}*"):
            if time.time() - path.stat().st_mtime > BEGUN_KEPT_S:
                path.unlink(missing_ok=True)

    @contextmanager
    def _locked(self, operation: int) -> Iterator[None]:
        descriptor = os.open(self.directory, os.O_RDONLY)
        try:
            fcntl.flock(descriptor, operation)
            yield
        finally:
            os.close(descriptor)

    def path(self, digest: Digest) -> Path:
        """Returns where the content is, if it is here."""
        return self.directory / digest.hex()

    @staticmethod
    def _check(receiving: Receiving, digest: Digest) -> None:
        if receiving.digest() != digest:
            raise DigestMismatch(f"blob {digest.hex()}: the bytes received have another digest")
        receiving.sync()
