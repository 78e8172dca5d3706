"""Bounds the noise that a pad can have if its proof holds."""

import math

from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.pads.parameters import BODY_ERROR_LOG2, MASK_ERROR_LOG2, R_LOG2, narrow_bounds


def narrow_noise_length(key: PublicKey) -> float:
    """Bounds the length of the noise of all slots of a pad with a narrow proof, as one vector, of 2^64.

    Transforms of what can be extracted are below twice those of an answer. They meet the key's error and the secret, whose
    lengths honest keys exceed by a tenth with probability 2^-28 at most.
    """
    degree = vectors.DIMENSION
    met = (1.1 * key.deviation * 2.0**64 * math.sqrt(degree), 1.1 * math.sqrt(degree / 2), 1.0)
    return sum(2 * wave * length for wave, length in zip(narrow_bounds(key).waves_max, met, strict=True))


def noise_max(key: PublicKey) -> float:
    """Returns the noise that a slot of a proven pad can have at the very most, of 2^64.

    Extracted factors and errors are differences of two answers, so below 2^(n + 1). The key's error meets the factors, the secret
    the mask's errors; of both, sums of absolute values that honest keys exceed with probability 2^-60 at most (nine deviations).
    """
    degree = vectors.DIMENSION
    error_norm = key.deviation * 2.0**64 * (degree * math.sqrt(2 / math.pi) + 9 * math.sqrt(degree * (1 - 2 / math.pi)))
    secret_norm = degree / 2 + 9 * math.sqrt(degree) / 2
    return 2.0 ** (R_LOG2 + 1) * error_norm + 2.0 ** (MASK_ERROR_LOG2 + 1) * secret_norm + 2.0 ** (BODY_ERROR_LOG2 + 1)
