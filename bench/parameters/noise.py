"""Models the noise in front of a look-up, and how often the look-up goes wrong. Deviations are in units of 2^-64 of the torus.

A look-up rounds its input twice: before the key switch, and to the steps of its polynomial after it. Anyone can compute these
rounding errors. Each meets one bit of a secret key, which is 1/2 plus or minus 1/2: so half of their variance is public, and a
sender that tries many ciphertexts can pick one whose public part is large. Centring takes that half off, but for the body's.
"""

import math
from dataclasses import dataclass
from statistics import NormalDist

import numpy as np

from bench.parameters.keys import KeySet, LookUp
from bench.parameters.pad_noise import narrow_noise_length
from veil.secrecy.fhe.encryption import product, vectors
from veil.secrecy.fhe.encryption.openings import PHASES
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.keys import key_noise
from veil.secrecy.fhe.pads import parameters
from veil.secrecy.fhe.pads.parameters import NarrowBounds

TORUS = 2.0**64

LEVEL_ROOM = TORUS / PHASES / 2
"""An input of four bits and a padding bit may be off by this much."""

BIT_ROOM = TORUS / 8
"""An input of one bit and a padding bit may be off by this much."""

DEALT_VARIANCE = 1 + key_noise.PART**2
"""A single dealer's evaluation keys have this many times the variance that Concrete states."""


@dataclass(frozen=True, slots=True)
class LookUpNoise:
    """Holds the deviations of what a look-up adds to its input: the part that a sender can compute, and the rest."""

    public: float
    secret: float

    @property
    def total(self) -> float:
        return math.hypot(self.public, self.secret)


def look_up_noise(look_up: LookUp, switch_variance: float = DEALT_VARIANCE, *, centred: bool = False) -> LookUpNoise:
    """Returns what the key switch and the two roundings add. Its key has ``switch_variance`` times the stated variance."""
    switch, words = look_up.switch, vectors.DIMENSION
    digits = words * switch.levels * (4.0**switch.base_log2 + 2) / 12
    of_key = digits * switch.deviation**2 * switch_variance
    step = 1 / (2 * look_up.polynomial_size)
    halves = (words * 4.0 ** (-switch.levels * switch.base_log2) + switch.dimension * step**2) / 48
    return LookUpNoise(TORUS * math.sqrt((0 if centred else halves) + step**2 / 12), TORUS * math.sqrt(halves + of_key))


def public_key(keys: KeySet) -> PublicKey:
    """Returns a key with the set's noise, for the formulas that read nothing else of it."""
    return PublicKey(0, keys.fresh, b"", np.zeros(vectors.DIMENSION, np.uint64))


def table_noise(key: PublicKey) -> float:
    """Returns the noise of a table off the wire: a fresh ciphertext's, and the rounding of its words times the secret."""
    rounding = 2.0 ** (64 - vectors.TELEMETRY_BITS) * math.sqrt((vectors.DIMENSION / 2 + 1) / 12)
    return math.hypot(key.noise_deviation * TORUS, rounding)


def noisiest_product(key: PublicKey) -> float:
    """Returns the noise of a product of two pads that are both as noisy as their proofs allow."""
    return PHASES * product.multiples_deviation() * narrow_noise_length(key) * math.sqrt(2)


def wrong(
    look_up: LookUp,
    room: float,
    given: float,
    tries_log2: int = 0,
    *,
    switch_variance: float = DEALT_VARIANCE,
    centred: bool = False,
) -> float:
    """Returns the probability of a wrong look-up on an input of the noise ``given``, the worst of 2^tries_log2 to its sender."""
    noise = look_up_noise(look_up, switch_variance, centred=centred)
    if tries_log2 == 0:
        return 2 * _tail(room / math.hypot(noise.total, given))
    reached = -NormalDist().inv_cdf(2.0 ** -(tries_log2 + 1))
    return _tail((room - reached * noise.public) / math.hypot(noise.secret, given))


def proof_tries(bounds: NarrowBounds) -> float:
    """Returns how many tries an honest prover needs on average."""
    square = sum(1 / width**2 for width in bounds.widths)
    waves = len(bounds.widths) * parameters.ROWS * vectors.DIMENSION // 2
    return math.exp(parameters.TAIL * math.sqrt(square) + square / 2) / (1 - math.exp(-(bounds.amplitude**2))) ** waves


def _tail(deviations: float) -> float:
    return math.erfc(deviations / math.sqrt(2)) / 2
