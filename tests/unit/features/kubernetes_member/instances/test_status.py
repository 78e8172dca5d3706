"""An Instance's status from its pod, in the words of a machine."""

from typing import Any

import pytest

from tests.unit.features.kubernetes_member.instances.seen import (
    MACHINE,
    NOW_S,
    SILENT,
    condition,
    controller,
    ended,
    failed_job,
    plan,
    pod,
    running,
    view,
    waiting,
)
from tests.unit.features.kubernetes_member.objects.instances import container
from veil.base.types import Obj
from veil.features.kubernetes_member.instances.records import PodRecord
from veil.features.kubernetes_member.instances.status import (
    NO_FULL_NAME,
    OVER_LIMIT,
    PodReport,
    final_report,
    present_report,
    updated_record,
)
from veil.features.kubernetes_member.instances.views import OVERDUE_S, InstanceView
from veil.host.agent.plan.spec import InstancePlan

SERVER, WORK = plan(), plan(restartPolicy="Never")
RAN = PodRecord(pod="a", pod_created_s=NOW_S - 60, pod_has_begun=True, was_running=True)
CRASHED = {"lastState": ended(7)["state"], "restartCount": 2}


def present(of: InstancePlan, seen: InstanceView, record: PodRecord | None = None, **options: Any) -> PodReport:
    report = present_report(of, seen, updated_record(record or PodRecord(), of, seen), NOW_S, **options)
    assert MACHINE not in repr(report)
    return report


def final(of: InstancePlan, seen: InstanceView, record: PodRecord | None = None, now_s: float = NOW_S) -> PodReport | None:
    report = final_report(of, seen, updated_record(record or PodRecord(), of, seen), now_s)
    assert MACHINE not in repr(report)
    return report


def brief(report: PodReport | None) -> tuple[str, str, str]:
    assert report is not None
    return report.status.phase, report.status.reason, report.status.message


@pytest.mark.parametrize(
    ("state", "phase", "reason", "message"),
    [
        (waiting("ContainerCreating"), "Pending", "ContainerCreating", "container main is being created"),
        (waiting("SomethingNew"), "Pending", "ContainerCreating", "container main is being created"),
        (running(), "Running", "", ""),
        (running(ready=False), "Running", "NotReady", "container main runs; its readiness probe does not succeed"),
        (
            running(started=False, ready=False),
            "Running",
            "NotStarted",
            "container main runs; its startup probe has not succeeded yet",
        ),
        (ended(0), "Creating", "Restarting", "container main ended with exit code 0 and is being restarted"),
        (
            waiting("CrashLoopBackOff", **CRASHED),
            *("Creating", "CrashLoopBackOff", "container main ended with exit code 7; each restart waits longer"),
        ),
        (
            waiting("CreateContainerConfigError", message="failed to sync secret cache: timed out waiting for the condition"),
            *("Pending", "ContainerCreating", "container main is being created"),
        ),
        (waiting("CreateContainerError"), "Creating", "ContainerError", "container main cannot be run: ContainerFailed"),
    ],
)
def test_a_container_has_the_words_of_a_machine(state: Obj, phase: str, reason: str, message: str) -> None:
    report = present(SERVER, view(pod(state)))
    assert brief(report) == (phase, reason, message)
    assert report.status.ready is (phase == "Running" and not reason)


def test_figures_are_those_of_the_templates_containers_alone() -> None:
    status = present(SERVER, view(pod(running(restartCount=3), ended(9, "injected", restartCount=5))), notice="a name").status
    assert (status.restarts, status.exit_code, status.started_s, status.message) == (3, 0, NOW_S - 50, "a name")
    gated = pod(waiting("PodInitializing"), initContainerStatuses=[running("veil-gate")])
    assert brief(present(SERVER, view(gated)))[:2] == ("Pending", "ContainerCreating")


def test_a_running_pod_says_that_it_lacks_its_subdomain() -> None:
    for rules, message in (({"subdomain": "ranks"}, NO_FULL_NAME), ({}, "")):
        status = present(plan(podRules=rules), view(pod(running()))).status
        assert (status.phase, status.ready, status.message) == ("Running", True, message)


@pytest.mark.parametrize(
    ("said", "words"), [("code = NotFound: not found", "its registry has no such image"), ("proxy", "it cannot be fetched")]
)
def test_a_failed_pull_names_its_cause_in_own_words(said: str, words: str) -> None:
    report = present(plan(containers=[container(image="ghcr.io/a/b:1")]), view(pod(waiting("ErrImagePull", message=said))))
    assert brief(report) == ("Pending", "ImagePullBackOff", f"image ghcr.io/a/b:1: {words}")


def test_only_readers_of_logs_learn_of_the_lack_of_memory() -> None:
    report = present(SERVER, view(pod(ended(137, reason="OOMKilled"))))
    assert "OOM" not in repr(report.status)
    assert (report.status.exit_code, report.said[:9]) == (137, "OOMKilled")


def test_init_containers_have_their_turn() -> None:
    of = plan(initContainers=[container("first")])
    for state, reason in ((running("first"), "Initializing"), (ended(1, "first", restartCount=1), "CrashLoopBackOff")):
        report = present(of, view(pod(waiting("PodInitializing"), initContainerStatuses=[state])))
        assert brief(report)[:2] == ("Creating", reason)
        assert report.status.message.startswith("init container first ")


def test_a_move_stays_running_and_counts_as_one_restart() -> None:
    record, old = RAN, pod(ended(143), deleted_by_s=NOW_S, conditions=[condition("DisruptionTarget")])
    for seen in (view(old), view(), view(old, pod(uid="b", age_s=1)), view(pod(waiting("ContainerCreating"), uid="b", age_s=1))):
        status = present(SERVER, seen, record).status
        assert (status.phase, status.reason, status.ready, status.exit_code) == ("Running", "NotReady", False, 0)
        record = updated_record(record, SERVER, seen)
    status = present(SERVER, view(pod(running(), uid="b", age_s=1)), record).status
    assert (status.ready, status.restarts) == (True, 1)


def test_a_move_ends_when_the_new_pod_fails_or_is_given_up() -> None:
    assert present(SERVER, view(pod(waiting("ErrImagePull"), uid="b")), RAN).status.phase == "Creating"
    assert brief(present(SERVER, view(pod(uid="b")), RAN, is_given_up=True))[:2] == ("Creating", "ContainerCreating")


def test_a_pod_on_a_silent_machine_is_not_ready() -> None:
    assert brief(present(SERVER, view(pod(running(), conditions=SILENT)), RAN))[:2] == ("Running", "NotReady")


def test_the_pod_of_an_earlier_binding_says_nothing() -> None:
    assert brief(present(SERVER, view(pod(running(), deleted_by_s=NOW_S))))[:2] == ("Pending", "ContainerCreating")


def test_a_pod_over_its_disk_limit_is_evicted() -> None:
    message = f'Usage of EmptyDir volume "x" exceeds the limit "1Mi" on {MACHINE}'
    evicted = pod(ended(137), phase="Failed", reason="Evicted", message=message)
    assert brief(present(SERVER, view(evicted, pod(uid="b", age_s=1)), RAN)) == ("Creating", "Evicted", OVER_LIMIT)
    assert brief(final(WORK, view(evicted, of=failed_job("BackoffLimitExceeded")))) == ("Failed", "Evicted", OVER_LIMIT)


def test_work_has_not_ended_before_its_job_says_so() -> None:
    seen = view(pod(ended(3), phase="Failed"), of="Job")
    assert final(WORK, seen) is None
    assert present(WORK, seen).status.phase == "Running"
    assert present(plan(restartPolicy="Never", backoffLimit=2), seen).status.reason == "CrashLoopBackOff"


def test_work_that_exits_well_because_it_is_stopped_has_not_succeeded() -> None:
    suspended = controller("Job", {"suspend": True})
    assert final(WORK, view(pod(ended(0), phase="Succeeded", deleted_by_s=NOW_S), of=suspended), RAN) is None
    assert brief(final(WORK, view(pod(ended(0), phase="Succeeded"), of="Job"))) == ("Succeeded", "Completed", "")
    assert brief(final(WORK, view(of=controller("Job", conditions=[condition("Complete")]))))[0] == "Succeeded"


@pytest.mark.parametrize(
    ("template", "why", "reason", "rest"),
    [
        ({}, "BackoffLimitExceeded", "Error", " and restartPolicy is Never"),
        ({"backoffLimit": 2}, "BackoffLimitExceeded", "BackoffLimitExceeded", ", and has reached its limit of restarts"),
        (
            {"podFailurePolicy": {"rules": [{"action": "FailJob", "onExitCodes": {"operator": "In", "values": [3]}}]}},
            *("PodFailurePolicy", "PodFailurePolicy", ", which its podFailurePolicy treats as final"),
        ),
    ],
)
def test_failed_work_keeps_its_exit_code_without_its_pod(template: Obj, why: str, reason: str, rest: str) -> None:
    of = plan(restartPolicy="Never", **template)
    record = updated_record(PodRecord(), of, view(pod(ended(3), phase="Failed"), of="Job"))
    report = final(of, view(of=failed_job(why, failed=3)), record)
    assert report is not None
    assert (report.status.phase, report.status.reason, report.status.exit_code, report.status.restarts) == (
        "Failed",
        reason,
        3,
        2,
    )
    assert report.status.message.startswith(f"container main ended with exit code 3{rest}")


def test_late_work_has_failed_once_its_pod_has_ended_or_is_overdue() -> None:
    of = plan(restartPolicy="Never", activeDeadlineSeconds=5)
    seen = view(pod(running(), deleted_by_s=NOW_S), of=failed_job("DeadlineExceeded"))
    assert final(of, seen, RAN) is None
    assert brief(present(of, seen, RAN))[:2] == ("Running", "DeadlineExceeded")
    assert brief(final(of, seen, RAN, NOW_S + OVERDUE_S))[:2] == ("Failed", "DeadlineExceeded")


def test_work_whose_job_has_vanished_is_lost_and_a_server_is_not() -> None:
    assert brief(final(WORK, view(of=None), RAN))[:2] == ("Failed", "ContainerLost")
    assert final(WORK, view(of=None)) is None
    assert final(SERVER, view(of=None), RAN) is None


def test_an_older_pod_that_is_left_counts_no_second_time() -> None:
    assert updated_record(RAN, WORK, view(pod(ended(1), uid="older", age_s=90, phase="Failed"), of="Job")) == RAN
