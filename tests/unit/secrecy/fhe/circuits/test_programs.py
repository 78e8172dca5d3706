"""On clear phases every circuit is its reference, takes the stated look-ups, and sums no more noise than its keys bear."""

import itertools
from collections.abc import Sequence

import numpy as np
import pytest

from tests.seeds import seed_or
from tests.unit.secrecy.fhe.circuits.clear_look_ups import ClearLookUps
from veil.secrecy.fhe.circuits import clear, keyset, layout, programs
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, CircuitSpec, Parameters, circuits_of, lookups
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, STEP, Numbers
from veil.secrecy.fhe.encoding import INFEASIBLE_LEVEL, VALUES
from veil.secrecy.fhe.levels import FINER_LEVELS

SEED = seed_or(1)
PROFILES = ("default", "precise")
SIZES = (2, 3, 4, 8, 16, 32, CANDIDATES_MAX)
RANKS_OF_FEW = tuple(CircuitSpec(profile, "rank", size) for profile in PROFILES for size in (4, 8))
"""Only the epochs of 0.1.0 have these."""

SPECS = (*circuits_of(PROFILES, SIZES), *RANKS_OF_FEW, *circuits_of((), SIZES, sealed=True))
LOOK_UPS_MAX = 800


def run(
    spec: CircuitSpec, level: Sequence[int], finer: Sequence[int], parameters: Parameters = "plain", *, mask_words: int = 0
) -> tuple[list[float], ClearLookUps]:
    keys, given = ClearLookUps(), {"level": level, "finer": finer}
    inputs = [np.zeros((spec.candidates, mask_words + 1), np.uint64) for _ in layout.INPUTS[spec.profile]]
    for rows, name in zip(inputs, layout.INPUTS[spec.profile], strict=True):
        rows[:, -1] = np.array(given[name], np.uint64) * np.uint64(STEP)
    bits = programs.run(spec, parameters, *(Numbers(rows, keys) for rows in inputs))
    return (bits.rows[:, -1] / OUTPUT_STEP).tolist(), keys


def check(spec: CircuitSpec, level: Sequence[int], finer: Sequence[int], parameters: Parameters = "plain") -> None:
    expected = clear.result_of(spec, [clear.score(int(one)) for one in level], [int(one) for one in finer])
    assert run(spec, level, finer, parameters)[0] == expected, (spec.name, level, finer)


@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_each_takes_the_stated_look_ups_and_noise(parameters: Parameters) -> None:
    summed = dict.fromkeys(keyset.SUMMED, 0)
    for spec in SPECS:
        _, keys = run(spec, [0] * spec.candidates, [0] * spec.candidates, parameters, mask_words=LOOK_UPS_MAX)
        assert (keys.ordinary, keys.wide) == (lookups(spec, parameters), spec.result_bits * (parameters == "flooded")), spec.name
        summed[keyset.security_of([spec])] = max(summed[keyset.security_of([spec])], keys.summed)
    assert summed == keyset.SUMMED


@pytest.mark.long(in_ci=True)
def test_each_is_its_reference_on_random_levels() -> None:
    """Many ties, few ties, and mostly those without room."""
    print(f"seed {SEED}")
    generator = np.random.default_rng(SEED)
    for spec, case in itertools.product(SPECS, range(15)):
        most = (VALUES, 2, INFEASIBLE_LEVEL)[case % 3]
        level = generator.integers(0, most, spec.candidates) + (case % 5 == 4) * (INFEASIBLE_LEVEL - 1)
        finer = generator.integers(0, FINER_LEVELS, spec.candidates)
        check(spec, np.minimum(level, VALUES - 1), finer, "flooded" if case % 2 else "plain")


@pytest.mark.long
@pytest.mark.parametrize("spec", [spec for spec in SPECS if spec.shape != "top"], ids=lambda spec: spec.name)
def test_each_is_its_reference_at_every_boundary(spec: CircuitSpec) -> None:
    """One candidate with every level and finer level, at either end, among others that have all the same or one step more."""
    count, steps = spec.candidates, np.arange(spec.candidates)
    others = [np.full(count, level) for level in range(INFEASIBLE_LEVEL + 2)] + [steps % VALUES, (VALUES - 1 - steps) % VALUES]
    for rest, level, place in itertools.product(others, range(VALUES), (0, count - 1)):
        for finer in range(FINER_LEVELS) if spec.profile == "precise" and count <= 4 else (level % FINER_LEVELS,):
            levels, finers = rest.copy(), (steps + level) % FINER_LEVELS if level % 2 else np.full(count, FINER_LEVELS // 2)
            levels[place], finers[place] = level, finer
            check(spec, levels, finers)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("profile", PROFILES)
def test_the_order_of_three_is_its_reference_for_all_scores(profile) -> None:
    """With finer levels of each kind that is kept, at every place."""
    for levels in itertools.product(range(INFEASIBLE_LEVEL + 2), repeat=3):
        for turn in range(3 if profile == "precise" else 1):
            check(CircuitSpec(profile, "pairs", 3), levels, np.roll([0, 2, 5], turn))
