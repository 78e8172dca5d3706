"""Blinds hide the openings in a proof's answers. This module draws them, and says which answers are safe to send and valid.

Wide blinds are uniform. Narrow ones are Gaussians of a few times the length of what they hide, and an answer is thrown away with
the probability that makes all answers alike. The noise that a narrow proof allows is small enough for pads that are multiplied
with each other. docs/internals/pads.md derives the figures.
"""

import math
import os
from typing import Protocol

import numpy as np

from veil.secrecy.fhe.encoding import MESSAGE_BITS
from veil.secrecy.fhe.encryption import ring, vectors
from veil.secrecy.fhe.encryption.openings import PHASES, PadOpenings
from veil.secrecy.fhe.pads.parameters import (
    BODY_ERROR_LOG2,
    ERROR_SUM,
    MASK_ERROR_LOG2,
    R_LOG2,
    R_SUM,
    TAIL,
    NarrowBounds,
)

_ERROR_LOG2 = (MASK_ERROR_LOG2, BODY_ERROR_LOG2)


class Blinding(Protocol):
    """Hides openings in one way; a batch that is proven with it has its ``version``."""

    version: int

    def draw(self, rows: int) -> PadOpenings: ...

    def keeps(self, answers: PadOpenings, hidden: PadOpenings) -> bool:
        """True if the answers, which are ``hidden`` plus blinds, may be shown: then they are as likely whatever is hidden."""
        ...

    def holds(self, answers: PadOpenings) -> bool:
        """True if the answers are as small as they have to be."""
        ...


class Wide:
    version = 1

    def draw(self, rows: int) -> PadOpenings:
        shape = (rows, vectors.DIMENSION)
        errors = np.stack([ring.uniform(shape, log2) for log2 in _ERROR_LOG2], axis=1)
        return PadOpenings(ring.uniform(shape, R_LOG2), errors, _tables(rows))

    def keeps(self, answers: PadOpenings, hidden: PadOpenings) -> bool:
        return self.holds(answers)

    def holds(self, answers: PadOpenings) -> bool:
        """True if the answers are within the bounds in which each is equally likely whatever the openings are.

        That holds if the openings' sums are within R_SUM and ERROR_SUM.
        """
        inside = _is_inside(answers.r, (1 << R_LOG2) - R_SUM)
        return inside and all(
            _is_inside(answers.errors[:, part], (1 << log2) - ERROR_SUM) for part, log2 in enumerate(_ERROR_LOG2)
        )


class Narrow:
    def __init__(self, bounds: NarrowBounds) -> None:
        self._bounds = bounds
        self.version = bounds.version

    def draw(self, rows: int) -> PadOpenings:
        blinds = [
            ring.gaussian((rows, vectors.DIMENSION), deviation / 2.0**64).view(np.int64) for deviation in self._bounds.deviations
        ]
        return PadOpenings(blinds[0], np.stack(blinds[1:], axis=1), _tables(rows))

    def keeps(self, answers: PadOpenings, hidden: PadOpenings) -> bool:
        """Keeps answers with probability f(z) / (M g(z)).

        f is the density of a blind, and g that of a blind moved by what it hides.
        """
        moved = 0.0
        least = 0.0
        parts = zip(_parts(answers), _parts(hidden), self._bounds.deviations, self._bounds.lengths, strict=True)
        for answer, secret, deviation, length in parts:
            own = secret.astype(np.float64).ravel() / deviation
            square = float(own @ own)
            if square > (length / deviation) ** 2:
                return False
            moved += float(answer.astype(np.float64).ravel() @ own) / deviation - square / 2
            least += (length / deviation) ** 2
        uniform = (int.from_bytes(os.urandom(7), "big") + 1) / 2.0**56
        return math.log(uniform) <= -moved - TAIL * math.sqrt(least) - least / 2 and self.holds(answers)

    def holds(self, answers: PadOpenings) -> bool:
        """True if no value of their transforms is larger than chance makes it: a few strong waves would add up in products."""
        parts = zip(_parts(answers), self._bounds.waves_max, strict=True)
        return all(np.abs(ring.transformed(part)).max() <= wave for part, wave in parts)


WIDE = Wide()


def _parts(openings: PadOpenings) -> tuple[ring.Small, ring.Small, ring.Small]:
    return openings.r, openings.errors[:, 0], openings.errors[:, 1]


def _tables(rows: int) -> ring.Small:
    return ring.uniform((rows, vectors.DIMENSION), MESSAGE_BITS) + PHASES // 2


def _is_inside(words: ring.Small, bound: int) -> bool:
    return bool(-bound <= words.min() and words.max() < bound)
