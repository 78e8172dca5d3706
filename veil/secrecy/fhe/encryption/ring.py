"""Does exact, vectorised arithmetic in Z_2^64[X]/(X^N+1), and draws the randomness of encryption.

Products with small integers go through floating-point FFTs of limbs that are narrow enough for every sum to be exact: all
machines get the same integers. All randomness is the operating system's.
"""

import math
import os
from dataclasses import dataclass
from functools import cache

import numpy as np
import numpy.typing as npt

Polynomial = npt.NDArray[np.uint64]
"""A polynomial has its coefficients in the last axis, from the constant one."""

Small = npt.NDArray[np.int64]

WORDS = (0, 16, 32, 48)
"""Whole words that are multiplied by -1, 0, 1 are cut into limbs of 16 bits: sums of 2048 products stay below 2^28."""

_TWO_64 = 2.0**64


@dataclass(frozen=True)
class Spectra:
    """Holds polynomials that are cut into limbs and transformed, for products with many others.

    ``values`` is (..., limbs, N / 2), by :func:`transformed`; limb i has the bits from ``shifts[i]`` on.
    """

    values: npt.NDArray[np.complex128]
    shifts: tuple[int, ...]


def spectra(words: Polynomial, shifts: tuple[int, ...] = WORDS) -> Spectra:
    """Returns limbs of equal width from each of ``shifts`` to the next; what is below the first one must be 0."""
    width = shifts[1] - shifts[0]
    starts = np.array(shifts, dtype=np.uint64)
    limbs = (words[..., None, :] >> starts[:, None]) & np.uint64((1 << width) - 1)
    return Spectra(transformed(limbs), shifts)


def sum_of_products(factors: Spectra, small: Small) -> Polynomial:
    """Returns ``sum over i of polynomial[i] * small[..., i, :]`` mod X^N+1 and 2^64.

    ``factors`` has the shape (terms, limbs, N / 2). The result is exact while terms * N * 2^(a limb's width) * max |small| is at
    most 2^44: the transforms' rounding stays far below 1/2 then, for any coefficients (Higham, "Accuracy and Stability of
    Numerical Algorithms", chapter 24).
    """
    spectrum = np.einsum("tlk,...tk->...lk", factors.values, transformed(small))
    wrapped = np.rint(_coefficients(spectrum)).astype(np.int64).view(np.uint64)
    starts = np.array(factors.shifts, dtype=np.uint64)
    product: Polynomial = (wrapped << starts[:, None]).sum(axis=-2, dtype=np.uint64)
    return product


def word_spectra(factors: Polynomial) -> Spectra:
    """Prepares polynomials (terms, N) of whole words for :func:`word_products`: each once for every digit of the other factor."""
    return spectra((factors[:, None] << np.array(WORDS, dtype=np.uint64)[:, None]).reshape(-1, factors.shape[-1]))


def word_products(factors: Spectra, words: Polynomial) -> Polynomial:
    """Returns ``sum over i of factor[i] * words[..., i, :]`` mod X^N+1 and 2^64; exact while terms * N is at most 2048.

    The words are cut into digits from -2^15 to 2^15 - 1, which are small enough for :func:`sum_of_products`.
    """
    raised = (words + np.uint64(0x8000_8000_8000_8000)).astype("<u8", copy=False)
    digits = raised.view("<u2").reshape(*words.shape, len(WORDS)).swapaxes(-1, -2).astype(np.int64, order="C") - 0x8000
    return sum_of_products(factors, digits.reshape(*words.shape[:-2], -1, words.shape[-1]))


@cache
def _twist(degree: int) -> npt.NDArray[np.complex128]:
    """Returns the first half of the powers of a root w of X^N + 1, w = exp(-i pi / N)."""
    twist: npt.NDArray[np.complex128] = np.exp(-1j * np.pi * np.arange(degree // 2) / degree)
    return twist


def transformed(numbers: npt.NDArray[np.int64] | Polynomial) -> npt.NDArray[np.complex128]:
    """Returns the values (..., N / 2) of real polynomials (..., N) at w, w^5, w^9, ….

    The other roots of X^N + 1 have their conjugates. As w^(N/2) = -i at all the chosen roots, both halves of the coefficients fit
    into one transform of N / 2 points.
    """
    half = numbers.shape[-1] // 2
    folded = numbers[..., :half] - 1j * numbers[..., half:]
    values: npt.NDArray[np.complex128] = np.fft.fft(folded * _twist(2 * half))
    return values


def _coefficients(values: npt.NDArray[np.complex128]) -> npt.NDArray[np.float64]:
    """Inverts :func:`transformed`."""
    folded = np.fft.ifft(values) * _twist(2 * values.shape[-1]).conj()
    return np.concatenate([folded.real, -folded.imag], axis=-1)


def negacyclic_product(a: Polynomial, small: Small) -> Polynomial:
    """Returns ``a(X) * small(X)`` mod X^N+1 and 2^64 for coefficients of ``small`` in -1..1; N at most 2^20."""
    return sum_of_products(spectra(a[None]), small[..., None, :])


def row(polynomial: Polynomial, coefficient: int) -> Polynomial:
    """Returns the row whose scalar product with another polynomial's coefficients is that coefficient of their product."""
    return np.concatenate([polynomial[..., coefficient::-1], np.uint64(0) - polynomial[..., :coefficient:-1]], axis=-1)


def extract(a: Polynomial, b: Polynomial, coefficient: int) -> npt.NDArray[np.uint64]:
    """Extracts the LWE ciphertexts (..., N + 1), mask then body, of one coefficient of the RLWE ones (a, b): sample extraction.

    That coefficient of ``a * s`` is the scalar product of the mask with s (Chillotti and others 2020, section 4.2).
    """
    return np.concatenate([row(a, coefficient), b[..., coefficient : coefficient + 1]], axis=-1)


def monomials(exponents: tuple[int, ...], degree: int) -> Small:
    """Returns ``sum of X^-k`` over ``exponents`` k in 0..N-1; X^-k is -X^(N-k)."""
    polynomial = np.zeros(degree, dtype=np.int64)
    for exponent in exponents:
        polynomial[-exponent % degree] += -1 if exponent else 1
    return polynomial


def times_ones(polynomial: Polynomial) -> Polynomial:
    """Returns ``polynomial * (1 + X + X^2 + ...)`` mod X^N+1 and 2^64."""
    sums: Polynomial = np.cumsum(polynomial, axis=-1, dtype=np.uint64)
    return (sums << np.uint64(1)) - sums[..., -1:]


def gaussian(shape: int | tuple[int, ...], deviation: float) -> Polynomial:
    """Returns rounded, centred Gaussians in two's complement.

    ``deviation`` is a fraction of the torus (standard deviation / 2^64).
    """
    count = int(np.prod(shape))
    half = (count + 1) // 2
    draws = np.frombuffer(os.urandom(16 * half), dtype=np.uint64) >> np.uint64(11)
    uniform = (draws.astype(np.float64) + 1.0) / 2.0**53
    radius = np.sqrt(-2.0 * np.log(uniform[:half]))
    angle = 2.0 * math.pi * uniform[half:]
    normal = np.concatenate([radius * np.cos(angle), radius * np.sin(angle)])[:count].reshape(shape)
    words: Polynomial = np.rint(normal * (deviation * _TWO_64)).astype(np.int64).view(np.uint64)
    return words


def ternary(shape: int | tuple[int, ...]) -> Small:
    """Returns uniform -1, 0, 1: centred, so that the key's noise adds no bias."""
    count = int(np.prod(shape))
    kept = np.empty(0, dtype=np.uint8)
    while len(kept) < count:
        draws = np.frombuffer(os.urandom(count + 64), dtype=np.uint8)
        kept = np.concatenate([kept, draws[draws < 255]])
    return ((kept[:count] % 3).astype(np.int64) - 1).reshape(shape)


def uniform(shape: int | tuple[int, ...], log2: int) -> Small:
    """Returns uniform integers from -2^``log2`` to 2^``log2`` - 1."""
    words = np.frombuffer(os.urandom(8 * int(np.prod(shape))), dtype=np.int64)
    return (words >> (63 - log2)).reshape(shape)
