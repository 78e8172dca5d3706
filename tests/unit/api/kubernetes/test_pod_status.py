"""A Pod has Kubernetes' words, owners and fields."""

import pytest

from tests.doubles.api import FakeNode, an_instance
from veil.api.kubernetes.pod_columns import status_word
from veil.api.kubernetes.pod_status import PodStatus
from veil.base.types import Obj
from veil.client.kinds import JOBS, PODS
from veil.host.agent import status as agent
from veil.secrecy.placement import reasons

MAIN: Obj = {"containers": [{"name": "main", "image": "a"}]}
FAILED = {"terminated": {"exitCode": 1, "reason": "Error"}}


def shown(spec: Obj = MAIN, **status: object) -> Obj:
    return PodStatus("uid", spec, status).to_kubernetes()


@pytest.mark.parametrize(("reason", "said"), [(reasons.PLACING, []), (reasons.NO_NODE_FITS, ["Unschedulable"])])
def test_a_pod_without_a_node_has_no_containers(reason: str, said: list[str]) -> None:
    status = shown(reason=reason)
    assert [one["reason"] for one in status["conditions"] if one["type"] == "PodScheduled"] == said
    assert "containerStatuses" not in status


@pytest.mark.parametrize(
    ("ours", "theirs", "phase"),
    [
        (agent.PULLING, "ContainerCreating", "Pending"),
        (agent.IMAGE_PULL, "ImagePullBackOff", "Pending"),
        (agent.IMAGE_NOT_SIGNED, "ErrImagePull", "Pending"),
        (agent.OBJECT_MISSING, "CreateContainerConfigError", "Pending"),
        (agent.RESTARTING, "CrashLoopBackOff", "Running"),
    ],
)
def test_a_container_waits_for_a_reason_of_kubernetes(ours: str, theirs: str, phase: str) -> None:
    status = shown(phase="Creating", reason=ours, message="why")
    assert status["containerStatuses"][0]["state"] == {"waiting": {"reason": theirs, "message": f"{ours}: why"}}
    assert status["phase"] == phase


def test_each_run_has_an_id_that_its_end_repeats() -> None:
    (first,) = shown(phase="Running")["containerStatuses"]
    (waiting,) = shown(phase="Creating", containers=[{"name": "main", "lastState": FAILED}])["containerStatuses"]
    (second,) = shown(phase="Running", restarts=1, containers=[{"name": "main", "lastState": FAILED}])["containerStatuses"]
    assert {one["lastState"]["terminated"]["containerID"] for one in (waiting, second)} == {first["containerID"]}
    assert second["containerID"] != first["containerID"]


def test_an_eviction_is_no_success() -> None:
    assert shown(phase="Failed", reason=agent.EVICTED, exitCode=0)["containerStatuses"][0]["state"]["terminated"]["exitCode"]


def test_a_container_behind_a_failed_init_container_has_never_run() -> None:
    status = shown(
        MAIN | {"initContainers": [{"name": "first"}]}, phase="Failed", containers=[{"name": "first", "state": FAILED}]
    )
    assert status["containerStatuses"][0]["state"]["waiting"]["reason"] == "PodInitializing"
    assert [one["status"] for one in status["conditions"] if one["type"] == "Initialized"] == ["False"]


async def test_the_pod_of_a_job_has_its_template_and_can_be_deleted_at_the_end(served: FakeNode) -> None:
    fields = {
        "restartPolicy": "Never",
        "nodeSelector": {"a": "b", "kubernetes.io/os": "linux"},
        "securityContext": {"runAsUser": 7},
    }
    template = {"metadata": {"annotations": {"note": "1"}}, "spec": MAIN | fields}
    async with served.client() as client:
        job = await client.create(JOBS, {"metadata": {"name": "sum"}, "spec": {"template": template}}, "default")
        served.store.put(an_instance("sum-1-0", phase="Succeeded"))
        pod = await client.get(PODS, "sum-1-0", "default")
        assert (pod["spec"] | fields, pod["metadata"]["annotations"]["note"]) == (pod["spec"], "1")
        assert [(one["kind"], one["uid"]) for one in pod["metadata"]["ownerReferences"]] == [("Job", job["metadata"]["uid"])]
        await client.delete(PODS, "sum-1-0", "default")
        assert (await client.list(PODS, "default"))["items"] == served.execs.restarted == []
        assert served.store.count("Instance") == 1, "the Job still counts it"


@pytest.mark.parametrize(("refused", "word"), [("main", "StartError"), ("first", "Init:StartError")])
def test_the_status_column_names_a_refused_start(refused: str, word: str) -> None:
    spec = MAIN | ({"initContainers": [{"name": "first"}]} if refused == "first" else {})
    report = {"name": refused, "state": {"terminated": {"exitCode": 128, "reason": "StartError"}}}
    status = shown(spec, phase="Failed", reason="Error", containers=[report])
    assert status_word({"metadata": {}, "spec": spec, "status": status}) == word
