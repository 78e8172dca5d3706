"""When an Instance is given up."""

from dataclasses import replace

import pytest

from tests.unit.features.kubernetes_member.instances.seen import (
    NOW_S,
    SILENT,
    controller,
    ended,
    failed_job,
    pod,
    running,
    view,
    waiting,
)
from veil.features.kubernetes_member.instances import hindrances
from veil.features.kubernetes_member.instances.hindrances import Hindrance, HindranceDeadline, Obstacle, hindrance_of
from veil.features.kubernetes_member.instances.records import PodRecord
from veil.features.kubernetes_member.instances.views import OVERDUE_S, InstanceView

KNOWN = PodRecord(pod="a")
NOWHERE = pod(spec={"nodeName": ""})
FOR_THE_MACHINE = pod(ended(137), phase="Failed", reason="Evicted", message="The node was low on resource: memory.")
NEW = pod(waiting("ContainerCreating"), uid="b", age_s=1)


@pytest.mark.parametrize(
    "seen",
    [
        view(pod(running())),
        view(pod(waiting("ErrImagePull"))),
        view(pod(ended(1, restartCount=9))),
        view(pod(running(), deleted_by_s=NOW_S - 999), NEW),
        view(FOR_THE_MACHINE, pod(running(), uid="b", age_s=1)),
        view(replace(FOR_THE_MACHINE, is_over_limit=True), NEW),
        view(pod(running(), conditions=SILENT, spec={"readinessGates": [{"conditionType": "a"}]})),
        view(pod(running(), initContainerStatuses=[ended(0, "veil-gate")])),
        view(of=failed_job("BackoffLimitExceeded")),
    ],
)
def test_what_runs_or_fails_by_itself_is_kept(seen: InstanceView) -> None:
    assert hindrance_of(seen, KNOWN) is None


@pytest.mark.parametrize(
    ("seen", "expected"),
    [
        (view(NOWHERE), Hindrance(Obstacle.NO_MACHINE, hindrances.NO_MACHINE_S)),
        (view(replace(NOWHERE, is_nominated=True)), Hindrance(Obstacle.NO_MACHINE, hindrances.NOMINATED_S)),
        (view(replace(NOWHERE, claims=frozenset("c"))), Hindrance(Obstacle.NO_MACHINE, hindrances.CLAIMS_S)),
        (view(), Hindrance(Obstacle.NO_POD, hindrances.NO_POD_S)),
        (view(FOR_THE_MACHINE, NEW), Hindrance(Obstacle.EVICTED, hindrances.EVICTED_S)),
        (view(pod(running(), conditions=SILENT), of="Job"), Hindrance(Obstacle.DEAD_MACHINE, hindrances.SILENT_S, NOW_S)),
        (view(pod(running(), conditions=SILENT)), Hindrance(Obstacle.DEAD_MACHINE, hindrances.SILENT_REPLACED_S, NOW_S)),
        (view(pod(running(), deleted_by_s=NOW_S), of="StatefulSet"), Hindrance(Obstacle.DEAD_MACHINE, 0, NOW_S + OVERDUE_S)),
        (view(pod(initContainerStatuses=[running("veil-gate")])), Hindrance(Obstacle.GATE, hindrances.GATE_S)),
        (view(pod(initContainerStatuses=[waiting("ErrImagePull", "veil-gate")])), Hindrance(Obstacle.GATE, 20)),
    ],
)
def test_what_the_cluster_keeps_from_running_has_a_limit(seen: InstanceView, expected: Hindrance) -> None:
    assert hindrance_of(seen, KNOWN) == expected


@pytest.mark.parametrize(("failed", "record", "pause_s"), [(0, PodRecord(), 0), (0, KNOWN, 10), (3, KNOWN, 40), (99, KNOWN, 600)])
def test_the_pause_of_a_job_between_its_tries_is_no_refusal(failed: int, record: PodRecord, pause_s: float) -> None:
    assert hindrance_of(view(of=controller("Job", failed=failed)), record) == (
        Obstacle.NO_POD,
        hindrances.NO_POD_S + pause_s,
        None,
    )


def test_patience_counts_each_obstacle_anew_and_returns_only_when_none_is_left() -> None:
    deadline, no_pod, no_machine = HindranceDeadline(), Hindrance(Obstacle.NO_POD, 20), Hindrance(Obstacle.NO_MACHINE, 20)
    assert [deadline.look(no_pod, 100), deadline.look(no_pod, 115), deadline.look(no_machine, 115)] == [20, 5, 20]
    states = [deadline.is_over]
    for hindrance, now_s in ((no_machine, 135), (no_pod, 136), (None, 137), (no_pod, 138)):
        deadline.look(hindrance, now_s)
        states.append(deadline.is_over)
    assert states == [False, True, True, False, False]
