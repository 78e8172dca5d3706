"""Keeps the pads that this committee member has checked in files, so that a restart costs no second check.

A batch's file begins with the size of one pad, followed by each pad's digest and the pad. A damaged file counts as missing, and
the batch is fetched again. Losing a file costs no more than that, so nothing is synced.
"""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from veil.base.durable import replacing
from veil.base.types import DIGEST_BYTES, Digest, PeerId
from veil.errors import StorageUnavailable
from veil.model.wire.codec import sha256

KEPT_PER_NODE = 2
"""How many batches of one node are kept in one epoch: the batch that a node uses, and the one before or after it."""

_SUFFIX = ".pads"
_SIZE_BYTES = 4


class _File(NamedTuple):
    epoch: int
    maker: PeerId
    batch: Digest

    @property
    def name(self) -> str:
        return f"{self.epoch}-{self.maker.hex()}-{self.batch.hex()}{_SUFFIX}"


class PadFiles:
    """Keeps one file for each batch of pads; a batch of 256 takes 4.2 MB. Use it from one thread only."""

    def __init__(self, directory: Path) -> None:
        """Raises StorageUnavailable when ``directory`` cannot be made or read."""
        self._directory = directory
        self._files: dict[tuple[PeerId, Digest], _File] = {}
        """The files by maker and batch, oldest first."""
        try:
            directory.mkdir(parents=True, exist_ok=True, mode=0o700)
            for path in sorted(directory.iterdir(), key=lambda path: path.stat().st_mtime):
                if path.suffix != _SUFFIX:
                    path.unlink(missing_ok=True)
                    continue
                epoch, maker, batch = path.stem.split("-")
                self._add(_File(int(epoch), PeerId(bytes.fromhex(maker)), Digest(bytes.fromhex(batch))))
        except OSError as error:
            raise _unavailable(directory, error) from error

    def has(self, maker: PeerId, batch: Digest) -> bool:
        return (maker, batch) in self._files

    def put(self, epoch: int, maker: PeerId, batch: Digest, pads: Sequence[bytes]) -> list[Digest]:
        """Stores a batch of pads of one size. Returns the batches that it has removed in turn. Raises StorageUnavailable."""
        file = _File(epoch, maker, batch)
        path = self._directory / file.name
        draft = path.with_suffix(".new")
        try:
            with replacing(path, draft=draft) as content:
                content.write(len(pads[0]).to_bytes(_SIZE_BYTES, "big"))
                content.writelines(sha256(pad) + pad for pad in pads)
        except OSError as error:
            draft.unlink(missing_ok=True)
            raise _unavailable(path, error) from error
        self._add(file)
        own = [other for other in self._files.values() if (other.maker, other.epoch) == (maker, epoch)]
        surplus = own[:-KEPT_PER_NODE] + [outdated for outdated in self._files.values() if outdated.epoch < epoch - 1]
        for other in surplus:
            self._remove(other)
        return [outdated.batch for outdated in surplus]

    def get(self, maker: PeerId, batch: Digest, place: int) -> bytes | None:
        """Returns one pad; None if the batch is not here, is too short, or is damaged. A damaged batch is removed."""
        file = self._files.get((maker, batch))
        if file is None:
            return None
        try:
            with (self._directory / file.name).open("rb") as content:
                size = int.from_bytes(content.read(_SIZE_BYTES), "big")
                content.seek(_SIZE_BYTES + place * (DIGEST_BYTES + size))
                digest = content.read(DIGEST_BYTES)
                pad = content.read(size)
        except OSError:
            digest = b""
            pad = b""
        if digest and sha256(pad) == digest:
            return pad
        if digest or not place:
            self._remove(file)
        return None

    def digests(self, maker: PeerId, batch: Digest) -> list[Digest]:
        """Returns the digests of a batch's pads, in their order; none when the batch is not here, or damaged."""
        file = self._files.get((maker, batch))
        pad_digests = list[Digest]()
        if file is None:
            return []
        try:
            with (self._directory / file.name).open("rb") as content:
                size = int.from_bytes(content.read(_SIZE_BYTES), "big")
                while len(digest := content.read(DIGEST_BYTES)) == DIGEST_BYTES:
                    pad_digests.append(Digest(digest))
                    content.seek(size, os.SEEK_CUR)
        except OSError:
            return []
        return pad_digests

    def _add(self, file: _File) -> None:
        self._files[file.maker, file.batch] = file

    def _remove(self, file: _File) -> None:
        (self._directory / file.name).unlink(missing_ok=True)
        del self._files[file.maker, file.batch]


def _unavailable(path: Path, error: OSError) -> StorageUnavailable:
    return StorageUnavailable(f"{path}: {error.strerror}", hint="free space on the disk, or mount it")
