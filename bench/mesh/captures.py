"""Reads the file in which :mod:`veil.cluster.mesh.capture` records what a node sends."""

import struct
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import cbor2

from veil.base.types import PeerId


class Captured(NamedTuple):
    """One write to one receiver's stream."""

    receiver: PeerId
    protocol: str
    content: bytes


def read_capture(path: Path, offset: int = 0) -> Iterator[Captured]:
    """All complete records of ``path`` from the byte ``offset`` on, in order."""
    with path.open("rb") as file:
        file.seek(offset)
        while len(head := file.read(4)) == 4:
            (length,) = struct.unpack(">I", head)
            record = file.read(length)
            if len(record) < length:
                return
            receiver, protocol, content = cbor2.loads(record)
            yield Captured(PeerId(receiver), protocol, content)
