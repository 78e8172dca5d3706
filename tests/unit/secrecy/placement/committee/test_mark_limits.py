"""What a member allows where marks are sealed: no more marks than are needed, and no refusal in the open."""

import pytest

from tests.unit.secrecy.placement.marks.marked_round import marks_table
from tests.unit.secrecy.placement.simulator.drawn import DrawnTable
from tests.unit.secrecy.placement.simulator.table import Asked
from veil.model.wire.placement.rounds import Decline, Withheld
from veil.secrecy.placement import reasons


def objection(asked, **changes):
    """Returns why the member withholds in a new round; None if it releases."""
    asked.table.clock.time_s += 1
    request = asked.table.request(**changes)
    asked.give_telemetry()
    answer = asked.ask(request)
    assert answer is not None
    return answer.reason if isinstance(answer, Withheld) else None


def test_a_round_gets_a_mark_for_each_replica_or_fewer():
    for circuit, reason in (("choose-4", None), ("top-2-of-4", None), ("top-3-of-4", reasons.CIRCUIT_UNKNOWN)):
        assert objection(Asked(marks_table()), replicas=(0, 1), circuit=f"default-{circuit}") == reason


def test_a_policy_that_fills_nodes_begins_with_one_mark():
    for circuit, reason in (("choose-4", None), ("top-2-of-4", reasons.CIRCUIT_UNKNOWN)):
        assert objection(Asked(DrawnTable(sealed=True)), replicas=(0, 1, 2), circuit=f"default-{circuit}") == reason


def test_each_decision_allows_one_step_more():
    asked = Asked(DrawnTable(sealed=True))
    circuits = ("top-2-of-4", "choose-4", "top-3-of-4", "top-2-of-4", "top-3-of-4")
    refused = [objection(asked, circuit=f"default-{circuit}") is not None for circuit in circuits]
    assert refused == [True, False, True, False, False]


def test_a_larger_circuit_is_no_way_to_more_marks():
    assert objection(Asked(DrawnTable(sealed=True)), replicas=(0, 1), circuit="default-top-8-of-8") == reasons.CIRCUIT_UNKNOWN


@pytest.mark.parametrize(("sealed", "reason"), [(False, None), (True, reasons.EXCLUSION_UNFOUNDED)])
def test_a_true_refusal_leaves_a_node_out_only_where_marks_are_not_sealed(sealed, reason):
    table = DrawnTable(sealed=sealed)
    asked = Asked(table)
    assert objection(asked) is None
    word = table.signed(3, Decline(round=table.round, replicas=(0,), reason=reasons.CAPACITY_SHORT))
    assert objection(asked, **table.without(3, reason=reasons.REFUSED, round=table.round, words={3: word})) == reason
