"""Calls the compiled kernel, and does the cheap steps of a look-up around it in numpy."""

import ctypes
from pathlib import Path

import numpy as np

from veil.secrecy.fhe.circuits.keyset import LookUpSizes
from veil.secrecy.fhe.circuits.torus import Rows
from veil.secrecy.fhe.encryption.vectors import DIMENSION
from veil.secrecy.fhe.kernel import native
from veil.secrecy.fhe.kernel.roots import roots

SPARE_WORDS = 8
"""The kernel writes this many words after each polynomial of an accumulator."""

_IS_WIDE = {((1, 23), 1): False, ((4, 9), 2): True}
"""rotation.c is written for these decompositions and numbers of polynomials."""

_SWITCHES = ((5, 3), (5, 2))
"""key_switch.c is written for these decompositions."""


class KernelEngine:
    """Implements :class:`veil.secrecy.fhe.evaluation.engines.Engine`. Raises OSError if the library does not load."""

    def __init__(self, library: Path) -> None:
        self._library = ctypes.CDLL(str(library))
        native.call(self._library, "veil_set_roots", *roots())

    def to_fourier(self, sizes: LookUpSizes, rows: Rows, into: Rows, *, bits: int) -> None:
        assert rows.size == into.size == bits * _piece_words(sizes)
        assert into.ctypes.data % native.ALIGNMENT_BYTES == 0
        native.call(self._library, "veil_transform_key", into, rows, bits, _is_wide(sizes))

    def switch(self, sizes: LookUpSizes, key: Rows, rows: Rows) -> Rows:
        (levels, bits) = sizes.switch
        columns = sizes.dimension + 1
        assert sizes.switch in _SWITCHES
        assert (key.size, rows.shape[1]) == (DIMENSION * levels * columns, DIMENSION + 1)
        switched = np.empty((len(rows), columns), dtype=np.uint64)
        native.call(self._library, "veil_switch_keys", switched, rows, key, len(rows), columns, bits)
        return switched

    def bootstrap(self, sizes: LookUpSizes, key: Rows, rows: Rows, table: Rows) -> Rows:
        size = sizes.polynomial_size
        steps = sizes.dimension
        assert (key.size, rows.shape[1]) == (steps * _piece_words(sizes), steps + 1)
        powers = _highest_bits(rows, sizes.rotated_bits)
        accumulators = _accumulators(sizes, table, powers[:, -1])
        mask_powers = np.ascontiguousarray(powers[:, :-1])
        native.call(self._library, "veil_rotate", accumulators, key, mask_powers, len(rows), steps, _is_wide(sizes))
        return _first_coefficients(accumulators[..., :size])


def _is_wide(sizes: LookUpSizes) -> bool:
    return _IS_WIDE[sizes.bootstrap, sizes.polynomials]


def _piece_words(sizes: LookUpSizes) -> int:
    """Returns the size of the part of a bootstrapping key that encrypts one bit."""
    levels, _ = sizes.bootstrap
    return levels * (sizes.polynomials + 1) ** 2 * sizes.polynomial_size


def _highest_bits(rows: Rows, count: int) -> Rows:
    """Returns the highest ``count`` bits of each word, rounded to the nearest with ties upwards."""
    dropped = 64 - count
    return (rows + np.uint64(1 << (dropped - 1))) >> np.uint64(dropped)


def _accumulators(sizes: LookUpSizes, table: Rows, powers: Rows) -> Rows:
    """Returns for each power a ciphertext without a mask, whose body is ``table`` divided by that power of X."""
    size = sizes.polynomial_size
    shape = (len(powers), sizes.polynomials + 1, size + SPARE_WORDS)
    accumulators = native.aligned(8 * int(np.prod(shape))).reshape(shape)
    accumulators.fill(0)
    continued = np.concatenate((table, -table, table))
    for accumulator, power in zip(accumulators, powers.tolist(), strict=True):
        accumulator[-1, :size] = continued[power : power + size]
    return accumulators


def _first_coefficients(accumulators: Rows) -> Rows:
    """Returns the LWE ciphertext of each accumulator's coefficient 0 (sample extraction)."""
    masks = accumulators[:, :-1]
    bodies = accumulators[:, -1]
    reversed_masks = np.concatenate((masks[..., :1], -masks[..., :0:-1]), axis=2)
    return np.concatenate((reversed_masks.reshape(len(accumulators), DIMENSION), bodies[:, :1]), axis=1)
