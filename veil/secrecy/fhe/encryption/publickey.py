"""Adds public-key encryption to Concrete, which has none.

The circuits' input key is a binary vector of 2048 bits: read as a ring element s, one RLWE sample (a from a seed,
b = a*s + e) is a public key. (a*r + e1, b*r + e2 + m) with fresh r, e1, e2 encrypts 2048 coefficients m at once
(Joye, "TFHE Public-Key Encryption Revisited", 2024). The noise this adds is about 2^20 of 2^64.

The key comes with its encrypted square, which turns a product of two ciphertexts into an ordinary ciphertext again
(:mod:`veil.secrecy.fhe.encryption.product`).
"""

import hashlib
import math
import os
import struct
from dataclasses import dataclass
from functools import cached_property

import numpy as np
import numpy.typing as npt

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encryption import ring, vectors

_HEADER = struct.Struct(">4sBxHQId32s")
_MAGIC = b"VLPK"
_VERSION = 2
_VERSION_WITHOUT_SQUARE = 1
"""Keys without a square have this version: they belong to epochs in which no demand is a table."""

SQUARE_SHIFTS = (48, 32)
"""The square is stored once for each 16-bit digit that it is multiplied by, shifted to where that digit begins."""

_BYTES_WITHOUT_SQUARE = _HEADER.size + 8 * vectors.DIMENSION
_SIZES = {
    _VERSION_WITHOUT_SQUARE: _BYTES_WITHOUT_SQUARE,
    _VERSION: _BYTES_WITHOUT_SQUARE + len(SQUARE_SHIFTS) * 8 * vectors.DIMENSION,
}
"""A key of each version has this many bytes."""

_DEVIATION_MAX = 2.0**-40
"""A public key that asks for more noise than this is not one of ours, and would not decrypt."""


@dataclass(frozen=True)
class PublicKey:
    """Holds one epoch's public key."""

    epoch: int
    deviation: float
    """Fresh noise has this standard deviation, as a fraction of the torus: it is the circuits' own input parameter."""
    seed: bytes
    b: npt.NDArray[np.uint64]
    square: npt.NDArray[np.uint64] | None = None
    """Holds the bodies (SQUARE_SHIFTS, N) of encryptions of (2 s - u)^2, u being the polynomial of ones."""

    @cached_property
    def a(self) -> npt.NDArray[np.uint64]:
        mask: ring.Polynomial = _masks(b"veil/public-key-mask/1" + self.seed, 1)[0]
        return mask

    @cached_property
    def square_masks(self) -> npt.NDArray[np.uint64]:
        """Returns the masks (SQUARE_SHIFTS, N) of the encrypted square."""
        return _masks(b"veil/square-mask/1" + self.seed, len(SQUARE_SHIFTS))

    @cached_property
    def _spectra(self) -> tuple[ring.Spectra, ring.Spectra]:
        return ring.spectra(self.a[None]), ring.spectra(self.b[None])

    @cached_property
    def name(self) -> vectors.KeyName:
        return vectors.KeyName(self.epoch, hashlib.sha256(self.to_bytes()).digest()[:16])

    def to_bytes(self) -> bytes:
        version = _VERSION_WITHOUT_SQUARE if self.square is None else _VERSION
        header = _HEADER.pack(_MAGIC, version, 0, self.epoch, vectors.DIMENSION, self.deviation, self.seed)
        square = b"" if self.square is None else self.square.astype("<u8").tobytes()
        return header + self.b.astype("<u8").tobytes() + square

    @classmethod
    def from_bytes(cls, data: bytes) -> PublicKey:
        """Reads a key. Raises CiphertextInvalid unless ``data`` is a key of this version with usable parameters."""
        if len(data) not in _SIZES.values():
            raise CiphertextInvalid(f"a public key of {len(data)} bytes", hint="fetch the epoch's public key again")
        magic, version, zero, epoch, dimension, deviation, seed = _HEADER.unpack_from(data)
        is_known = (magic, zero, dimension) == (_MAGIC, 0, vectors.DIMENSION) and _SIZES.get(version) == len(data)
        if not is_known or not 0 < deviation <= _DEVIATION_MAX:
            raise CiphertextInvalid(
                "a public key of an unknown form", hint="check that veil has the version of the epoch's dealer"
            )
        b, *square = np.frombuffer(data, dtype="<u8", offset=_HEADER.size).astype(np.uint64).reshape(-1, vectors.DIMENSION)
        key = cls(epoch, deviation, seed, b, np.stack(square) if square else None)
        if key.to_bytes() != data:
            raise CiphertextInvalid("a public key that is not canonical", hint="check the epoch's publisher")
        return key

    def encrypt(self, plaintexts: ring.Polynomial) -> ring.Polynomial:
        """Returns fresh RLWE ciphertexts (..., 2, N), mask and body, of polynomials (..., N) of torus elements.

        Each takes about 1 ms.
        """
        noise = ring.gaussian((*plaintexts.shape[:-1], 2, plaintexts.shape[-1]), self.deviation)
        noise[..., 1, :] += plaintexts
        return self.multiples(ring.ternary(plaintexts.shape)) + noise

    def multiples(self, r: ring.Small) -> ring.Polynomial:
        """Returns ``a * r`` and ``b * r`` (..., 2, N), exactly, for ``r`` (..., N) with coefficients of at most 2^17."""
        factors = r[..., None, :]
        return np.stack([ring.sum_of_products(part, factors) for part in self._spectra], axis=-2)

    @property
    def noise_deviation(self) -> float:
        """Returns the noise deviation of a fresh ciphertext, as a fraction of the torus.

        The noise is e*r + e2 - e1*s, for ternary r and binary s.
        """
        return self.deviation * math.sqrt(vectors.DIMENSION * 2 / 3 + 1 + vectors.DIMENSION / 2)


def generate(secret: npt.NDArray[np.int64], deviation: float, epoch: int) -> PublicKey:
    """Makes a public key for the secret bits, and their square, in the ceremony."""
    if secret.shape != (vectors.DIMENSION,) or not np.isin(secret, (0, 1)).all():
        raise CiphertextInvalid(
            "the circuits' input key is not a ring key", hint="see the stated keys in veil.secrecy.fhe.circuits.keyset"
        )
    key = PublicKey(epoch, deviation, os.urandom(32), np.zeros(vectors.DIMENSION, dtype=np.uint64))
    b = ring.negacyclic_product(key.a, secret) + ring.gaussian(vectors.DIMENSION, deviation)
    signs = 2 * secret.astype(np.int64) - 1
    lifted = ring.negacyclic_product(signs.view(np.uint64), signs) << np.array(SQUARE_SHIFTS, dtype=np.uint64)[:, None]
    zeros = np.stack([ring.negacyclic_product(mask, secret) for mask in key.square_masks])
    return PublicKey(epoch, deviation, key.seed, b, zeros + ring.gaussian(zeros.shape, deviation) + lifted)


def split(content: bytes) -> list[bytes]:
    """Splits a file's content into the keys that follow one another in it."""
    keys = []
    while content:
        size = _SIZES.get(content[len(_MAGIC)] if len(content) > len(_MAGIC) else 0, len(content))
        keys.append(content[:size])
        content = content[size:]
    return keys


def _masks(label: bytes, count: int) -> ring.Polynomial:
    stream = hashlib.shake_256(label).digest(8 * count * vectors.DIMENSION)
    return np.frombuffer(stream, dtype="<u8").astype(np.uint64).reshape(count, vectors.DIMENSION)
