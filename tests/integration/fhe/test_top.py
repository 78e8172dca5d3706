"""The shape ``top`` and the exact circuits on real ciphertexts: each is its reference, and its outputs are quiet.

``make soak-fhe`` adds every size up to 8, the sizes 32 and 64, and the parameter set ``flooded``.
"""

import random

import numpy as np
import pytest

from tests.integration.fhe.circuits import SEALED, SOAK
from tests.integration.fhe.noise import noise_of
from tests.seeds import seed_or
from veil.secrecy.fhe.circuits import clear
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.decryption import flooding
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL, VALUES

pytestmark = [
    pytest.mark.fhe,
    pytest.mark.asyncio(loop_scope="session"),
    pytest.mark.timeout(600),
]

TOPS = [spec for spec in SEALED if spec.shape == "top" or spec.exact]
SEED = seed_or(34)


def cases(spec: CircuitSpec) -> list[list[int]]:
    """Sums of slots. Without SOAK, a large circuit gets only the first case, in which every count is as large as it can be."""
    rng = random.Random(f"{SEED} {spec.name}")
    count, marks = spec.candidates, spec.marks

    def among(best: int, few: int, rest: list[int]) -> list[int]:
        return rng.sample([best] * few + [rest[place % len(rest)] for place in range(count - few)], count)

    found = [
        [0] * count,
        among(0, marks, [15, 1, 12, 14, 13]),  # shifted by 4, sums from 12 on pass the padding bit
        among(0, marks - 1, [1, 15, 2, 13]),
        among(1, marks - 1, [3, 4, 15, 2]),
        among(3, marks - 1, [4, 5, 15]),
        among(4, 1, [5, 15]),
        among(5, 1, [15, 10]),
        [rng.randrange(VALUES // 2) for _ in range(count - 1)],  # the last place is empty
    ]
    return found if SOAK or (count, marks) == (4, 2) else found[:1] if count > 4 else found[2::2]


@pytest.mark.parametrize("spec", TOPS, ids=lambda spec: spec.name)
async def test_it_is_its_reference(sealed_world, sealed_evaluator, spec: CircuitSpec) -> None:
    world, noise = sealed_world, []
    for levels in cases(spec):
        done = await sealed_evaluator.evaluate(spec.name, world.raw_demand(), [world.raw_telemetry(level) for level in levels])
        scores = [*map(clear.score, levels), INFEASIBLE_LEVEL][: spec.candidates]
        bits = world.open(done.result)
        assert bits in [clear.result_of(spec, scores, [], drawn) for drawn in range(2 * spec.candidates)], levels
        noise += noise_of(world.ceremony.shares, done.result, world.key.name, bits)
    assert np.abs(noise).max() < 8 * 2 ** flooding.output_noise_log2(world.ceremony.material.parameters, world.ceremony.dealers)


@pytest.mark.parametrize("spec", [CircuitSpec("default", "choose", 4, exact=True), CircuitSpec("default", "top", 4, 2, True)])
async def test_the_ciphertexts_break_a_tie_and_the_places_do_not(sealed_world, sealed_evaluator, spec: CircuitSpec) -> None:
    """Forty equal results come once in 2^40 runs."""
    world, seen = sealed_world, set()
    for _ in range(40):
        asked = spec.name, world.raw_demand(), [world.raw_telemetry(1) for _ in range(4)]
        done = await sealed_evaluator.evaluate(*asked)
        seen.add(tuple(world.open(done.result)))
        if len(seen) > 1:
            break
    assert [sum(bits) for bits in seen] == [spec.marks] * 2
    assert (await sealed_evaluator.evaluate(*asked)).result == done.result
