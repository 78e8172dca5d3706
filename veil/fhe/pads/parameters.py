"""Sets the figures of a batch of pads and of its proof. docs/internals/pads.md derives them; tests check what it says of them."""

import math

from veil.fhe.encryption import vectors
from veil.fhe.encryption.publickey import PublicKey

PADS = 256
"""A batch has this many pads: a node can take part in as many rounds before it needs another one."""

ROWS = 128
"""The proof has this many rows: a pad that its maker cannot open gets by with probability 2^-ROWS a try."""

PAD_BITS = 48
"""This many bits of each coefficient of a pad are sent; what is rounded off is about as large as its own noise."""

R_SUM = PADS
"""Sums of the pads' ternary factors reach at most this."""

ERROR_SUM = 1 << 23
"""Sums of the pads' errors stay below this: twenty of their standard deviations."""

R_LOG2, MASK_ERROR_LOG2, BODY_ERROR_LOG2 = 27, 42, 47
"""The proof's own factors and errors are uniform between -2^n and 2^n - 1: wide enough to hide those sums in one of three tries,
narrow enough for the noise that a pad may have by its proof. An error of the body is noise once, one of the mask 2^10 times."""

LENGTHS = (5400.0, 1.72e8, 1.72e8)
"""These bound the lengths of a proof's sums of factors, mask errors and body errors, all rows together: a sixth more than they
have on average. None is ever longer, as long as random numbers are random."""

DEVIATIONS = (16 * LENGTHS[0], 16 * LENGTHS[1], 100 * LENGTHS[2])
"""The narrow proof's blinds have these deviations. Twice as large costs half of the tries that are thrown away, and twice the
noise."""

TAIL = 12.0
"""Answers hide what they should but for those that are so many deviations away: 2^-107 of them."""

AMPLITUDE_MAX = 5 * math.sqrt(vectors.DIMENSION)
"""An answer's transform has at most this amplitude, in deviations of its blind. One honest proof in 180,000 has a larger one, and
is made again."""

TRIES_MAX = 300
"""A prover tries this often. Three of five tries fail by chance: all of them fail only if the random numbers are broken."""


def narrow_noise_length(key: PublicKey) -> float:
    """Bounds the length of the noise of all slots of a pad with a narrow proof, as one vector, of 2^64.

    Transforms of what can be extracted are below twice AMPLITUDE_MAX. They meet the key's error and the secret, whose lengths
    honest keys exceed by a tenth with probability 2^-60 at most.
    """
    degree = vectors.DIMENSION
    met = (1.1 * key.deviation * 2.0**64 * math.sqrt(degree), 1.1 * math.sqrt(degree / 2), 1.0)
    return sum(2 * AMPLITUDE_MAX * deviation * length for deviation, length in zip(DEVIATIONS, met, strict=True))


def noise_max(key: PublicKey) -> float:
    """Returns the noise that a slot of a proven pad can have at the very most, of 2^64.

    Extracted factors and errors are differences of two answers, so below 2^(n + 1). The key's error meets the factors, the secret
    the mask's errors; of both, sums of absolute values that honest keys exceed with probability 2^-60 at most (nine deviations).
    """
    degree = vectors.DIMENSION
    error_norm = key.deviation * 2.0**64 * (degree * math.sqrt(2 / math.pi) + 9 * math.sqrt(degree * (1 - 2 / math.pi)))
    secret_norm = degree / 2 + 9 * math.sqrt(degree) / 2
    return 2.0 ** (R_LOG2 + 1) * error_norm + 2.0 ** (MASK_ERROR_LOG2 + 1) * secret_norm + 2.0 ** (BODY_ERROR_LOG2 + 1)
