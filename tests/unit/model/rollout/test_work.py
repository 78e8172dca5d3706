"""Work that is to end: what is begun, what is said of it, and that nothing of it is done twice once the chain has its end."""

from typing import Any

import pytest

from tests.unit.model.rollout.objects import NOW, condition, instance, running, workload
from tests.unit.model.rollout.observed import seen
from veil.base.types import Obj
from veil.model.manifest.ending import WorkOutcome
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.rollout.plan import plan
from veil.model.rollout.state import Desired, Observed
from veil.model.rollout.status import withheld_status, workload_status
from veil.model.rollout.strategy import Strategy, StrategyType
from veil.model.rollout.work import result, tally

RECREATE = Strategy(type=StrategyType.RECREATE)


def job(replicas: int = 2, **spec: Any) -> Obj:
    of = workload(replicas)
    of["spec"] |= {"template": {"restartPolicy": "Never"}, "parallelism": replicas, **spec}
    return of


def ended_well(of: Obj, replica: int) -> Obj:
    return instance(of, replica, phase="Succeeded", reason="Completed", node="n1")


def failed(of: Obj, replica: int) -> Obj:
    return instance(of, replica, phase="Failed", reason="BackoffLimitExceeded", message="ended with 3", node="n1")


def recorded(of: Obj, reason: str = "AllSucceeded", *, replicas: int = 2, generation: int = 3) -> Obj:
    return {**of, "status": {"ended": WorkOutcome(generation, replicas, reason, 1_700_000_000).to_status()}}


def test_so_many_at_a_time_until_all_are_done() -> None:
    desired = Desired(generation=1, replicas=5, ends=True, parallelism=2, strategy=RECREATE)
    there: list[Observed] = []
    most = 0
    for _ in range(10):
        there += [seen(*one, phase="Running") for one in plan(desired, there).create]
        active = [one for one in there if not one.has_ended]
        most = max(most, len(active))
        if not active:
            break
        there = [one for one in there if one != active[0]] + [seen(1, active[0].replica, phase="Succeeded")]
    assert (most, sorted(one.replica for one in there)) == (2, [0, 1, 2, 3, 4])
    assert not plan(desired, there)


def test_fewer_at_a_time_ends_some_and_a_failure_begins_no_more() -> None:
    there = [seen(1, replica) for replica in range(3)]
    fewer = plan(Desired(generation=1, replicas=5, ends=True, parallelism=1, strategy=RECREATE), there)
    assert (fewer.create, fewer.remove) == ((), ("w-1-2", "w-1-1"))
    after_one = [seen(1, 0, phase="Failed", ready=False), seen(1, 1)]
    assert not plan(Desired(generation=1, replicas=5, ends=True, parallelism=2, strategy=RECREATE), after_one)


def test_what_is_paused() -> None:
    """A server runs on and its new template waits; work that is to end waits as a whole."""
    there = [seen(1, 0), seen(1, 1)]
    assert not plan(Desired(generation=2, replicas=2, paused=True), there)
    assert plan(Desired(generation=2, replicas=1, paused=True), there).remove == ("w-1-1",)
    assert plan(Desired(generation=1, replicas=3, paused=True), there).create == ((1, 2),), "it has the present template"
    assert not plan(Desired(generation=2, replicas=2, paused=True), []), "nothing is known of what runs"
    work = [seen(1, 0, phase="Succeeded"), seen(1, 1)]
    assert plan(Desired(generation=1, replicas=3, paused=True, ends=True), work).remove == ("w-1-1",)
    assert not plan(Desired(generation=1, replicas=3, paused=True, ends=True), work).create


def test_what_has_ended_is_not_done_again_when_its_node_leaves() -> None:
    over, lost = desired_of(recorded(job())), [seen(3, 0, phase="Pending", ready=False), seen(3, 1, phase="Succeeded")]
    assert over.is_over
    assert plan(over, []).create == ()
    assert (plan(over, lost).create, plan(over, lost).remove) == ((), ("w-3-0",)), "what is left stays for its log"
    again = desired_of(recorded(job(), generation=2))
    assert plan(again, []).create == ((3, 0), (3, 1)), "another template is other work"
    assert not desired_of(recorded(job(3))).is_over, "more replicas than had ended"


def test_what_is_said() -> None:
    of = job()
    half, whole = [ended_well(of, 0), running(of, 1)], [ended_well(of, 0), ended_well(of, 1)]
    bad = [ended_well(of, 0), failed(of, 1)]
    statuses = [workload_status(of, instances, NOW) for instances in (half, whole, bad)]
    counts = [[status[name] for name in ("active", "succeeded", "failed")] for status in statuses]
    assert counts == [[1, 1, 0], [0, 2, 0], [0, 1, 1]]
    assert [condition(status, "Complete") for status in statuses] == [
        ("False", "NotEnded"),
        ("True", "AllSucceeded"),
        ("False", "NotEnded"),
    ]
    assert [condition(status, "Failed") for status in statuses] == [
        ("False", "NotEnded"),
        ("False", "AllSucceeded"),
        ("True", "BackoffLimitExceeded"),
    ]
    assert [result(of, instances) for instances in (half, whole, bad, [])] == ["", "AllSucceeded", "BackoffLimitExceeded", ""]


def test_a_failure_among_replicas_that_are_all_begun_at_once_does_not_end_the_others() -> None:
    of = job()
    del of["spec"]["parallelism"]
    assert result(of, [failed(of, 0)]) == "", "the other one may only not be heard of yet"
    assert result(of, [failed(of, 0), ended_well(of, 1)]) == "BackoffLimitExceeded"


@pytest.mark.parametrize(("reason", "kind"), [("AllSucceeded", "Complete"), ("DeadlineExceeded", "Failed")])
def test_the_chain_s_word_counts_when_nobody_is_left(reason: str, kind: str) -> None:
    of = recorded(job(), reason)
    for status in (workload_status(of, [], NOW), withheld_status(of, NOW)):
        assert condition(status, kind) == ("True", reason)
        assert condition(status, "Placed")[0] == "True"
        assert status["ended"] == of["status"]["ended"]
    assert tally(of, []).is_complete == (kind == "Complete")


def test_a_success_policy_ends_it_early() -> None:
    of = job(3)
    of["spec"]["template"]["successPolicy"] = {"rules": [{"succeededIndexes": "0"}]}
    early, enough = [running(of, 0), ended_well(of, 1)], [ended_well(of, 0), running(of, 1)]
    assert [result(of, instances) for instances in (early, enough)] == ["", "AllSucceeded"]
    over = recorded(of, replicas=3)
    assert plan(desired_of(over), [observed_of(one) for one in enough]).remove == ("web-3-1",)
    for status in (workload_status(of, enough, NOW), workload_status(over, enough, NOW)):
        assert (status["succeeded"], condition(status, "Complete")) == (1, ("True", "SuccessPolicy"))
    assert condition(workload_status(over, [], NOW), "Complete")[0] == "True"


def test_a_template_that_runs_for_ever_has_no_such_conditions_any_more() -> None:
    of = job()
    was = workload_status(of, [ended_well(of, 0)], NOW)
    server = {**workload(), "status": was}
    assert {entry["type"] for entry in workload_status(server, [], NOW)["conditions"]} == {"Placed", "Available", "Progressing"}


def test_a_pause_is_told() -> None:
    of = workload()
    of["spec"]["paused"] = True
    assert condition(workload_status(of, [running(of, 0, 2)], NOW), "Progressing") == ("Unknown", "Paused")
    assert condition(workload_status(of, [running(of, 0), running(of, 1)], NOW), "Progressing") == ("True", "Complete")
    assert observed_of(running(of, 0)).ready


def test_a_job_fails_as_a_whole_and_stays_failed() -> None:
    of = job(3, parallelism=2, template={"restartPolicy": "Never", "backoffLimit": 0})
    there = [failed(of, 0), running(of, 1)]
    assert result(of, there) == "BackoffLimitExceeded"
    over = recorded(of, result(of, there), replicas=3)
    step = plan(desired_of(over), [observed_of(one) for one in there])
    assert (step.create, step.remove) == ((), ("web-3-1",)), "the failed one stays for its log"
    for left in (there, there[:1], [], [ended_well(of, 1)]):
        status = workload_status(over, left, NOW)
        assert (status["active"], condition(status, "Failed")) == (0, ("True", "BackoffLimitExceeded"))
        assert not plan(desired_of(over), [observed_of(one) for one in left]).create


def test_a_workload_that_is_no_job_lets_its_other_replicas_finish() -> None:
    of = job()
    assert result(of, [failed(of, 0), running(of, 1)]) == ""
