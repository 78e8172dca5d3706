"""Gives an evaluator its seeded keys each time it expands them: from the node's file where there is one, else from memory."""

import contextlib
import hashlib
import os
from collections.abc import Iterator
from pathlib import Path

from veil.errors import FheUnavailable
from veil.fhe import values

SEED_BYTES = 8 * values.SEED_WORDS


class KeySource:
    """Reads the bodies of one seeded key, which are at ``offset`` of the open file ``descriptor`` if that is given."""

    def __init__(self, key: values.SeededKey, descriptor: int | None = None, offset: int = 0) -> None:
        bodies = memoryview(key.payload)[SEED_BYTES:]
        self.params, self.seed, self.size_bytes = key.params, key.payload[:SEED_BYTES], len(bodies)
        self._source = bodies if descriptor is None else descriptor
        self._offset = offset
        self._digest = hashlib.sha256(bodies).digest()

    def bodies(self, piece_bytes: int) -> Iterator[bytes | memoryview]:
        """Yields the bodies in pieces. Raises FheUnavailable, at the latest in place of the end, if the file has changed."""
        starts = range(0, self.size_bytes, piece_bytes)
        if isinstance(self._source, memoryview):
            yield from (self._source[start : start + piece_bytes] for start in starts)
            return
        hasher = hashlib.sha256()
        for start in starts:
            wanted = min(piece_bytes, self.size_bytes - start)
            piece = os.pread(self._source, wanted, self._offset + start)
            if len(piece) < wanted:
                break
            hasher.update(piece)
            yield piece
        if hasher.digest() != self._digest:
            raise FheUnavailable("the file of the evaluation keys has changed", hint="the node fetches it again; check its disk")


def key_sources(serialized: bytes, file: Path | None) -> list[list[KeySource]]:
    """Returns the keys of each kind. If ``file`` has the same bytes they hold no copy; it stays open, so it may be removed."""
    descriptor = None
    with contextlib.suppress(OSError):
        if file is not None and file.read_bytes() == serialized:
            descriptor = os.open(file, os.O_RDONLY)

    def source(key: values.SeededKey) -> KeySource:
        offset = serialized.find(key.payload[:SEED_BYTES])
        is_whole = offset >= 0 and serialized.startswith(key.payload, offset)
        return KeySource(key, descriptor if is_whole else None, offset + SEED_BYTES)

    return [list(map(source, kind)) for kind in values.seeded_keys(serialized)]
