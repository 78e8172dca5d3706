"""Computes on vectors of encrypted numbers modulo 32: linear steps with numpy, and look-ups with an epoch's keys.

A number has four bits below a padding bit. Past the padding bit a look-up gives the negative of its table, so a table of 0 and 1
gives -1 there. A table of -1/2 and 1/2, with 1/2 added afterwards, gives 0 or 1 for every ciphertext (:meth:`Numbers.at_most`).

Members compare results byte for byte, also with members of other releases. Linear steps are exact modulo 2^64, so their order
is free. A look-up is not: other entries, or another offset, give other bytes even where they give the same number.
"""

import hashlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Protocol

import numpy as np
import numpy.typing as npt

from veil.secrecy.fhe.encoding import MESSAGE_BITS, VALUES

Rows = npt.NDArray[np.uint64]
"""Rows have LWE ciphertexts in the last axis: the mask, then the body."""

Integers = int | npt.NDArray[np.int64]

STEP = 1 << (63 - MESSAGE_BITS)
"""The number 1 is this much of the torus, which has 2^64."""

OUTPUT_STEP = 1 << 62
"""An output is a single bit, directly below the padding bit."""


class LookUps(Protocol):
    """Looks ciphertexts up in tables."""

    def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
        """Returns an encryption of one of ``entries`` for each row. They divide the first half of the torus evenly.

        A ``wide`` look-up takes the keys that leave little noise, which only the parameter set ``flooded`` has.
        """
        ...


@dataclass(frozen=True, slots=True, repr=False)
class Numbers:
    """Holds a vector of encrypted numbers. In a sum or a difference, a vector of one applies to every place."""

    rows: Rows
    keys: LookUps

    def __len__(self) -> int:
        return len(self.rows)

    def __getitem__(self, places: slice) -> Numbers:
        return self._with(self.rows[places])

    def __neg__(self) -> Numbers:
        return self._with(-self.rows)

    def __add__(self, other: Numbers | Integers) -> Numbers:
        return self._with(self.rows + other.rows) if isinstance(other, Numbers) else self._moved(_words(other, STEP))

    def __sub__(self, other: Numbers | Integers) -> Numbers:
        return self + -other

    def __mul__(self, factor: int) -> Numbers:
        return self._with(self.rows * _words(factor, 1))

    def __matmul__(self, weights: npt.NDArray[np.bool_]) -> Numbers:
        """Returns a sum for each column, of the places that are set in it."""
        return self._with(np.stack([self.rows[column].sum(axis=0) for column in weights.T]))

    def sum(self) -> Numbers:
        """Returns the sum, as a vector of one."""
        return self._with(self.rows.sum(axis=0, dtype=np.uint64, keepdims=True))

    def look_up(self, function: Callable[[Any], Any], *, signed: bool = False, step: int = STEP) -> Numbers:
        """Returns ``function`` of the numbers 0 to 15, or -8 to 7 if ``signed``, in units of ``step``.

        It takes one look-up a place. ``function`` takes and gives numpy arrays.
        """
        least = -VALUES // 2 if signed else 0
        entries = _words(function(np.arange(least, least + VALUES)), step)
        return self._with(self.keys.look_up((self - least).rows, entries))

    def at_most(self, limit: int, *, weight: int = 1) -> Numbers:
        """Returns ``weight`` for ``limit`` and the 15 numbers below it, and 0 for the 16 above. It takes one look-up a place.

        The result is one of these two whatever the ciphertext holds.
        """
        halves = self.look_up(lambda value: np.where(value <= limit, weight, -weight), step=STEP // 2)
        return halves._moved(_words(weight, STEP // 2))

    def capped(self, most: int) -> Numbers:
        """Returns the number, or ``most`` where that is less. It takes one look-up a place, and numbers 0 to 15 only."""
        return self.look_up(lambda value: np.minimum(value, most))

    def constant(self, number: int) -> Numbers:
        """Returns a public number, as a vector of one."""
        return self._with(np.zeros_like(self.rows[:1])) + number

    def drawn(self, count: int, *, below: int) -> Numbers:
        """Returns ``count`` uniform numbers from 0 to ``below`` - 1, which is 1 or 3. It takes one look-up for each.

        A hash of these ciphertexts is read as further ciphertexts. So every evaluator gets the same numbers, and it takes the
        secret key to know or to steer them. The table is closed under negation, because the phases are anywhere.
        """
        hashed = hashlib.shake_256(b"veil/ties/1" + self.rows.astype("<u8").tobytes()).digest(count * self.rows[0].nbytes)
        random_phases = self._with(np.frombuffer(hashed, "<u8").reshape(count, -1))
        centred = random_phases.look_up(lambda value: 2 * (value * below // VALUES) - (below - 1), step=STEP // 2)
        return centred._moved(_words(below - 1, STEP // 2))

    def quietened(self) -> Numbers:
        """Returns the same output bits with far less noise, under the outputs' key. It takes one wide look-up a place."""
        return self._with(self.keys.look_up(self.rows, _words(np.arange(2), OUTPUT_STEP), wide=True))

    def _with(self, rows: Rows) -> Numbers:
        return Numbers(rows, self.keys)

    def _moved(self, words: Rows) -> Numbers:
        rows = self.rows.copy()
        rows[:, -1] += words
        return self._with(rows)


def joined(parts: Sequence[Numbers]) -> Numbers:
    """Returns the vectors one after the other."""
    return Numbers(np.concatenate([part.rows for part in parts]), parts[0].keys)


def _words(numbers: Integers, step: int) -> Rows:
    """Returns ``numbers`` times ``step``, modulo 2^64."""
    return np.array(numbers, dtype=np.int64, ndmin=1).view(np.uint64) * np.uint64(step)
