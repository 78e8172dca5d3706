"""On clear phases the exact circuits are their reference, and mark no more than was asked for, whatever the inputs are."""

import itertools
import random
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import pytest
from msgspec import structs

from tests.seeds import seed_or
from tests.unit.secrecy.fhe.circuits.clear_look_ups import ClearLookUps
from veil.errors import ConfigInvalid
from veil.model.wire.nodes import CircuitInfo
from veil.secrecy.ceremony.keyplan import ENCODING, KeyPlan
from veil.secrecy.fhe.circuits import clear, keyset, programs
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, CircuitSpec, Parameters, check_spec, circuits_of, lookups, made_exact
from veil.secrecy.fhe.circuits.torus import OUTPUT_STEP, STEP, Numbers, Rows
from veil.secrecy.fhe.encoding import VALUES
from veil.secrecy.fhe.keys.known_answer import known_question

SEED = seed_or(5)


def exact_of(*sizes: int) -> list[CircuitSpec]:
    return [spec for spec in map(made_exact, circuits_of(("default",), sizes, sealed=True)) if spec.exact]


SPECS = exact_of(4, 5, 7, 8, 12, 13, 16, 17, 33, CANDIDATES_MAX)


@dataclass
class LoadedDice(ClearLookUps):
    """Gives the one look-up on random rows the phases of ``drawn``: a single row gets 0 to 3, and several get its bits."""

    drawn: int | None = 0

    def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
        if self.drawn is not None and (rows[:, -1] % np.uint64(STEP // 2)).any():
            phases = [self.drawn % 4 * 4] if len(rows) == 1 else [(self.drawn >> row) % 2 * 8 for row in range(len(rows))]
            rows, self.drawn = rows_of(phases, rows.shape[1] - 1), None
        return super().look_up(rows, entries, wide=wide)


def rows_of(phases: Sequence[int], mask_words: int = 0) -> Rows:
    return np.pad(np.array(phases, np.uint64)[:, None] * np.uint64(STEP), ((0, 0), (mask_words, 0)))


def run(spec: CircuitSpec, levels: Sequence[int], drawn: int, parameters: Parameters = "plain") -> list[float]:
    bits = programs.run(spec, parameters, Numbers(rows_of(levels), LoadedDice(drawn=drawn)))
    revised = programs.run(spec, parameters, Numbers(rows_of(levels), LoadedDice(drawn=drawn)), revision=2)
    assert np.array_equal(bits.rows, revised.rows)
    return (bits.rows[:, -1] / OUTPUT_STEP).tolist()


def check(spec: CircuitSpec, levels: Sequence[int], drawn: int, parameters: Parameters = "plain") -> None:
    scores = list(map(clear.score, levels))
    *marks, none_fits = bits = run(spec, levels, drawn, parameters)
    assert bits == clear.result_of(spec, scores, [], drawn), (SEED, spec.name, levels, drawn)
    *tied, expected = clear.result_of(structs.replace(spec, exact=False), scores, [])
    assert (sum(marks), np.dot(marks, tied), none_fits) == (*[min(spec.marks, sum(tied))] * 2, expected)


@pytest.mark.long(in_ci=True)
def test_each_keeps_as_many_of_the_tied_marks_as_it_asks_for() -> None:
    rng = random.Random(SEED)
    for spec, case in itertools.product(SPECS, range(12)):
        few = min(spec.candidates, (*range(10), 15, CANDIDATES_MAX)[case])
        best = rng.randrange(5)
        levels = [best] * few + [rng.randrange(best + 1 if case % 3 else 5, VALUES) for _ in range(spec.candidates - few)]
        check(spec, rng.sample(levels, len(levels)), rng.randrange(64), rng.choice(("plain", "flooded")))


@pytest.mark.long
def test_four_candidates_get_the_reference_for_all_levels_and_draws() -> None:
    for spec, levels, drawn in itertools.product(exact_of(4), itertools.product((0, 1, 3, 4, 15), repeat=4), range(4)):
        check(spec, levels, drawn)


@pytest.mark.long(in_ci=True)
def test_no_phases_make_more_marks() -> None:
    rng = random.Random(SEED)
    for spec in SPECS * 4:
        *marks, none_fits = run(spec, rng.choices(range(2 * VALUES), k=spec.candidates), rng.randrange(64))
        assert {*marks, none_fits} <= {0, 1}
        assert sum(marks) <= spec.marks


@pytest.mark.parametrize("parameters", ["plain", "flooded"])
def test_each_takes_the_stated_look_ups_and_noise(parameters: Parameters) -> None:
    for spec in SPECS:
        keys = LoadedDice()
        bits = programs.run(spec, parameters, Numbers(rows_of([0] * spec.candidates, lookups(spec)), keys))
        assert (keys.ordinary, keys.wide) == (lookups(spec, parameters), spec.result_bits * (parameters == "flooded"))
        assert keys.summed <= min(keyset.SUMMED.values()) + (spec.shape == "top"), spec.name
        assert np.square(bits.rows[:, :-1]).sum(axis=1).max() <= 1, "an output has the noise of one look-up"


def test_exact_marks_take_at_most_three_tenths_more_look_ups() -> None:
    for spec in exact_of(*range(2, CANDIDATES_MAX + 1)):
        assert 10 * lookups(spec) <= 13 * lookups(structs.replace(spec, exact=False)), spec.name


@pytest.mark.parametrize("below", [2, 4])
def test_a_drawn_number_is_uniform_and_follows_from_all_inputs(below: int) -> None:
    asked = []

    class EveryPhase(ClearLookUps):
        def look_up(self, rows: Rows, entries: Rows, *, wide: bool = False) -> Rows:
            asked.append(rows.tobytes())
            return super().look_up(rows_of(range(2 * VALUES)), entries)

    for last in (0, 0, 1):
        drawn = Numbers(rows_of([0, 0, last]), EveryPhase()).drawn(1, below=below)
        assert Counter(drawn.rows[:, -1] / STEP) == dict.fromkeys(range(below), 2 * VALUES // below)
    assert asked[0] == asked[1] != asked[2]


def test_new_keys_are_exact_from_four_places_on_and_say_so_by_name() -> None:
    circuits = KeyPlan(threshold=2, candidates=(4,), profiles=("default", "precise")).circuits
    assert [spec.name for spec in circuits if spec.exact] == ["exact-choose-4", "exact-top-2-of-4", "exact-top-3-of-4"]
    for spec in circuits:
        named = CircuitInfo(name=spec.name, profile=spec.profile, shape=spec.shape, candidates=spec.candidates)
        assert (named.exact, named.marks) == (spec.exact, spec.marks)
    assert not any(spec.exact for spec in KeyPlan(threshold=2, seals_marks=False).circuits)


@pytest.mark.parametrize(
    "key", [("default", "choose", 3), ("precise", "choose", 4), ("default", "top", 4, 4), ("default", "rank", 4)]
)
def test_other_circuits_cannot_be_exact(key: tuple) -> None:
    with pytest.raises(ConfigInvalid, match="there is no circuit exact-"):
        check_spec(CircuitSpec(*key, exact=True))


def test_a_ceremony_asks_a_question_that_has_one_answer() -> None:
    slots, tables = known_question(ENCODING, 16)
    assert len(clear.references(exact_of(16)[0], tables, slots)) == 1


@pytest.mark.parametrize(("candidates", "fewer"), [(4, 2), (5, 3), (16, 8), (64, 32)])
def test_revision_2_leaves_out_the_look_ups_before_wide_ones(candidates: int, fewer: int) -> None:
    spec = CircuitSpec("default", "choose", candidates, exact=True)
    for parameters, saved in (("flooded", fewer), ("plain", 0)):
        keys = LoadedDice()
        programs.run(spec, parameters, Numbers(rows_of([0] * candidates), keys), revision=2)
        assert keys.ordinary == lookups(spec, parameters, 2) == lookups(spec, parameters) - saved


def test_only_a_cluster_without_older_nodes_gets_revision_2() -> None:
    plan = KeyPlan(threshold=2)
    assert plan.for_cluster((0, 9, 0)).encoding.revision == 2
    assert b"revision" not in plan.for_cluster((0, 8, 0)).encoding.to_json()
    assert KeyPlan(threshold=2, seals_marks=False).for_cluster((0, 9, 0)).encoding.revision == 1
