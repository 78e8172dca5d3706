"""Defines an *opening*: the factors, errors and table that a ciphertext was made of.

A party that knows an opening whose values are all small knows what the ciphertext holds.
"""

from dataclasses import dataclass

import numpy as np

from veil.secrecy.fhe.encoding import MESSAGE_BITS
from veil.secrecy.fhe.encryption import repeatable, ring, vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey

PHASES = 1 << (MESSAGE_BITS + 1)
"""A slot can have this many values, counting the padding bit."""

_R_DIGIT_BITS = 14
"""Factors of an answer are multiplied in two digits: products are exact for factors of at most 2^17."""


@dataclass(frozen=True, slots=True)
class PadOpenings:
    """Holds one opening in each row."""

    r: ring.Small
    """The factors have the shape (n, N)."""
    errors: ring.Small
    """The errors have the shape (n, mask and body, N)."""
    tables: ring.Small
    """The tables have the shape (n, N), with 0..PHASES-1 in a slot."""

    def encrypt(self, key: PublicKey) -> ring.Polynomial:
        """Returns the ciphertexts (n, mask and body, N)."""
        low = ((self.r + (1 << (_R_DIGIT_BITS - 1))) & ((1 << _R_DIGIT_BITS) - 1)) - (1 << (_R_DIGIT_BITS - 1))
        high = (self.r - low) >> _R_DIGIT_BITS
        ciphertexts = self.errors.view(np.uint64).copy()
        ciphertexts[:, 1] += vectors.encode(self.tables.astype(np.uint8))
        for row, ciphertext in enumerate(ciphertexts):  # one at a time: transforms of all at once take 150 MB, and longer
            ciphertext += key.multiples(low[row])
            if high[row].any():
                ciphertext += key.multiples(high[row]) << np.uint64(_R_DIGIT_BITS)
        return ciphertexts


def drawn(key: PublicKey, seeds: tuple[bytes, ...]) -> PadOpenings:
    """Returns fresh openings of random tables, each from a seed alone: the seed is enough to make the ciphertext again."""
    parts = [repeatable.opening(seed, key.deviation) for seed in seeds]
    r, errors, tables = (np.stack(part) for part in zip(*parts, strict=True))
    return PadOpenings(r, errors, tables)
