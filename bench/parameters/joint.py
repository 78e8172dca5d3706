"""Models and measures what keys of several dealers do to the noise.

Every dealer adds its own noise to a bootstrapping key, so D dealers give it D times the variance. That reaches every output,
beside the rounding of its decomposition and of the Fourier transforms, which stay as they are. The noise of the public key and of
the key switch is drawn jointly (:mod:`veil.secrecy.fhe.joint.noise`).
"""

import asyncio
import math
import random

import numpy as np

from bench.parameters import keys, noise
from bench.parameters.keys import LookUp
from tests.integration.fhe.answers import SLOTS_ASKED, answers
from tests.integration.fhe.dealt import Dealt
from tests.integration.fhe.joint import deal_among
from tests.integration.fhe.noise import noise_of
from veil.base.types import Epoch
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.keyset import SUMMED
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, CircuitSpec, Parameters
from veil.secrecy.fhe.decryption.flooding import OUTPUT_NOISE_LOG2, output_noise_log2
from veil.secrecy.fhe.encryption import product, selection
from veil.secrecy.fhe.encryption.publickey import PublicKey
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.joint.noise import variance_ratio

DEALERS = (1, 2, 3, 5)

SHIFTS = 2
"""A ``top`` adds the outputs of this many look-ups to a level, and to its last count."""

RAISED = 8
"""A ``top`` multiplies each of its bits by this for the wide look-up."""

MEASURED = CircuitSpec("default", "top", CANDIDATES_MAX, CANDIDATES_MAX)
"""This circuit has the most outputs for its work."""

EVALUATIONS = 8
"""These give 520 outputs, and the base-2 logarithm of their noise to within 0.05."""


def key_part(parameters: Parameters) -> float:
    """Returns the part of an output's stated variance that one dealer's noise in the bootstrapping key causes."""
    stated = keys.stated(132)
    look_up = stated.ordinary if parameters == "plain" else stated.wide
    key = look_up.bootstrap
    digits = look_up.switch.dimension * key.levels * (key.dimension + look_up.polynomial_size) * (4.0**key.base_log2 + 2) / 12
    return digits * (key.deviation * noise.TORUS / math.exp2(OUTPUT_NOISE_LOG2[parameters])) ** 2


def summed(places: int) -> int:
    """Bounds how many outputs of look-ups any circuit with so many places adds up in front of a look-up."""
    return min(places + SHIFTS, SUMMED[132])


def wrong_on_sum(places: int, dealers: int) -> float:
    """Returns the probability that the look-up on the largest sum is wrong."""
    return _wrong(keys.stated(132).ordinary, noise.LEVEL_ROOM, _output(dealers) * math.sqrt(summed(places)), dealers)


def wrong_on_level(dealers: int, *, noisiest: bool) -> float:
    """Returns the probability that the look-up on a shifted level is wrong, under honest pads or the ``noisiest`` ones.

    All of a product's variance is counted as growing with the public key's, although most of an honest one is rounding.
    """
    stated = keys.stated(132)
    key = noise.public_key(stated)
    selected = (noise.noisiest_product if noisiest else product.noise_deviation)(key) * math.sqrt(variance_ratio(dealers))
    return _wrong(stated.ordinary, noise.LEVEL_ROOM, math.hypot(selected, _output(dealers) * math.sqrt(SHIFTS)), dealers)


def wrong_on_bit(dealers: int) -> float:
    """Returns the probability that a wide look-up of ``flooded`` is wrong."""
    return _wrong(keys.stated(132).wide, noise.BIT_ROOM, _output(dealers) * RAISED, dealers)


def measured_noise_log2(parameters: Parameters, dealers: int) -> float:
    """Makes an epoch of so many dealers, and measures the root mean square of its outputs' noise, of 2^64."""

    async def measure() -> float:
        circuits = (CircuitSpec("default", "choose", 2), MEASURED)
        dealt = await deal_among(dealers, Epoch(1), circuits=circuits, parameters=parameters)
        return math.log2(np.mean(np.square(await _noises(dealt)))) / 2

    return asyncio.run(measure())


async def _noises(dealt: Dealt) -> list[float]:
    key, evaluator = PublicKey.from_bytes(dealt.material.public_key), ChildEvaluator(dealt.material, evaluate_deadline_s=300.0)
    found: list[float] = []
    await evaluator.start()
    try:
        for _ in range(EVALUATIONS):
            tables = [answers(random.randrange(10)) for _ in range(MEASURED.candidates)]
            telemetry = [selection.encrypt_table(key, table) for table in tables]
            done = await evaluator.evaluate(MEASURED.name, selection.encrypt_demand(key, SLOTS_ASKED), telemetry)
            found += noise_of(dealt.shares, done.result, key.name, clear.reference(MEASURED, tables, SLOTS_ASKED))
    finally:
        await evaluator.close()
    return found


def _output(dealers: int) -> float:
    """Returns the noise of an ordinary look-up's output, which is what ``plain`` opens."""
    return math.exp2(output_noise_log2("plain", dealers))


def _wrong(look_up: LookUp, room: float, given: float, dealers: int) -> float:
    switch_variance = noise.DEALT_VARIANCE if dealers == 1 else variance_ratio(dealers)
    return noise.wrong(look_up, room, given, switch_variance=switch_variance)
