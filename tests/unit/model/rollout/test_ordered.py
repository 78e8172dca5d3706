"""Replicas that are known by their number, one after the other."""

import random
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.unit.model.rollout.observed import OBSERVED, seen
from veil.model.rollout.plan import next_step
from veil.model.rollout.state import Desired, Observed, RolloutStep


def db(replicas: int = 3, generation: int = 1, **facts: Any) -> Desired:
    return Desired(generation=generation, replicas=replicas, ordered=True, **facts)


def placed(generation: int, replica: int, **facts: Any) -> Observed:
    return replace(seen(generation, replica, **facts), node="node-1")


def test_they_begin_one_after_the_other() -> None:
    assert next_step(db(), []) == RolloutStep(create=((1, 0),))
    assert not next_step(db(), [seen(1, 0, ready=False)]), "the next waits until this one is ready"
    assert next_step(db(), [seen(1, 0)]) == RolloutStep(create=((1, 1),))


def test_they_are_replaced_from_the_highest_down_and_each_ends_first() -> None:
    there = [seen(1, replica) for replica in range(3)]
    assert next_step(db(generation=2), there) == RolloutStep(remove=("w-1-2",))
    ending = [*there[:2], replace(there[2], phase="Terminating")]
    assert not next_step(db(generation=2), ending)
    assert next_step(db(generation=2), there[:2]) == RolloutStep(create=((2, 2),))
    assert not next_step(db(generation=2), [*there[:2], seen(2, 2, ready=False)])
    assert next_step(db(generation=2), [*there[:2], seen(2, 2)]) == RolloutStep(remove=("w-1-1",))


def test_an_old_one_that_does_not_serve_gives_way_at_once() -> None:
    assert next_step(db(generation=2), [seen(1, 0, ready=False), seen(1, 1)]) == RolloutStep(remove=("w-1-0",))


def test_fewer_end_one_after_the_other() -> None:
    there = [seen(1, replica) for replica in range(3)]
    assert next_step(db(1), there) == RolloutStep(remove=("w-1-2",))
    assert not next_step(db(1), [*there[:2], replace(there[2], phase="Terminating")])


def test_a_pause_leaves_them_alone() -> None:
    assert not next_step(db(generation=2, paused=True), [seen(1, 0), seen(1, 1), seen(1, 2)])


def test_in_parallel_all_begin_and_end_at_once_and_are_replaced_one_by_one() -> None:
    assert next_step(db(parallel=True), []) == RolloutStep(create=((1, 0), (1, 1), (1, 2)))
    there = [seen(1, 0, ready=False), seen(1, 1), seen(1, 2), seen(1, 3)]
    assert next_step(db(2, parallel=True), there) == RolloutStep(remove=("w-1-2", "w-1-3"))
    assert not next_step(db(2, parallel=True, paused=True), there[1:2])
    assert next_step(db(generation=2, parallel=True), [seen(1, number) for number in range(3)]) == RolloutStep(remove=("w-1-2",))


def test_those_below_the_partition_keep_their_template() -> None:
    there = [placed(1, 0), placed(1, 1), placed(2, 2)]
    assert not next_step(db(generation=2, partition=2), there)
    assert next_step(db(generation=2, partition=1), there) == RolloutStep(remove=("w-1-1",))
    assert not next_step(db(generation=2, partition=2), [placed(1, 0, ready=False), *there[1:]]), "it comes back as it was"
    lost = seen(1, 0, ready=False, phase="Pending")
    assert next_step(db(generation=2, partition=2), [lost, *there[1:]]) == RolloutStep(remove=("w-1-0",)), (
        "its template is lost with it"
    )


def test_a_new_coordinator_leaves_those_below_the_partition_alone() -> None:
    """It has asked for them anew before it heard of them."""
    there = [placed(1, 0), seen(2, 0, ready=False, phase="Pending"), placed(2, 1)]
    assert next_step(db(2, generation=2, partition=1), there) == RolloutStep(remove=("w-2-0",))
    assert next_step(db(2, generation=2), there) == RolloutStep(remove=("w-1-0",))


@pytest.mark.long(in_ci=True)
@settings(max_examples=200, deadline=None)
@given(st.integers(0, 4), st.integers(1, 4), OBSERVED, st.integers(0, 2**32), st.booleans())
def test_it_comes_to_rest_without_two_of_one_number(
    replicas: int, generation: int, start: list[Observed], seed: int, parallel: bool
) -> None:
    desired, slow, there = db(replicas, generation, parallel=parallel), random.Random(seed), start
    for _ in range(300):
        step = next_step(desired, there)
        assert parallel or len(step.create) + len(step.remove) <= 1
        for _, replica in step.create:
            assert not [one for one in there if one.replica == replica], "its data would have two users"
        there = [replace(one, phase="Terminating") if one.name in step.remove else one for one in there]
        there = [one for one in there if one.phase != "Terminating" or slow.random() < 0.5]
        there = [one if one.phase == "Terminating" else replace(one, phase="Running", ready=True) for one in there]
        there += [seen(*one, ready=False, phase="") for one in step.create]
        if not next_step(desired, there) and all(one.available for one in there):
            assert {(one.generation, one.replica) for one in there} == {(generation, number) for number in range(replicas)}
            return
    pytest.fail("the plan does not come to rest")
