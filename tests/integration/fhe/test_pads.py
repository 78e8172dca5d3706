"""Differences under pads through the real circuits: decided as in clear, also with the most noise that a proof allows."""

import random

import numpy as np
import pytest

from bench.parameters.pad_noise import noise_max
from tests.integration.fhe.circuits import OF_TODAY
from veil.base.types import Figures
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.encoding import default_encoding
from veil.secrecy.fhe.encryption import vectors
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator
from veil.secrecy.fhe.pads.difference import add, difference

pytestmark = [pytest.mark.fhe, pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(240)]

ENCODING = default_encoding()
GIB = 1 << 30
SEED = 11


def some_figures(rng: random.Random, most: int) -> Figures:
    return Figures(
        cpu_milli=rng.randrange(100, 1000 * most),
        memory_bytes=rng.randrange(1, 4 * most) * GIB,
        disk_bytes=rng.randrange(1, 20 * most) * GIB,
        gpu_count=0,
    )


async def test_candidates_that_send_differences_are_decided_about_as_in_clear(world, evaluator: ChildEvaluator) -> None:
    print(f"seed {SEED}")
    rng = random.Random(SEED)
    made = world.encryptor.make_pads(b"a candidate")
    pads = iter(zip(made.tables, world.encryptor.check_pads(b"a candidate", made.content), strict=True))
    for case in range(6):
        tables, demand = [ENCODING.table(some_figures(rng, 16), None) for _ in range(4)], some_figures(rng, 8)
        sent = [add(pad, world.key.name, difference(table, own)) for table, (own, pad) in zip(tables, pads, strict=False)]
        spec = OF_TODAY[case % len(OF_TODAY)]
        done = await evaluator.evaluate(spec.name, world.encryptor.demand(demand), sent)
        assert world.open(done.result) == clear.reference(spec, tables, ENCODING.slots(demand))


async def test_the_most_noise_that_a_proof_allows_changes_no_decision(world, evaluator: ChildEvaluator) -> None:
    """In every slot, all of one sign: those that a demand selects add up."""
    rng, most = random.Random(SEED), int(noise_max(world.key))
    for case in range(6):
        tables, demand = [ENCODING.table(some_figures(rng, 16), None) for _ in range(4)], some_figures(rng, 8)
        sent = []
        for table in tables:
            ciphertext = world.key.encrypt(vectors.encode(table))
            ciphertext[1] += np.int64(rng.choice([-most, most])).view(np.uint64)
            sent.append(vectors.pack_telemetry(world.key.name, ciphertext))
        spec = OF_TODAY[case % len(OF_TODAY)]
        done = await evaluator.evaluate(spec.name, world.encryptor.demand(demand), sent)
        assert world.open(done.result) == clear.reference(spec, tables, ENCODING.slots(demand))
