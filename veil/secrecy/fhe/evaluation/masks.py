"""Computes the masks of a compressed evaluation key from its seed, as Concrete does.

They are one stream of AES under the seed. Concrete computes that stream without the processor's instructions for AES, which takes
seconds; here OpenSSL computes the same bytes.
"""

from collections.abc import Iterator

import numpy as np
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.values import SEED_WORDS

PIECE_WORDS = 1 << 15
"""Masks are made in pieces of about this size, which stay in the processor's cache."""

SEED_BYTES = 8 * SEED_WORDS
_BLOCK_BYTES = 16
_SKIPPED_BYTES = 1
"""Concrete's generator begins with the second byte of its stream."""


def masks_of(seed: bytes, count: int, *, mask_words: int, together: int) -> Iterator[tuple[slice, Rows]]:
    """Yields the place and masks of a multiple of ``together`` ciphertexts at a time; each piece overwrites the last.

    The first SEED_BYTES of ``seed`` count. Block i of the stream is the encryption of i, as 16 bytes from the lowest.
    """
    step = together * max(1, PIECE_WORDS // (together * mask_words))
    cipher = Cipher(algorithms.AES(seed[:SEED_BYTES]), modes.ECB()).encryptor()  # noqa: S305 (of counters)
    blocks = np.arange(8 * step * mask_words // _BLOCK_BYTES + 2, dtype="<u8")
    counters = np.zeros((len(blocks), 2), dtype="<u8")
    stream = bytearray(_BLOCK_BYTES * (len(blocks) + 1))
    for start in range(0, count, step):
        stop = min(start + step, count)
        first, offset = divmod(_SKIPPED_BYTES + 8 * start * mask_words, _BLOCK_BYTES)
        np.add(blocks, np.uint64(first), out=counters[:, 0])
        cipher.update_into(counters.data.cast("B"), stream)
        yield slice(start, stop), np.frombuffer(stream, "<u8", (stop - start) * mask_words, offset).reshape(-1, mask_words)
