"""Demands that are tables through the real circuits: decided as in clear, also with the most noise that narrow proofs allow."""

import math
import random

import numpy as np
import pytest
from msgspec import structs

from bench.parameters.pad_noise import narrow_noise_length
from tests.integration.fhe.circuits import OF_TODAY
from veil.base.types import Figures
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.encryption import selection, vectors
from veil.secrecy.fhe.encryptor import PublicKeyEncryptor
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator

pytestmark = [pytest.mark.fhe, pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(240)]

ENCODING = structs.replace(default_encoding(), telemetry="pads", demands="pads")
GIB = 1 << 30
SEED = 12


def some_figures(rng: random.Random, most: int) -> Figures:
    return Figures(
        cpu_milli=rng.randrange(100, 1000 * most),
        memory_bytes=rng.randrange(1, 4 * most) * GIB,
        disk_bytes=rng.randrange(1, 20 * most) * GIB,
        gpu_count=0,
    )


async def test_demands_and_telemetry_under_pads_are_decided_as_in_clear(world, evaluator: ChildEvaluator) -> None:
    print(f"seed {SEED}")
    rng = random.Random(SEED)
    encryptor = PublicKeyEncryptor(world.ceremony.material.public_key, ENCODING.to_json())
    made = encryptor.make_pads(b"a node")
    pads = iter(zip(made.tables, encryptor.check_pads(b"a node", made.content), strict=True))
    for case in range(6):
        free, demand = [some_figures(rng, 16) for _ in range(4)], some_figures(rng, 8)
        sent = [encryptor.add(pad, encryptor.difference(own, one, None)) for one, (own, pad) in zip(free, pads, strict=False)]
        own, pad = next(pads)
        spec = OF_TODAY[case % len(OF_TODAY)]
        done = await evaluator.evaluate(spec.name, encryptor.add(pad, encryptor.ask(own, demand)), sent)
        tables = [ENCODING.table(one, None) for one in free]
        assert world.open(done.result) == clear.reference(spec, tables, ENCODING.slots(demand))


async def test_the_most_noise_that_narrow_proofs_allow_changes_no_decision(world, evaluator: ChildEvaluator) -> None:
    """In the demand and in each candidate's table."""
    rng, generator = random.Random(SEED), np.random.default_rng(SEED)
    length = narrow_noise_length(world.key)

    def noisy(table: np.ndarray) -> bytes:
        wave = generator.normal(size=vectors.DIMENSION)
        ciphertext = world.key.encrypt(vectors.encode(table))
        ciphertext[1] += np.rint(wave * length / math.sqrt(float(wave @ wave))).astype(np.int64).view(np.uint64)
        return vectors.pack_telemetry(world.key.name, ciphertext)

    for case in range(6):
        tables, slots = [ENCODING.table(some_figures(rng, 16), None) for _ in range(4)], ENCODING.slots(some_figures(rng, 8))
        spec = OF_TODAY[case % len(OF_TODAY)]
        done = await evaluator.evaluate(spec.name, noisy(selection.selecting(slots)), [noisy(table) for table in tables])
        assert world.open(done.result) == clear.reference(spec, tables, slots)
