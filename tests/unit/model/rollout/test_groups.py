"""A group's Instances are made and replaced all at once, and a trial's Instances give its answer."""

import pytest

from tests.unit.model.rollout.objects import NOW, condition, instance, running, workload
from veil.base.types import Obj
from veil.model.rollout import trial
from veil.model.rollout.instance import STOPPED, desired_and_observed, new_instance
from veil.model.rollout.plan import next_step
from veil.model.rollout.state import RolloutStep
from veil.model.rollout.status import withheld_status, workload_status
from veil.secrecy.placement import reasons

ALL_FOUR = RolloutStep(create=((3, 0), (3, 1), (3, 2), (3, 3)))


def four(**spec: object) -> Obj:
    return workload(4) | {"spec": {"replicas": 4, **spec}}


def step(of: Obj, instances: list[Obj]) -> RolloutStep:
    return next_step(*desired_and_observed(of, instances, 0.0))


@pytest.mark.parametrize("more", [{}, {"ordered": True}, {"ordered": True, "parallel": True, "partition": 2}])
def test_a_new_template_replaces_the_whole_group_after_it_has_stopped(more: Obj) -> None:
    group = four(together=True, **more)
    old = [running(group, replica, generation=2) for replica in range(4)]
    assert (len(step(group, old).remove), step(group, old).create) == (4, ())
    assert STOPPED in new_instance(group, 2, 0)["metadata"]["finalizers"]
    old[0]["metadata"]["deletionTimestamp"] = NOW
    assert not step(group, old[:1])
    assert step(group, []) == ALL_FOUR


def test_the_group_of_a_job_is_as_large_as_its_parallelism() -> None:
    assert step(four(together=True, parallelism=2), []) == RolloutStep(create=((3, 0), (3, 1)))


@pytest.mark.parametrize("more", [{"ordered": True}, {"parallelism": 1}, {"paused": True}])
def test_a_trial_asks_for_all_replicas(more: Obj) -> None:
    assert step(four(trial=True, **more), []) == ALL_FOUR


def answered(of: Obj, places: int, why: str = "") -> list[Obj]:
    found, lacking = {"reason": reasons.PLACE_FOUND}, {"reason": reasons.NO_PLACE_FOUND, "message": why}
    return [instance(of, replica, 3, **(found if replica < places else lacking)) for replica in range(4)]


def test_a_trial_has_its_answer_once_all_instances_have_theirs() -> None:
    question = four(trial=True)
    instances = answered(question, 3, "NoNodeFits: no room: none")
    assert "trial" not in workload_status(question, instances[:3], NOW)
    status = workload_status(question, instances, NOW)
    assert status["trial"] == {"replicas": 4, "places": 3, "reason": "NoNodeFits", "message": "no room: none"}
    assert condition(status, "Placed") == ("False", "NoNodeFits")
    assert "trial" not in withheld_status(question | {"status": status}, NOW)


def test_a_trial_that_fits_is_not_called_placed() -> None:
    status = workload_status(four(trial=True), answered(four(), 4), NOW)
    assert status["trial"] == {"replicas": 4, "places": 4, "reason": trial.FITS, "message": ""}
    assert condition(status, "Placed") == ("False", trial.FITS)


def test_other_workloads_have_no_answer() -> None:
    assert "trial" not in workload_status(workload(0), [], NOW)
