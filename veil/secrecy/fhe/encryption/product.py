"""Computes a candidate's answer to a demand that is a table, too: one coefficient of the product of two ciphertexts.

Where a demand comes as a difference under a pad, both sides are RLWE ciphertexts of 2048 values modulo 32, and nothing that was
not proven reaches a circuit. The demand's table M is the sum of X^-slot, so that M times a candidate's table has the sum of the
selected slots as its constant coefficient, and the sum of those k further as its k-th.

A ciphertext's phase is B - A s modulo 2^64. Taken over the integers it is its message and multiples of 2^64 besides, and so the
product of two phases, times 32 / 2^64, has the phase of both messages' product (the scheme of Brakerski, Fan and Vercauteren).
The multiples cost noise. They are smallest for a secret that is as often below 0 as above: so all is written in t = 2 s - u, u
being the polynomial of ones. The product has a part that *meets* t^2 (is multiplied by it); with the encrypted square, that
becomes a ciphertext under s as any other.

Everything is integers modulo 2^64: any two machines get the same bits, from any ciphertexts.
"""

import math
from collections.abc import Sequence
from functools import cached_property

import numpy as np
import numpy.typing as npt

from veil.errors import CiphertextInvalid
from veil.secrecy.fhe.encryption import ring, vectors
from veil.secrecy.fhe.encryption.openings import PHASES
from veil.secrecy.fhe.encryption.publickey import SQUARE_SHIFTS, PublicKey

NOISE_LOG2 = 50.7
"""A selected sum has at most this standard deviation (log2), on a torus of 2^64; a value may be off by 2^58.

:func:`noise_deviation` derives it.
"""

UNUSUAL = 20.0
"""The square of a key's strongest wave is at most this many times its mean. One random key in e^20 exceeds that."""

_SENT = vectors.TELEMETRY_BITS
_LOW = 17
"""Words of up to 33 bits are multiplied in two digits, and the lower one has this many bits: two products of 2048 terms, 2^16
times 2^16, are 2^44."""

_SQUARE_DIGIT = SQUARE_SHIFTS[0] - SQUARE_SHIFTS[1]
_SCALE = np.uint64(3)
"""Twice a phase is divided by 2^32 on either side, and 32 / 2^64 of their product is wanted: 2^3."""


class TableSelector:
    """Selects as :class:`.fhe.encryption.selection.Selector` does, for a demand (mask and body, N) that is a table."""

    def __init__(self, key: PublicKey, demand: ring.Polynomial) -> None:
        """Raises CiphertextInvalid for a key without its square."""
        if key.square is None:
            raise CiphertextInvalid("a demand that is a table, under a key without its square", hint="encrypt it for the epoch")
        self._square = key.square
        self._square_masks = ring.spectra(key.square_masks)
        words = _doubled(demand)
        self._body = words[1].view(np.uint64)
        self._factors = ring.Spectra(ring.transformed(_digits(words, _LOW)), (0, _LOW))

    @cached_property
    def _mask(self) -> ring.Spectra:
        return ring.Spectra(self._factors.values[:1], self._factors.shifts)

    def select(self, tables: ring.Polynomial, shifts: Sequence[int] = (0,)) -> npt.NDArray[np.uint64]:
        """Returns sums of the slots that are ``shifts`` after the selected ones, from tables (n, mask and body, N).

        They are LWE rows (shifts, n, N + 1), all from one product.
        """
        words = _doubled(tables)
        digits = np.moveaxis(_digits(words, _LOW), -2, -3)  # (n, digits, mask and body, N)
        crossed = np.uint64(0) - self._product(self._factors, digits[..., ::-1, :])  # the part that is multiplied by t
        squared = self._product(self._mask, digits[..., :1, :])  # the part that is multiplied by t^2
        highest = (squared + np.uint64(1 << (SQUARE_SHIFTS[-1] - 1))).view(np.int64) >> SQUARE_SHIFTS[-1]
        square_digits = np.ascontiguousarray(_digits(highest, _SQUARE_DIGIT)[..., ::-1, :])
        masks = ring.sum_of_products(self._square_masks, square_digits) - (crossed << np.uint64(1))
        constant = words[:, 1].view(np.uint64)
        flat = square_digits.view(np.uint64).reshape(len(square_digits), -1)
        ones = ring.times_ones(crossed)
        rows = []
        for shift in shifts:
            body = (constant @ ring.row(self._body, shift)) << _SCALE
            body += flat @ ring.row(self._square, shift).reshape(-1) - ones[:, shift]
            rows.append(np.concatenate([ring.row(masks, shift), body[:, None]], axis=1))
        return np.stack(rows)

    @staticmethod
    def _product(factors: ring.Spectra, digits: ring.Small) -> ring.Polynomial:
        """Returns the product of ``factors`` with words in digits (n, digits, terms, N), in the scale of phases."""
        products = ring.sum_of_products(factors, digits)
        return (products[:, 0] + (products[:, 1] << np.uint64(_LOW))) << _SCALE


def _doubled(ciphertexts: ring.Polynomial) -> ring.Small:
    """Returns small integers a, b (..., mask and body, N): b - a t is twice the phase, in units of 2^32 and modulo 2^33."""
    sent = ciphertexts.view(np.int64) >> (64 - _SENT)
    bodies = 2 * sent[..., 1, :] - ring.times_ones(sent[..., 0, :].view(np.uint64)).view(np.int64)
    half = 1 << _SENT
    return np.stack([sent[..., 0, :], ((bodies + half) & (2 * half - 1)) - half], axis=-2)


def _digits(words: ring.Small, bits: int) -> ring.Small:
    """Splits words into two digits (..., lower and upper, N); the lower one has ``bits`` bits and is centred."""
    half = 1 << (bits - 1)
    low = ((words + half) & (2 * half - 1)) - half
    return np.stack([low, (words - low) >> bits], axis=-2)


def multiples_deviation() -> float:
    """Returns the deviation of a phase over the integers, in units of 2^64.

    Half of a uniform mask meets t, and a uniform body stands alone.
    """
    return math.sqrt(vectors.DIMENSION / 48 + 1 / 12)


def noise_deviation(key: PublicKey, unusual: float = UNUSUAL) -> float:
    """Bounds the noise deviation of a selected sum, of 2^64; with 1 for ``unusual``, the bound holds for most keys.

    Each ciphertext's own noise, most of which is what the wire rounds off, meets the other's multiples and is 32 times as large.
    Half of it is errors that met t, as those multiples did: its square counts twice. The other half is errors that met u, nearly
    all of which is u's lowest wave: it counts as much as that of t happens to be strong. What is below the digits that meet the
    square is little.
    """
    degree = vectors.DIMENSION
    own = (key.noise_deviation * 2.0**64) ** 2 + (degree / 2 + 1) * 2.0 ** (2 * (64 - _SENT)) / 12
    below = degree**2 * 2.0 ** (2 * SQUARE_SHIFTS[-1]) / 12
    return math.sqrt(2 * degree * (PHASES * multiples_deviation()) ** 2 * own * (1 + unusual / 2) + below)
