"""Records everything that other nodes are sent, for audits that search it for leaks.

Both processes write into one file, so each message is there twice: as libp2p gets it (before Noise, after sealing), and, with
``opened:`` before the protocol, as the receiver has it once it has opened what was sealed to it. What is sealed to another node
stays sealed in both. A record is 4 bytes of length and a CBOR array ``[receiver, protocol, bytes]``. Capturing is off unless
asked for. It is not for production, where it would only fill the disk.
"""

import struct
from pathlib import Path

import cbor2

from veil.base.types import PeerId


class Capture:
    """Appends to one file; each record is written at once, so that a killed process loses nothing before it."""

    def __init__(self, path: Path) -> None:
        self._file = path.open("ab", buffering=0)

    def record(self, receiver: PeerId, protocol: str, content: bytes) -> None:
        record = cbor2.dumps([receiver, protocol, content])
        self._file.write(struct.pack(">I", len(record)) + record)

    def close(self) -> None:
        self._file.close()
