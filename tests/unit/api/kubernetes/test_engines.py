"""What workflow engines send, and what they rely on in the answers. A docstring names a program that needs it."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeLogs, FakeNode, an_instance
from tests.waiting import ENOUGH_S
from veil.api.kubernetes.metadata import changed_notes
from veil.api.kubernetes.pod_status import PodStatus
from veil.api.streams.attach import attach
from veil.base.types import Obj
from veil.client.answers import Change
from veil.client.kinds import JOBS, PODS
from veil.client.requests import Call
from veil.errors import Conflict, InvalidInput, VeilError
from veil.model.manifest.kubernetes import jobs
from veil.model.manifest.kubernetes.task_pools import POOL
from veil.model.rollout.instance import new_instance


def a_pod(**container: object) -> Obj:
    spec = {"restartPolicy": "Never", "containers": [{"name": "main", "image": "a:1", **container}]}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "work"}, "spec": spec}


def a_job(name: str = "work", labels: Obj | None = None, pod: Obj | None = None, **spec: object) -> Obj:
    template = {"metadata": {"labels": labels or {}}, "spec": (pod or a_pod())["spec"]}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": template, **spec}}


def stored(node: FakeNode, name: str = "work") -> Obj:
    return node.store.get("Workload", "default", name)


def names(listed: Obj) -> list[str]:
    return [one["metadata"]["name"] for one in listed["items"]]


@pytest.mark.parametrize("status", [{}, {POOL: {"name": "tasks"}}], ids=["placed", "pooled"])
async def test_a_job_s_pods_are_found_by_its_uid(served: FakeNode, status: Obj) -> None:
    """Prefect."""
    async with served.client() as client:
        for name in ("other", "work"):
            job = await client.create(JOBS, a_job(name), "default")
            served.store.put(new_instance(served.store.put(stored(served, name) | {"status": status}), 1, 0) | {"status": status})
        for label in ("controller-uid", "batch.kubernetes.io/controller-uid"):
            assert (uid := job["spec"]["template"]["metadata"]["labels"][label]) == job["metadata"]["uid"]
            assert names(await client.list(PODS, "default", labels=f"{label}={uid}")) == ["work-1-0"]


@pytest.mark.parametrize("labels", [{}, {"app": "a"}, {"controller-uid": "of-an-export"}])
async def test_a_job_that_is_written_back_keeps_its_template(served: FakeNode, labels: Obj) -> None:
    """Luigi."""
    async with served.client() as client:
        job = await client.create(JOBS, a_job(labels=labels), "default")
        before = stored(served)["spec"]["template"]
        await client.update(JOBS, job)
        await client.patch(JOBS, "work", {"spec": {"parallelism": 0}}, "default")
        assert stored(served)["spec"]["template"] == before


async def test_jobs_have_a_status_at_once_and_are_selected_by_success(served: FakeNode) -> None:
    """Toil."""
    async with served.client() as client:
        for name in ("other", "work"):
            assert "startTime" in (await client.create(JOBS, a_job(name), "default"))["status"]
        served.store.put(stored(served) | {"status": {"succeeded": 1}})
        assert names(await client.list(JOBS, "default", fields="status.successful==1")) == ["work"]


@pytest.mark.parametrize(("reason", "count"), [("BackoffLimitExceeded", 3), ("DeadlineExceeded", 1)])
def test_a_job_without_tries_left_has_more_failures_than_its_limit(reason: str, count: int) -> None:
    """Prefect's worker."""
    status = {"failed": 1, "conditions": [{"type": "Failed", "status": "True", "reason": reason}]}
    assert jobs.status_of(jobs.workload_of(a_job(backoffLimit=2)) | {"status": status})["failed"] == count


async def test_a_job_s_defaults_may_stand_in_its_pod(served: FakeNode) -> None:
    """Prefect's worker."""
    async with served.client() as client:
        with pytest.raises(VeilError, match="completions"):
            await client.create(JOBS, a_job(pod={"spec": a_pod()["spec"] | {"completions": 2}}), "default")
        await client.create(JOBS, a_job(pod={"spec": a_pod()["spec"] | {"parallelism": 1, "completions": 1}}), "default")
    assert "completions" not in stored(served)["spec"]["template"]


def test_a_suspended_job_has_that_condition() -> None:
    (condition,) = jobs.status_of(jobs.workload_of(a_job(suspend=True)) | {"status": {}})["conditions"]
    assert (condition["type"], condition["status"]) == ("Suspended", "True")


def test_no_condition_of_a_healthy_pod_looks_like_a_failure() -> None:
    """Luigi."""

    def complaints(**status: object) -> list[str]:
        conditions = PodStatus("uid", a_pod()["spec"], status).to_kubernetes()["conditions"]
        return [one["reason"] for one in conditions if one["status"] == "False" and "message" in one]

    placing = {"type": "Placed", "status": "False", "reason": "Placing", "message": ""}
    assert complaints(reason="Placing", conditions=[placing])[0] == "ContainersNotReady"
    assert complaints(phase="Succeeded", reason="Completed") == []


async def test_variables_may_ask_for_the_uid_and_the_account(served: FakeNode) -> None:
    """Metaflow."""
    paths = {"ID": "metadata.uid", "ACCOUNT": "spec.serviceAccountName", "NAME": "metadata.name"}
    variables = [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in paths.items()]
    async with served.client() as client:
        job = await client.create(JOBS, a_job(pod=a_pod(env=variables)), "default")
    assert job["spec"]["template"]["spec"]["containers"][0]["env"] == variables
    uid, account, name = stored(served)["spec"]["template"]["containers"][0]["env"]
    assert (uid["valueFrom"], account["value"]) == (name["valueFrom"], "default")
    assert [why for _, why in jobs.ignored(stored(served))] == ["gets the pod's name for metadata.uid"]


async def test_the_log_of_a_waiting_pod_does_not_say_that_it_is_gone(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, a_pod(), "default")
        with pytest.raises(VeilError, match="is waiting to start"):
            await client.send(Call(method="GET", path=f"{PODS.path('default')}/work/log"))


async def test_the_deletion_of_a_pod_is_answered_with_the_pod(served: FakeNode) -> None:
    """Python's client."""
    async with served.client() as client:
        made = await client.create(PODS, a_pod(), "default")
        last = await client.send(Call(method="DELETE", path=f"{PODS.path('default')}/work"))
    assert (last["kind"], last["metadata"]["uid"]) == ("Pod", made["metadata"]["uid"])


async def test_kubectl_run_with_input_gets_the_whole_log_if_its_user_may_read_that() -> None:
    logs, asked = FakeLogs(), {"stdin": "true", "container": "main"}
    logs.lines["hello-1-0"], logs.finished = [b"early\n"], True
    session = await attach(logs, an_instance(), a_pod(stdinOnce=True), asked, reads_log=True)
    assert [await session.read(), await session.read()] == [(1, b"early\n"), None]
    for is_once in (False, True):
        with pytest.raises(InvalidInput, match="no standard input"):
            await attach(logs, an_instance(), a_pod(stdinOnce=is_once), asked, reads_log=not is_once)


def hold(node: FakeNode) -> None:
    marks = {"finalizers": ["example.org/keep"], "deletionTimestamp": "2026-01-01T00:00:00Z"}
    node.store.put(stored(node) | {"metadata": stored(node)["metadata"] | marks})


async def heard(changes: AsyncIterator[Change], kind: str, name: str = "work") -> Obj:
    change = await asyncio.wait_for(anext(changes), ENOUGH_S)
    assert (change.type, change.object["metadata"]["name"]) == (kind, name)
    return change.object


async def test_a_watch_has_a_pod_until_its_finalizer_is_removed(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, a_pod(), "default")
        instance = served.store.put(new_instance(stored(served), 1, 0))
        changes = client.watch(PODS, "default")
        first = await heard(changes, "ADDED")
        hold(served)
        served.store.put(instance | {"status": {"phase": "Terminating"}})
        served.store.delete("Instance", "default", "work-1-0")
        pod = await heard(changes, "MODIFIED")
        assert pod["metadata"]["deletionTimestamp"]
        with pytest.raises(Conflict):
            await client.update(PODS, first)
        await client.update(PODS, pod | {"metadata": pod["metadata"] | {"finalizers": []}})
        assert "finalizers" not in (await heard(changes, "MODIFIED"))["metadata"]
        await heard(changes, "DELETED")


async def test_later_watches_have_a_held_pod_if_they_select_it(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, a_pod(), "default")
        hold(served)
        version = str(served.store.resource_version)
        await heard(client.watch(PODS, "default"), "ADDED")
        served.store.delete("Workload", "default", "work")
        served.store.put(an_instance())
        await heard(client.watch(PODS, "default", since=version), "DELETED")
        await heard(client.watch(PODS, "default", since=version, labels="veil.dev/workload=hello"), "ADDED", "hello-1-0")
        served.store.put(an_instance() | {"metadata": {"name": "far-1-0", "namespace": "far"}})
        await heard(client.watch(PODS, "far", since=version), "ADDED", "far-1-0")


@pytest.mark.parametrize("name", ["parsl.kube.0b0f9ba7", "a." * 126 + "a"], ids=["short", "longest"])
async def test_a_pod_s_name_may_have_dots(served: FakeNode, name: str) -> None:
    """Parsl."""
    async with served.client() as client:
        made = await client.create(PODS, a_pod() | {"metadata": {"name": name}}, "default")
        (workload,) = served.store.list("Workload")
        served.store.put(new_instance(workload, 1, 0))
        changes = client.watch(PODS, "default", since=made["metadata"]["resourceVersion"], fields=f"metadata.name={name}")
        await heard(changes, "ADDED", name)
        await client.patch(PODS, name, {"metadata": {"labels": {"a": "b"}}}, "default")
        assert (await client.get(PODS, name, "default"))["metadata"]["name"] == made["metadata"]["name"] == name
        assert names(await client.list(PODS, "default", labels="a=b")) == [name]
        owned = {"namespace": "default", "ownerReferences": [{"kind": "Pod", "name": name, "uid": made["metadata"]["uid"]}]}
        notes = changed_notes({"metadata": owned}, None, served.store)
        assert notes is not None
        assert [one.name for one in notes.owners.values()] == [workload["metadata"]["name"]]
        await client.send(Call(method="DELETE", path=PODS.path("default")))
    assert not served.store.list("Workload")
