"""Whatever a candidate or a demander encrypts, what comes out is what some honest tables give: run on real ciphertexts.

One of four candidates lies (two in a ``top``), or all are honest and the demand is none. For each honest score 0..6 and
finer level 0..5 the clear circuit says what may come out.
"""

import itertools
import os
import random
from collections.abc import Sequence

import numpy as np
import pytest

from tests.integration.fhe.answers import SLOTS_ASKED, answers
from tests.integration.fhe.circuits import OF_FOUR
from tests.seeds import seed_or
from veil.secrecy.fhe.circuits import clear, programs, tables
from veil.secrecy.fhe.circuits.spec import CircuitSpec
from veil.secrecy.fhe.circuits.torus import Numbers
from veil.secrecy.fhe.encoding import FINER_SHIFT, INFEASIBLE_LEVEL, MESSAGE_BITS, SLOTS, VALUES
from veil.secrecy.fhe.encryption import ring, selection, vectors
from veil.secrecy.fhe.evaluation.engines import load_engines
from veil.secrecy.fhe.evaluation.evaluation_keys import EvaluationKeys
from veil.secrecy.fhe.evaluation.evaluator import ChildEvaluator

pytestmark = [pytest.mark.fhe, pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(600)]

SOAK = int(os.environ.get("SOAK_FHE_CASES", "0"))
WHOLE, OTHER = CircuitSpec("default", "choose", 4), CircuitSpec("precise", "pairs", 4)
SPECS = [spec for spec in OF_FOUR if spec.shape != "top"] if SOAK else (WHOLE, OTHER)
TOPS = [CircuitSpec("default", "top", 4, marks) for marks in (2, 3, 4)]
SEED = seed_or(2026)
OTHERS = [(4, 1), (4, 3), (12, 0)]
"""Levels and finer levels: two that fit and tie but for their finer levels, and one without room."""
RANDOM_CASES = 4
HEADER_BYTES = vectors.TELEMETRY_BYTES - 2 * SLOTS * vectors.TELEMETRY_BITS // 8
STEP = np.uint64(1 << (63 - MESSAGE_BITS))


def table_of(phases: Sequence[int]) -> np.ndarray:
    """Slots of any of the 32 phases, the padding bit with them: the level, then the finer level."""
    table = np.full(SLOTS, INFEASIBLE_LEVEL, np.uint64)
    table[FINER_SHIFT:], table[list(SLOTS_ASKED)] = 0, 0
    table[SLOTS_ASKED[0]], table[SLOTS_ASKED[0] + FINER_SHIFT] = phases
    return table * STEP


def lies(world, rng: random.Random, good: bytes, spec: CircuitSpec) -> list[bytes]:
    """Every phase of the level, on a finer level that goes round too; noise; nothing; another candidate's own.

    What sees an input is the same in all circuits: without SOAK two do, and in one of them every third phase.
    """
    phases = [(value, 5 * value % 32) for value in range(0, 2 * VALUES, 1 if SOAK or spec == WHOLE else 3)]
    if SOAK:
        phases += [(level, finer) for level in (0, INFEASIBLE_LEVEL) for finer in range(2 * VALUES)]
    found = [vectors.pack_telemetry(world.key.name, world.key.encrypt(table_of(pair))) for pair in phases]
    header, rest = good[:HEADER_BYTES], len(good) - HEADER_BYTES
    found += [header + rng.randbytes(rest) for _ in range(max(RANDOM_CASES, SOAK))]
    return [*found, header + bytes(rest), header + b"\xff" * rest, good]


def misfit_demands(world, rng: random.Random) -> list[bytes]:
    """Rows that are noise, nothing, all ones, and well-made ones of what is no sum of slots."""
    key, good = world.key, world.raw_demand()
    header, rest = good[:HEADER_BYTES], len(good) - HEADER_BYTES
    found = [header + rng.randbytes(rest) for _ in range(max(RANDOM_CASES, SOAK))]
    found += [header + bytes(rest), header + b"\xff" * rest]
    drawn = np.array([rng.randint(-1, 1) for _ in range(SLOTS)])
    lifted = [ring.monomials((SLOTS_ASKED[0],), SLOTS) * factor for factor in (2, -1, 16, 1 << 15)]
    for small in (drawn, *lifted):
        rows = key.encrypt(np.zeros((2, SLOTS), dtype=np.uint64))
        rows[0, 0] += small.view(np.uint64) << np.uint64(43)
        rows[1, 1] += small.view(np.uint64) << np.uint64(43)
        found.append(vectors.pack_demand(key.name, rows))
    return found


def outcomes(spec: CircuitSpec, places: Sequence[tuple[int, int] | None]) -> set[tuple[int, ...]]:
    """Of all honest scores and finer levels of the places that are None; the others answer what they do."""
    least = range(INFEASIBLE_LEVEL + 1)
    finer = range(6) if spec.profile == "precise" and list(places).count(None) == 1 else (0, 5)
    free = list(itertools.product(least, finer))
    choices = [free if place is None else [(clear.score(place[0]), place[1])] for place in places]
    found = set()
    for chosen in itertools.product(*choices):
        found.add(tuple(clear.result_of(spec, [score for score, _ in chosen], [fine for _, fine in chosen])))
    return found


@pytest.mark.parametrize("spec", SPECS, ids=lambda spec: spec.name)
async def test_a_candidate_gets_what_some_honest_table_gives(world, evaluator: ChildEvaluator, spec: CircuitSpec) -> None:
    rng = random.Random(SEED)
    print(f"seed {SEED}")
    demand, pid = world.raw_demand(), evaluator.child_pid
    rest = [world.raw_telemetry(*one) for one in OTHERS]
    honest = [outcomes(spec, [*OTHERS[:place], None, *OTHERS[place:]]) for place in range(4)]
    seen = set()
    for liar in lies(world, rng, rest[0], spec):
        place = rng.randrange(4)
        done = await evaluator.evaluate(spec.name, demand, [*rest[:place], liar, *rest[place:]])
        bits = tuple(world.open(done.result))
        assert bits in honest[place]
        seen.add((place, bits))
    assert len(seen) > 3
    assert evaluator.child_pid == pid


@pytest.mark.parametrize("spec", SPECS, ids=lambda spec: spec.name)
async def test_a_demander_gets_what_some_honest_tables_give(world, evaluator: ChildEvaluator, spec: CircuitSpec) -> None:
    """And a place that is empty stays without room, whatever is asked."""
    rng = random.Random(SEED)
    print(f"seed {SEED}")
    pid = evaluator.child_pid
    telemetry = [world.raw_telemetry(*one) for one in OTHERS]
    honest = outcomes(spec, [None, None, None, (INFEASIBLE_LEVEL, 0)])
    for demand in misfit_demands(world, rng):
        done = await evaluator.evaluate(spec.name, demand, telemetry)
        assert tuple(world.open(done.result)) in honest
    assert evaluator.child_pid == pid


def marks_beside_liars(spec: CircuitSpec, honest: Sequence[int]) -> set[tuple[int, ...]]:
    """The marks of the last candidates, which are honest, and "none fits", for all honest levels of those before them."""
    liars = spec.candidates - len(honest)
    return {bits[liars:] for bits in outcomes(spec, [*[None] * liars, *((level, 0) for level in honest)])}


def pairs_of_liars(world, rng: random.Random, good: bytes) -> list[Sequence[bytes]]:
    """Every phase, two at a time; noise, nothing and copies; and phases between two levels, where each look-up tosses a coin."""
    every = lies(world, rng, good, WHOLE)
    found = every[: 2 * VALUES] + every[-6:]
    pairs: list[Sequence[bytes]] = [*zip(found[::2], found[1::2], strict=True), (good, good)]
    for level in (0, 1, 3, 4, VALUES, 2 * VALUES - 1) * 4 if SOAK else (0, VALUES):
        table = table_of((level, 0))
        table[SLOTS_ASKED[1]] += STEP // np.uint64(2)
        pairs.append([vectors.pack_telemetry(world.key.name, world.key.encrypt(table)) for _ in range(2)])
    return pairs


async def test_liars_give_others_the_marks_that_honest_tables_would(sealed_world, sealed_evaluator: ChildEvaluator) -> None:
    """They are as many as the marks, so they decide both counts alone. "None fits" is never said beside a candidate that fits."""
    world, rng = sealed_world, random.Random(SEED)
    print(f"seed {SEED}")
    demand, seen = world.raw_demand(), set()
    beside = [(1, 4), (3, 15), (12, 4), (5, 14)]
    for number, liars in enumerate(pairs_of_liars(world, rng, world.raw_telemetry(0))):
        for spec, honest in itertools.product(TOPS, beside) if SOAK else [(TOPS[0], beside[number % len(beside)])]:
            done = await sealed_evaluator.evaluate(spec.name, demand, [*liars, *map(world.raw_telemetry, honest)])
            bits = tuple(world.open(done.result))
            assert bits[2:] in marks_beside_liars(spec, honest), (spec.name, number)
            assert not (bits[-1] and any(bits[:-1]))
            seen.add(bits)
    assert len(seen) > 3


async def test_a_demander_gets_the_marks_of_some_honest_tables(sealed_world, sealed_evaluator: ChildEvaluator) -> None:
    """Or no mark although one is said to fit, as when a marked candidate keeps silent. An empty place is never marked."""
    world, rng = sealed_world, random.Random(SEED)
    print(f"seed {SEED}")
    telemetry = [world.raw_telemetry(*one) for one in OTHERS]
    for spec in TOPS if SOAK else TOPS[:1]:
        honest = outcomes(spec, [None, None, None, (INFEASIBLE_LEVEL, 0)]) | {(0,) * spec.result_bits}
        for demand in misfit_demands(world, rng)[:: 1 if SOAK else 2]:
            done = await sealed_evaluator.evaluate(spec.name, demand, telemetry)
            assert tuple(world.open(done.result)) in honest


async def test_a_circuit_whose_scores_are_not_closed_lets_out_what_no_honest_table_gives(
    world, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The property can fail: with levels as scores, what is past the padding bit beats every honest candidate."""
    keys = EvaluationKeys(world.ceremony.material.evaluation_keys, "plain", load_engines())
    slots = np.stack([vectors.encode(answers(4)) for _ in range(3)] + [table_of((VALUES + INFEASIBLE_LEVEL, 0))])
    level = selection.selector(world.key, world.raw_demand()).select(world.key.encrypt(slots))[0]
    beaten = []
    for broken in (False, True):
        if broken:
            monkeypatch.setattr(tables, "scores", lambda level: level.capped(INFEASIBLE_LEVEL))
        result = vectors.pack_result(world.key.name, programs.run(WHOLE, "plain", Numbers(level, keys)).rows)
        beaten.append(tuple(world.open(result)) not in outcomes(WHOLE, [(4, 0)] * 3 + [None]))
    assert beaten == [False, True]
