"""The steps of ``top`` on clear phases: they are its reference, and no answer of a liar's look-ups hurts an honest candidate."""

import itertools
import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import pytest

from veil.errors import ConfigInvalid, WireInvalid
from veil.model.wire.codec import canonical, decode
from veil.model.wire.nodes import CircuitInfo
from veil.secrecy.fhe.circuits import clear, top_clear
from veil.secrecy.fhe.circuits.spec import CANDIDATES_MAX, CircuitSpec, check_spec, circuits_of, epoch_circuits, lookups
from veil.secrecy.fhe.circuits.top import all_that_fit, top
from veil.secrecy.fhe.decryption.decision import order_of
from veil.secrecy.fhe.encoding import VALUES

LIAR = None
SEED = 34


@dataclass
class Phases:
    """Computes as :class:`.fhe.circuits.torus.Numbers` does, modulo 32. A look-up on LIAR gives the next of ``lies``."""

    values: list[int | None]
    lies: Iterator[int]
    looked_up: list[int]

    def _with(self, values: Sequence[int | None]) -> Phases:
        return Phases([LIAR if value is LIAR else value % (2 * VALUES) for value in values], self.lies, self.looked_up)

    def __len__(self) -> int:
        return len(self.values)

    def __getitem__(self, places: slice) -> Phases:
        return self._with(self.values[places])

    def __add__(self, other: Phases | int) -> Phases:
        (added,) = other.values if isinstance(other, Phases) else (other,)
        return self._with([LIAR if value is LIAR else value + added for value in self.values])

    def __neg__(self) -> Phases:
        return self._with([-value for value in self.values])

    def sum(self) -> Phases:
        return self._with([sum(self.values)])

    def at_most(self, limit: int, *, weight: int = 1) -> Phases:
        self.looked_up.append(len(self))
        bits = [next(self.lies) if value is LIAR else (value % VALUES <= limit) == (value < VALUES) for value in self.values]
        return self._with([weight * bit for bit in bits])

    def capped(self, most: int) -> Phases:
        self.looked_up.append(len(self))
        assert max(self.values) < VALUES
        return self._with([min(value, most) for value in self.values])


def run(levels: Sequence[int | None], marks: int, lies: Sequence[int] = ()) -> tuple[list[int], int]:
    """The result's bits, and how many look-ups they took."""
    level = Phases(list(levels), iter(lies), [])
    outputs = all_that_fit(level) if marks == len(levels) else top(level, marks)
    return [bit for output in outputs for bit in output.values], sum(level.looked_up)


def reference(levels: Sequence[int], marks: int) -> list[int]:
    return top_clear.top([clear.score(level) for level in levels], marks)


@pytest.mark.parametrize(
    ("scores", "marks", "bits"),
    [
        ([0, 0, 1, 5], 2, [1, 1, 0, 0, 0]),
        ([0, 1, 1, 2], 2, [1, 1, 1, 0, 0]),
        ([0, 2, 3, 4], 2, [1, 1, 1, 0, 0]),
        ([0, 4, 4, 5], 2, [1, 1, 1, 0, 0]),
        ([5, 4, 5, 5], 3, [0, 1, 0, 0, 0]),
        ([0, 0, 4, 5], 4, [1, 1, 1, 0, 0]),
        ([5, 5, 5, 5], 2, [0, 0, 0, 0, 1]),
    ],
)
def test_the_smallest_set_of_levels_with_enough_candidates_is_marked(scores: list[int], marks: int, bits: list[int]) -> None:
    assert clear.result_of(CircuitSpec("default", "top", 4, marks), scores, [0] * 4) == bits
    assert order_of("top", bits, 4) == [place for place in range(4) if bits[place]]


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("count", [2, 3, 4, 5])
def test_few_candidates_get_the_reference_for_every_honest_sum(count: int) -> None:
    """Sums from 12 on pass the padding bit once they are shifted."""
    for levels in itertools.combinations_with_replacement(range(VALUES) if count < 5 else (*range(6), 12, 15), count):
        for marks in range(2, count + 1):
            assert run(levels, marks)[0] == reference(levels, marks), (levels, marks)


@pytest.mark.long(in_ci=True)
def test_every_size_gets_the_reference_and_takes_the_stated_look_ups() -> None:
    """Among the cases, every count is as large as it can be, just enough, and just too small."""
    rng = random.Random(SEED)
    for spec in circuits_of((), range(2, CANDIDATES_MAX + 1), sealed=True):
        count = spec.candidates
        cases = [[level] * count for level in (0, 1, 3, 4, 15)]
        for few, (best, rest) in itertools.product((1, spec.marks - 1, spec.marks), ((0, 1), (1, 2), (3, 4), (4, 15))):
            cases.append(rng.sample([best] * few + [rest] * (count - few), count))
        for levels in cases:
            assert run(levels, spec.marks) == (reference(levels, spec.marks), lookups(spec, "flooded")), (spec.name, levels)


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(("honest", "liars"), [(1, 2), (2, 1), (2, 2), (3, 1), (3, 2), (1, 5), (2, 4)])
def test_liars_give_the_others_only_what_honest_levels_would(honest: int, liars: int) -> None:
    """Each of a liar's three look-ups gives what it likes. Only the number of ones in each step matters to the others."""
    steps = [[1] * ones + [0] * (liars - ones) for ones in range(liars + 1)]
    for levels in itertools.combinations_with_replacement(range(6), honest):
        for marks in range(2, min(honest + liars, 5) + 1):
            theirs = itertools.combinations_with_replacement(range(6), liars)
            possible = {tuple(reference([*chosen, *levels], marks)[liars:]) for chosen in theirs}
            for lies in itertools.product(steps, repeat=3):
                bits, _ = run([LIAR] * liars + list(levels), marks, list(itertools.chain(*lies)))
                assert tuple(bits[liars:]) in possible, (levels, marks, lies)
                assert not (bits[-1] and any(bits[:-1])), "none fits, and a candidate is marked"


def test_a_sealed_epoch_has_every_top_and_no_order() -> None:
    circuits = epoch_circuits(("default", "precise"), (4, 8, 16), sealed=True)
    assert {spec.shape for spec in circuits} == {"choose", "top"}
    assert circuits[0].shape == "choose"
    marks = {size: [spec.marks for spec in circuits if (spec.shape, spec.candidates) == ("top", size)] for size in (2, 5, 6, 16)}
    assert marks == {2: [2], 5: [2, 3, 4, 5], 6: [2, 3, 4, 5, 6], 16: [2, 3, 4, 5, 16]}
    assert len({spec.name for spec in circuits}) == len(circuits)


@pytest.mark.parametrize(
    "key",
    [
        ("default", "top", 4, 1),
        ("default", "top", 4, 5),
        ("default", "top", 8, 6),
        ("precise", "top", 4, 2),
        ("default", "choose", 4, 2),
    ],
)
def test_other_numbers_of_marks_are_refused(key: tuple[str, str, int, int]) -> None:
    with pytest.raises(ConfigInvalid, match="there is no circuit"):
        check_spec(CircuitSpec(*key))


def test_a_published_circuit_says_its_marks_by_its_name() -> None:
    def published(name: str, shape: str) -> bytes:
        return canonical(["veil/circuit.2", name, "default", shape, 16, bytes(32), bytes(32)])

    for spec in circuits_of(("default",), (16,), sealed=True):
        assert decode(published(spec.name, spec.shape), CircuitInfo).marks == spec.marks
    for name in ("default-top-16", "default-top-0-of-16", "default-top-17-of-16"):
        with pytest.raises(WireInvalid, match=name):
            decode(published(name, "top"), CircuitInfo)
