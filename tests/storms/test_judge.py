"""The judge over made-up looks: each kind of wrong is found, and nothing else is."""

import pytest

from tests.storms.judge import (
    Disturbance,
    Form,
    Look,
    differences,
    is_missed,
    never_done,
    not_running,
    stints,
    taken_back,
    twins,
    unfenced,
)
from tests.storms.kernel import Replica

pytestmark = pytest.mark.unit

FIRST = Replica("web", 1, 0, 7)
SECOND = Replica("web", 1, 1, 7)
FIFTH = Replica("web", 1, 4, 7)
LEASE_S = 20.0
WANTED = {"web": [Form(2, 7)]}


def look(at_s: float = 0.0, **ran: set[Replica]) -> Look:
    """What ran on each machine."""
    replicas = {replica for on_one in ran.values() for replica in on_one}
    return Look(at_s, {one: frozenset(name for name, on_one in ran.items() if one in on_one) for one in replicas})


def test_at_rest_is_what_is_wanted_and_nothing_else() -> None:
    assert differences(WANTED, look(a={FIRST}, b={SECOND})) == []
    assert differences({"web": [None]}, look()) == []


def test_a_lost_replica() -> None:
    assert differences(WANTED, look(a={FIRST})) == ["web: 1 of 2 replicas of version 7 run"]


def test_the_numbers_that_stay_after_scaling_down_may_have_gaps() -> None:
    assert differences(WANTED, look(a={SECOND}, b={FIFTH})) == []
    assert never_done("web", Form(2, 7), [look(a={SECOND}, b={FIFTH})], since_s=0) == 0


def test_a_replica_is_missed_until_it_or_one_with_a_free_number_runs() -> None:
    assert is_missed(WANTED, look(a={FIRST, Replica("other", 1, 1, 7)}), FIFTH)
    assert not is_missed(WANTED, look(a={FIFTH}), FIFTH)
    assert not is_missed(WANTED, look(a={FIRST, SECOND}), FIFTH)
    assert not is_missed({"web": [Form(2, 8), None]}, look(), FIFTH)


@pytest.mark.parametrize("orphan", [Replica("web", 1, 2, 7), Replica("web", 2, 0, 8), Replica("gone", 1, 0, 3)])
def test_an_orphan_of_a_smaller_count_an_old_template_or_a_deleted_workload(orphan: Replica) -> None:
    (said,) = differences(WANTED, look(a={FIRST, orphan}, b={SECOND}))
    assert said.startswith(f"{orphan.workload}: replica {orphan.number} of version {orphan.version} runs on a")


def test_a_twin_at_rest() -> None:
    assert differences(WANTED, look(a={FIRST}, b={FIRST, SECOND})) == ["web: replica 0 runs on a and b"]


def test_of_a_change_that_was_answered_with_an_error_either_outcome_is_right() -> None:
    either = {"web": [Form(2, 7), Form(1, 7), None]}
    for right in (look(), look(a={FIRST}), look(a={FIRST}, b={SECOND})):
        assert differences(either, right) == []
    assert differences(either, look(a={FIRST}, b={SECOND, FIFTH})) != []


def test_a_replica_that_moves_while_machines_are_read_is_no_twin() -> None:
    assert twins(stints([look(0, a={FIRST}), look(1, a={FIRST}, b={FIRST}), look(2, b={FIRST})])) == []


def test_a_twin_lasts_from_its_second_begin_to_its_first_end() -> None:
    looks = [look(0, a={FIRST}), look(10, a={FIRST}, b={FIRST}), look(55, a={FIRST}, b={FIRST}), look(56, b={FIRST})]
    (twin,) = twins(stints(looks))
    assert (twin.first.machine, twin.second.machine, twin.lasted_s) == ("a", "b", 45)
    assert unfenced([twin], 45) == []
    assert len(unfenced([twin], 44)) == 1


def came_back() -> list[Look]:
    """b ran it, was away, a took it over, and b starts it again for a moment."""
    return [look(0, b={FIRST}), look(10), look(30, a={FIRST}), look(60, a={FIRST}, b={FIRST}), look(61, a={FIRST}, b={FIRST})]


def test_what_comes_back_and_starts_on_old_knowledge_is_found_however_short() -> None:
    ran = stints(came_back())
    found = twins(ran)
    assert unfenced(found, LEASE_S) == []
    away = Disturbance("b", 5, 55)
    assert len(taken_back(found, ran, [away], LEASE_S)) == 1
    assert taken_back(found, ran, [away, Disturbance("a", 35, 45)], LEASE_S) == [], "a was silent itself: b may have won it anew"


def test_a_new_holder_beside_one_that_is_cut_off_has_taken_nothing_back() -> None:
    looks = [look(0, b={FIRST}), look(30, a={FIRST}, b={FIRST}), look(31, a={FIRST}, b={FIRST})]
    ran = stints(looks)
    assert taken_back(twins(ran), ran, [Disturbance("b", 1, 40)], LEASE_S) == []


def test_running_is_said_of_what_ended_long_ago() -> None:
    looks = [look(0, a={FIRST, SECOND}), look(10, a={FIRST}), look(40, a={FIRST})]
    said = {FIRST.instance, SECOND.instance}
    assert not_running(said, looks, since_s=0) == []
    assert not_running(said, looks, since_s=5) == ["web-1-1"]
    assert not_running(said, looks[2:], since_s=5) == [], "nobody looked that long ago"


def test_done_is_said_of_a_rollout_that_is_not() -> None:
    looks = [look(0, a={FIRST}), look(10, b={SECOND})]
    assert never_done("web", Form(2, 7), looks, since_s=0) == 0
    assert never_done("web", Form(2, 7), looks, since_s=5) == 1
    assert never_done("web", Form(2, 8), looks, since_s=0) == 2
