"""Scaling down keeps the replicas that fare best, whatever their numbers."""

from typing import Any

import pytest

from tests.unit.model.rollout.objects import NOW, condition, instance, running, workload
from veil.base.types import Obj
from veil.model.rollout.instance import can_change_plan, desired_and_observed
from veil.model.rollout.plan import next_step
from veil.model.rollout.state import RolloutStep
from veil.model.rollout.status import workload_status
from veil.secrecy.placement import reasons

READY: Obj = {"phase": "Running", "ready": True, "node": "n1"}
CRASHING: Obj = READY | {"ready": False}
UNPLACED: Obj = {"phase": "Pending", "reason": reasons.NO_NODE_FITS}
LEAVING: Obj = READY | {"reason": reasons.SCALED_DOWN}
WORST_FIRST = [UNPLACED, {"phase": "Creating", "node": "n1"}, CRASHING, READY | {"restarts": 2}, READY]
RECREATE: Obj = {"strategy": {"type": "Recreate"}}


def step(replicas: int, there: dict[int, Obj], generation: int = 3, **spec: Any) -> RolloutStep:
    web = workload(replicas, generation)
    web["spec"] |= spec
    return next_step(*desired_and_observed(web, [instance(web, replica, **status) for replica, status in there.items()], 0.0))


def removal(*replicas: int) -> RolloutStep:
    return RolloutStep(remove=tuple(f"web-3-{replica}" for replica in replicas))


@pytest.mark.parametrize("going", range(1, 6))
def test_the_order_is_that_of_kubernetes(going: int) -> None:
    assert step(5 - going, dict(enumerate(WORST_FIRST))) == removal(*reversed(range(going)))


@pytest.mark.parametrize("spec", [{"ordered": True}, {"together": True}, {"parallelism": 2}], ids=str)
def test_replicas_that_are_known_by_their_number_go_by_it(spec: Obj) -> None:
    assert step(1, {0: READY | {"restarts": 2}, 1: READY}, **spec) == removal(1)


@pytest.mark.parametrize("spec", [{}, RECREATE, {"paused": True}], ids=str)
@pytest.mark.parametrize("other", WORST_FIRST[1:], ids=str)
def test_a_daemonset_loses_only_the_replica_whose_node_has_left(other: Obj, spec: Obj) -> None:
    assert not step(1, {0: READY, 1: other}, everyNode=True, **spec), "the count can fall before the lease ends"
    assert step(1, {0: UNPLACED, 1: other}, everyNode=True, **spec) == removal(0)
    assert not step(1, {1: other}, everyNode=True, **spec)
    assert step(0, {1: other}, everyNode=True, **spec) == removal(1)


def test_a_daemonset_with_gaps_is_rolled_out_one_by_one() -> None:
    web = workload(3, 4)
    web["spec"] |= {"everyNode": True, "strategy": {"maxSurge": 0, "maxUnavailable": 1}}
    there = [running(web, replica) for replica in (1, 4, 7)]
    for new, old in enumerate((7, 4, 1)):
        assert next_step(*desired_and_observed(web, there, 0.0)) == RolloutStep(create=((4, new),), remove=(f"web-3-{old}",))
        there = [running(web, new, 4), *there[:-1]]
    assert not next_step(*desired_and_observed(web, there, 0.0))


def test_a_high_number_stays_and_scaling_up_fills_the_gaps() -> None:
    assert not step(1, {2: READY})
    assert step(2, {2: READY}) == RolloutStep(create=((3, 0),))
    assert step(4, {2: READY}) == RolloutStep(create=((3, 0), (3, 1), (3, 3)))
    web = workload(1)
    status = workload_status(web, [running(web, 2)], NOW)
    assert (status["updatedReplicas"], condition(status, "Progressing")) == (1, ("True", "Complete"))


def test_a_paused_rollout_keeps_the_best_of_its_old_template() -> None:
    assert step(1, {0: CRASHING, 1: READY}, 4, paused=True) == removal(0)
    assert not step(1, {1: READY}, 4, paused=True)


@pytest.mark.parametrize("spec", [{}, RECREATE, {"paused": True}, RECREATE | {"paused": True}], ids=str)
def test_a_high_number_without_a_node_gives_way_to_one_that_can_be_placed(spec: Obj) -> None:
    assert step(1, {1: UNPLACED}, **spec) == RolloutStep(create=((3, 0),), remove=("web-3-1",))


def test_a_high_number_leaves_a_drained_node_once_its_successor_has_another() -> None:
    assert step(1, {1: LEAVING}) == RolloutStep(create=((3, 0),))
    assert not step(1, {0: UNPLACED, 1: LEAVING})
    assert step(1, {0: CRASHING, 1: LEAVING}) == removal(1)


def test_with_recreate_it_stops_before_its_successor_begins() -> None:
    assert step(1, {1: LEAVING}, **RECREATE) == removal(1)
    assert not step(1, {1: CRASHING | {"phase": "Terminating"}}, **RECREATE)
    assert not step(1, {1: LEAVING}, paused=True, **RECREATE)


@pytest.mark.parametrize("unheard", [{}, {"phase": "Pending", "reason": reasons.LISTENING}], ids=str)
def test_a_new_coordinator_removes_no_replica_before_it_has_heard_of_it(unheard: Obj) -> None:
    assert not step(2, {0: unheard, 1: unheard, 2: READY})
    assert not step(2, {0: UNPLACED, 1: unheard, 2: READY})
    assert step(2, {0: UNPLACED, 1: READY, 2: READY}) == removal(0)
    assert can_change_plan(instance(workload(), 0, **unheard), instance(workload(), 0, **UNPLACED))
