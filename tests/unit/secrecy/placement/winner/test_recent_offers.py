"""What a candidate remembers of its answers, for how long, and for which question."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.simulator.table import NODE, SMALL, Table
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX
from veil.secrecy.placement.winner.recent_offers import RecentOffers


@pytest.fixture
def table():
    return Table(sealed=True)


@pytest.fixture
def recent(table):
    """Of replicas 0 and 1, the node took one and refused the other."""
    recent = RecentOffers(table.local(3))
    recent.note_answer(table.opened(replicas=(0, 1)), took=True, refused_with=SMALL)
    return recent


def test_a_refusal_holds_until_the_node_has_more_of_something(table, recent):
    assert recent.refuses(table.opened(), SMALL)
    assert recent.refuses(table.opened(), replace(SMALL, cpu_milli=0))
    assert not recent.refuses(table.opened(), replace(SMALL, cpu_milli=0, memory_bytes=NODE.memory_bytes))


@pytest.mark.parametrize("other", [{"object_id": bytes(32)}, {"generation": 2}, {"demand": bytes(32)}])
def test_another_question_gets_a_fresh_answer(table, recent, other):
    assert not recent.refuses(table.opened(**other), SMALL)
    assert not recent.had_turn(table.opened(**other))


def test_a_node_steps_back_in_follow_ups_and_not_for_replicas_that_were_added(table, recent):
    assert recent.had_turn(table.opened(replicas=(1,)))
    assert not recent.had_turn(table.opened(replicas=(2,)))


def test_an_answer_is_forgotten_after_the_length_of_a_round(table, recent):
    table.clock.time_s += recent.local.settings.round_s
    assert not recent.refuses(table.opened(), SMALL)
    assert not recent.had_turn(table.opened())


def test_the_oldest_answer_makes_room(table, recent):
    for generation in range(2, ROUNDS_HELD_MAX + 2):
        assert recent.had_turn(table.opened())
        recent.note_answer(table.opened(generation=generation), took=True, refused_with=None)
    assert not recent.had_turn(table.opened())


def test_nothing_is_remembered_where_marks_are_not_sealed():
    table = Table(sealed=False)
    recent = RecentOffers(table.local(3))
    recent.note_answer(table.opened(), took=True, refused_with=SMALL)
    assert not recent.refuses(table.opened(), SMALL)
    assert not recent.had_turn(table.opened())
