"""What a committee member evaluates next, and what it turns away."""

import pytest

from tests.unit.secrecy.placement.simulator.table import Table
from veil.base.types import RoundId
from veil.secrecy.placement.committee.evaluations import EvaluationQueue, QueuedRound
from veil.secrecy.placement.coordinator.pace import RoundPace
from veil.secrecy.placement.effects import Evaluate
from veil.secrecy.placement.settings import ROUNDS_AT_ONCE, WAIT_SHARE
from veil.secrecy.placement.turns import Turns


@pytest.fixture
def bench(table):
    return Bench(table)


class Bench:
    """An evaluator whose evaluations take as long as it is told."""

    def __init__(self, table: Table):
        self.clock, self.local = table.clock, table.local(0)
        self.evaluations = EvaluationQueue(self.local)
        self.patience_s = self.local.settings.release_s
        self.count = 0

    def ask(self, coordinator, *, whatever=False):
        self.count += 1
        round = RoundId(b"%016d" % self.count)
        evaluate = Evaluate(round, 1, "default-choose-4", b"", ())
        due = QueuedRound(coordinator, self.count, self.clock.time_s + self.patience_s, evaluate)
        return self.evaluations.add(due, force=whatever)

    def do(self, seconds):
        """The number of the round that is evaluated next, None for none."""
        evaluate = self.evaluations.begin()
        if evaluate is None:
            return None
        self.clock.time_s += seconds
        self.evaluations.note_end(evaluate.round)
        return int(evaluate.round)


def test_coordinators_take_turns_and_each_one_s_oldest_round_is_first(bench):
    for coordinator in (b"a", b"a", b"a", b"b"):
        assert bench.ask(coordinator)
    assert [bench.do(0.1) for _ in range(5)] == [1, 4, 2, 3, None]


def test_it_takes_on_what_it_can_do_in_a_part_of_the_patience(bench):
    bench.ask(b"a")
    bench.do(1.0)
    taken = [bench.ask(b"a") for _ in range(20)]
    assert taken == sorted(taken, reverse=True)
    assert taken.count(True) == int(WAIT_SHARE * bench.patience_s) + 1


def test_whoever_had_no_turn_is_taken_on_although_another_has_filled_the_queue(bench):
    bench.ask(b"a")
    bench.do(1.0)
    while bench.ask(b"a"):
        pass
    assert bench.ask(b"b")
    assert bench.do(1.0) == bench.count


def test_what_cannot_be_done_in_time_any_more_is_told_before_its_turn(bench):
    for _ in range(10):
        bench.ask(b"a")
    assert bench.evaluations.drop_late() == [], "nothing is known of how long it takes"
    bench.do(3.0)
    assert [int(round) for round in bench.evaluations.drop_late()] == [6, 7, 8, 9, 10]
    assert [bench.do(3.0) for _ in range(5)] == [2, 3, 4, 5, None]


def test_what_others_have_evaluated_is_taken_on_whatever_there_is(bench):
    bench.ask(b"a")
    bench.do(5.0)
    while bench.ask(b"a"):
        pass
    assert bench.ask(b"a", whatever=True)


def test_a_machine_that_stood_still_goes_on_afterwards(bench):
    bench.ask(b"a")
    bench.do(3600.0)
    assert bench.ask(b"a")
    assert bench.evaluations.drop_late() == []
    assert bench.do(1.0) == 2


def test_what_nobody_waits_for_is_not_begun(bench):
    bench.ask(b"a")
    bench.evaluations.drop(RoundId(b"%016d" % 1))
    assert bench.do(1.0) is None


def test_a_coordinator_rests_when_it_was_turned_away_and_begins_with_one(bench):
    pace = RoundPace(bench.local)
    assert pace.allows(ROUNDS_AT_ONCE - 1)
    assert not pace.allows(ROUNDS_AT_ONCE)
    pace.back_off()
    assert not pace.allows(0)
    bench.clock.time_s += WAIT_SHARE * bench.patience_s
    assert (pace.allows(0), pace.allows(1)) == (True, False)
    pace.speed_up()
    assert pace.allows(1)


def test_turns_go_to_whoever_was_served_longest_ago():
    turns = Turns()
    for who in "abc":
        turns.take(who)
    assert turns.order("cacabd", str) == ["d", "a", "b", "c", "a", "c"]
