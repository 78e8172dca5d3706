"""Makes encryptions that can be made again from their seed, to the bit, on any machine.

They are like those of :meth:`PublicKey.encrypt`, but all randomness comes from the seed, by integers alone: logarithms and
cosines differ between machines in the last place. An error is a sum of four uniform integers with the deviation that the key asks
for.
"""

import hashlib
import math
from collections.abc import Callable
from functools import partial

import numpy as np

from veil.secrecy.fhe.encryption import ring, vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey

_SUMMED = 4


def zeros(key: PublicKey, count: int, seed: bytes) -> ring.Polynomial:
    """Returns RLWE ciphertexts (count, mask and body, N) of zero."""
    return key.multiples(_ternary(seed, count)) + _errors(seed, count, key.deviation)


def opening(seed: bytes, deviation: float) -> tuple[ring.Small, ring.Small, ring.Small]:
    """Returns a fresh ciphertext's factors (N), errors (mask and body, N) and random values 0..31 (N), all from its seed."""
    table = np.frombuffer(_stream(b"table", seed, vectors.DIMENSION), np.uint8).astype(np.int64) % 32
    return _ternary(seed, 1)[0], _errors(seed, 1, deviation)[0].view(np.int64), table


def _ternary(seed: bytes, count: int) -> ring.Small:
    """Returns uniform -1, 0, 1, from the stream's first bytes below 255."""
    needed = count * vectors.DIMENSION
    stream = np.frombuffer(_stream(b"factors", seed, needed + needed // 32 + 64), np.uint8)
    kept = stream[stream < 255][:needed]
    return (kept % 3).astype(np.int64).reshape(count, vectors.DIMENSION) - 1


def _errors(seed: bytes, count: int, deviation: float) -> ring.Polynomial:
    return errors(partial(_stream, b"errors", seed), (count, 2, vectors.DIMENSION), deviation)


def errors(random: Callable[[int], bytes], shape: tuple[int, ...], deviation: float) -> ring.Polynomial:
    """Returns errors that are sums of uniform integers, made of ``random(size)``. A term in -h..h-1 has the variance h^2 / 3."""
    half = round(deviation * 2.0**64 * math.sqrt(3 / _SUMMED))
    words = np.frombuffer(random(4 * _SUMMED * math.prod(shape)), "<u4").astype(np.uint64).reshape(_SUMMED, *shape)
    sums = (words * np.uint64(2 * half) >> np.uint64(32)).sum(axis=0, dtype=np.uint64)
    centred: ring.Polynomial = sums - np.uint64(_SUMMED * half - _SUMMED // 2)
    return centred


def _stream(what: bytes, seed: bytes, size: int) -> bytes:
    return hashlib.shake_256(b"veil/repeatable/1 " + what + b" " + seed).digest(size)
