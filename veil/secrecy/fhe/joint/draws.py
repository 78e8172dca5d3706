"""Derives all that a dealer draws in a run from one seed, so that others can repeat the run once the seed is opened.

Only integers are involved: every machine gets the same bits.
"""

import hashlib

import numpy as np
import numpy.typing as npt
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

Bits = npt.NDArray[np.uint8]
"""Each element is 0 or 1."""


class Draws:
    """Gives the stream of AES-256 in counter mode under ``key``, each byte once."""

    def __init__(self, key: bytes) -> None:
        self._stream = Cipher(algorithms.AES(key), modes.CTR(bytes(16))).encryptor()

    def take(self, size_bytes: int) -> bytes:
        return self._stream.update(bytes(size_bytes))

    def bits(self, count: int) -> Bits:
        return np.frombuffer(self.take(count), np.uint8) & np.uint8(1)


def derived(*names: bytes) -> bytes:
    """Returns 32 bytes that depend on all ``names``, and on where each of them ends."""
    return hashlib.sha256(b"veil/joint-keys/1" + b"".join(len(name).to_bytes(4, "big") + name for name in names)).digest()
