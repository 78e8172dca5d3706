"""How many marks a round asks for, and which circuit gives them."""

import pytest
from msgspec.structs import replace

from tests.unit.secrecy.placement.simulator.doubles import key_epoch_of
from veil.secrecy.placement.rules.eligibility import choose_circuit, mark_steps
from veil.secrecy.placement.rules.mark_counts import (
    AFTER_BACK_OFF,
    NO_PROGRESS,
    OfferAnswers,
    PlacementProgress,
    marks_for,
    marks_max,
)
from veil.secrecy.placement.rules.policies import APART, FILL, SPREAD

STEPS = (1, 2, 3, 4, 5, 16)
EPOCH = key_epoch_of([bytes(32)], 1, sealed=True)


def each_took_one(count):
    peers = [bytes([number]) * 32 for number in range(count)]
    return OfferAnswers(shown=frozenset(peers), taken=dict.fromkeys(peers, 1))


@pytest.mark.parametrize("manner", [SPREAD, APART])
def test_spreading_asks_for_no_more_marks_than_it_has_replicas(manner):
    assert [marks_for(manner, replicas, STEPS) for replicas in (1, 2, 5, 15, 16, 30)] == [1, 2, 5, 5, 16, 16]


def test_filling_asks_for_the_best_nodes_five_times_and_then_for_as_many_as_it_needs():
    taken = {b"a": 2, b"b": 6}
    assert [marks_for(FILL, 9, STEPS, PlacementProgress(decisions=count, taken=taken)) for count in (0, 4, 5)] == [1, 1, 3]
    assert marks_for(FILL, 30, STEPS, PlacementProgress(decisions=5, taken={b"a": 1})) == 5
    assert marks_for(FILL, 30, STEPS, PlacementProgress(decisions=9)) == 1


def test_each_decision_without_an_offer_asks_one_step_more_and_members_allow_exactly_that():
    progress = NO_PROGRESS
    for decisions, marks in enumerate([2, 3, 4, 5, 16, 16]):
        assert marks_for(SPREAD, 2, STEPS, progress) == marks_max(SPREAD, 2, STEPS, decisions) == marks
        progress = progress.after(OfferAnswers(), marks)
    assert marks_for(SPREAD, 2, STEPS, progress.after_none_fits()) == 1


def test_few_nodes_that_show_lower_the_number_and_enough_of_them_raise_it_again():
    assert marks_for(SPREAD, 28, STEPS, NO_PROGRESS.after(each_took_one(2), 16)) == 3
    progress, asked = AFTER_BACK_OFF, []
    for _ in range(4):
        asked.append(marks_for(SPREAD, 20, STEPS, progress))
        progress = progress.after(each_took_one(asked[-1]), asked[-1])
    assert asked == [1, 3, 5, 16]


@pytest.mark.parametrize(
    ("candidates", "marks", "name"),
    [
        (8, 1, "choose-8"),
        (8, 3, "top-3-of-8"),
        (8, 7, "top-5-of-8"),
        (3, 30, "top-3-of-3"),
        (20, 8, "top-8-of-8"),
        (1, 4, "choose-2"),
    ],
)
def test_the_circuit_has_the_most_marks_that_are_not_more(candidates, marks, name):
    assert choose_circuit(EPOCH, "default", candidates=candidates, replicas=30, marks=marks).name == f"default-{name}"


def test_empty_places_need_no_marks():
    epoch = replace(EPOCH, circuits=tuple(circuit for circuit in EPOCH.circuits if circuit.candidates == 8))
    assert mark_steps(epoch, "default", 3) == [1, 2, 3]
    assert choose_circuit(epoch, "default", candidates=3, replicas=3, marks=3).name == "default-top-8-of-8"


def test_a_profile_that_cannot_choose_has_no_circuit():
    assert choose_circuit(EPOCH, "precise", candidates=4, replicas=2, marks=2) is None
