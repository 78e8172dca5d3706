"""Sets the figures of a batch of pads and of its proof. docs/internals/pads.md derives them; tests check what it says of them."""

import math
from dataclasses import dataclass

from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey

PADS = 256
"""A batch has this many pads: a node can take part in as many rounds before it needs another one."""

ROWS = 128
"""The proof has this many rows: a pad that its maker cannot open passes with probability 2^-ROWS in each try."""

PAD_BITS = 48
"""This many bits of each coefficient of a pad are sent; what is rounded off is about as large as its own noise."""

R_SUM = PADS
"""Sums of the pads' ternary factors reach at most this."""

ERROR_SUM = 1 << 23
"""Sums of the pads' errors stay below this: twenty of their standard deviations."""

R_LOG2 = 27
MASK_ERROR_LOG2 = 42
BODY_ERROR_LOG2 = 47
"""The proof's own factors and errors are uniform between -2^n and 2^n - 1: wide enough to hide those sums in one of three tries,
narrow enough for the noise that a pad may have by its proof. An error of the body is noise once, one of the mask 2^10 times."""

TAIL = 12.0
"""Answers hide the openings, except for answers that are this many deviations away: 2^-107 of them."""

TRIES_MAX = 600
"""A prover tries this often. Up to five of six tries fail by chance: all of them fail only if the random numbers are broken."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NarrowBounds:
    """Holds the figures of a narrow proof; each triple is for factors, mask errors and body errors."""

    version: int
    """A batch names its bounds by this number."""
    lengths: tuple[float, float, float]
    """The sums that a proof hides, all rows together, are never longer than this, unless the random numbers are broken."""
    widths: tuple[float, float, float]
    """Blinds are this many times as wide as those lengths. Narrower ones leave a pad less noise, and take more tries."""
    amplitude: float
    """No wave of an answer is larger than this many times the root mean square of its blind's waves."""

    @property
    def deviations(self) -> tuple[float, ...]:
        """Returns the standard deviations of the blinds."""
        return tuple(width * length for width, length in zip(self.widths, self.lengths, strict=True))

    @property
    def waves_max(self) -> tuple[float, ...]:
        """Returns the largest amplitudes that the transforms of an answer may have."""
        return tuple(self.amplitude * math.sqrt(vectors.DIMENSION) * deviation for deviation in self.deviations)


BOUNDS_128 = NarrowBounds(version=2, lengths=(5400.0, 1.72e8, 1.72e8), widths=(16, 16, 100), amplitude=5)
"""Pads under keys of 128 bits have these bounds."""

BOUNDS_132 = NarrowBounds(version=3, lengths=(5200.0, 3.56e8, 3.56e8), widths=(10, 10, 36), amplitude=4)
"""Keys of 132 bits have three times the noise, and so would a pad by its proof. Tighter bounds make up for most of that."""

_DEVIATION_128_MAX = 2.0**-49
"""Fresh noise is 2^-49.95 of the torus under keys of 128 bits, and 2^-48.32 under those of 132."""


def narrow_bounds(key: PublicKey) -> NarrowBounds:
    """Returns the bounds for pads under ``key``. The key decides, and a proof hashes the key: so it has no other bounds."""
    return BOUNDS_128 if key.deviation < _DEVIATION_128_MAX else BOUNDS_132
