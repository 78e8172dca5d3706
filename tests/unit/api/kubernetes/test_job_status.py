"""A Job and its pods say how far it is in Kubernetes' words."""

import pytest

from tests.doubles.api import FakeNode, an_instance
from veil.base.types import Obj
from veil.client.kinds import JOBS, PODS
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.job_policies import ranges_of
from veil.model.rollout.status import workload_status

NOW = "2026-01-01T00:00:00Z"
POLICY = {"successPolicy": {"rules": [{"succeededIndexes": "0"}]}}


async def status_with(node: FakeNode, phases: list[str], *, is_over: bool, **spec: object) -> Obj:
    """Returns the status of an Indexed Job of three pods."""
    pod = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "a:1"}]}
    job = {
        "metadata": {"name": "work"},
        "spec": {"template": {"spec": pod}, "completions": 3, "completionMode": "Indexed", **spec},
    }
    async with node.client() as client:
        await client.create(JOBS, job, "default")
        instances = [node.store.put(an_instance(f"work-1-{number}", phase)) for number, phase in enumerate(phases)]
        record = {"ended": WorkOutcome(1, 3, "AllSucceeded", 0).to_status()} if is_over else {}
        workload = node.store.get("Workload", "default", "work") | {"status": record}
        node.store.put(workload | {"status": workload_status(workload, instances, NOW)})
        return dict((await client.get(JOBS, "work", "default"))["status"])


def reasons(status: Obj) -> dict[str, str]:
    return {condition["type"]: condition["reason"] for condition in status.get("conditions", ())}


async def test_a_running_job_and_its_pods_name_their_indexes(served: FakeNode) -> None:
    status = await status_with(served, ["Succeeded", "Running", "Succeeded"], is_over=False)
    assert (status["completedIndexes"], status["ready"], status["terminating"], reasons(status)) == ("0,2", 1, 0, {})
    async with served.client() as client:
        pod = await client.get(PODS, "work-1-2", "default")
    assert (pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"], pod["spec"]["hostname"]) == (
        "2",
        "work-2",
    )


async def test_a_complete_job_has_all_indexes_also_when_its_pods_are_gone(served: FakeNode) -> None:
    status = await status_with(served, [], is_over=True)
    assert (status["completedIndexes"], reasons(status)) == ("0-2", {"Complete": "CompletionsReached"})


@pytest.mark.parametrize(
    ("phases", "is_over", "terminating", "types"),
    [
        (["Succeeded"], False, 0, ["SuccessCriteriaMet"]),
        (["Succeeded", "Running"], True, 1, ["SuccessCriteriaMet"]),
        (["Succeeded"], True, 0, ["Complete", "SuccessCriteriaMet"]),
        (["Succeeded"] * 3, False, 0, ["Complete", "SuccessCriteriaMet"]),
    ],
)
async def test_a_success_policy_completes_it_when_nothing_runs_or_can_start(
    served: FakeNode, phases: list[str], is_over: bool, terminating: int, types: list[str]
) -> None:
    status = await status_with(served, phases, is_over=is_over, **POLICY)
    assert (status["terminating"], reasons(status)) == (terminating, dict.fromkeys(types, "SuccessPolicy"))


def test_three_neighbours_are_a_range() -> None:
    assert [ranges_of(numbers) for numbers in ([], [1, 0], [7, 0, 1, 2, 4, 5])] == ["", "0,1", "0-2,4,5,7"]
