"""The API adds a container to a pod for those who may open a shell in it."""

import json
from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from tests.doubles.roles import Asker, a_binding, a_role, a_rule, asking
from veil.api.verbs.patching import STRATEGIC
from veil.base.types import Obj
from veil.client.kinds import NAMESPACES, PODS, WORKLOADS
from veil.client.kubeconfig import KubeConfig
from veil.client.requests import MERGE
from veil.features.virtual_node.remote import RemoteNamespace
from veil.model.manifest.validation.pod_security import ENFORCE
from veil.model.rollout.pod_identity import IDENTITY_SINCE, ONCE

PATH = PODS.path("default", "hello-1-0") + "/ephemeralcontainers"
DEBUG = {"name": "debug", "image": "busybox", "stdin": True, "resources": {}, "terminationMessagePolicy": "File"}


@pytest.fixture
async def api(served: FakeNode) -> AsyncIterator[Asker]:
    async with asking(served.socket) as asker:
        await asker.ask("POST", WORKLOADS.path("default"), a_workload())
        served.store.put(an_instance(node="n1"))
        yield asker


async def add(api: Asker, fields: Obj, user: str = "", query: str = "") -> tuple[int, str]:
    return await api.ask("PATCH", PATH + query, {"spec": {"ephemeralContainers": [DEBUG | fields]}}, user=user, form=STRATEGIC)


async def test_a_patch_and_an_update_add_one_each_until_the_pod_begins_anew(served: FakeNode, api: Asker) -> None:
    await add(api, {"name": "tried"}, query="?dryRun=All")
    pod = json.loads((await add(api, {}))[1])
    pod["spec"]["ephemeralContainers"].append(DEBUG | {"name": "second"})
    pod = json.loads((await api.ask("PUT", PATH, pod))[1])
    assert [container["name"] for container in served.execs.ephemeral] == ["debug", "second"]
    assert [list(status["state"]) for status in pod["status"]["ephemeralContainerStatuses"]] == [["waiting"]] * 2
    assert "cannot be changed" in (await add(api, {"image": "other"}))[1]
    live = served.store.get("Instance", "default", "hello-1-0")
    annotations = live["metadata"]["annotations"] | {IDENTITY_SINCE: "2030-01-01T00:00:00Z"}
    served.store.put(live | {"metadata": live["metadata"] | {"annotations": annotations}})
    assert "ephemeral" not in (await api.ask("GET", PATH))[1]


async def test_what_it_cannot_have_is_refused_by_name(served: FakeNode, api: Asker) -> None:
    refused: Obj = {
        "ports": [{"containerPort": 80}],
        "securityContext": {"privileged": True},
        "targetContainerName": "none",
        "tty": 1,
    }
    refused["env"] = [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}]
    for name, value in refused.items():
        assert f"spec.ephemeralContainers.{name}" in (await add(api, {name: value}))[1]
    assert not served.execs.ephemeral


async def test_it_needs_the_right_to_exec_and_passes_pod_security(served: FakeNode, api: Asker) -> None:
    await api.create(adder := a_role("adder", a_rule("patch", "pods/ephemeralcontainers")), a_binding("al", adder))
    await api.create(a_binding("eve", "edit"), a_binding("vi", "view"))
    assert "as good as a shell" in (await add(api, {}, "al"))[1]
    assert [(await add(api, {}, user))[0] for user in ("vi", "eve")] == [403, 200]
    await api.ask("PATCH", NAMESPACES.path("", "default"), {"metadata": {"labels": {ENFORCE: "restricted"}}}, form=MERGE)
    assert "PodSecurity" in (await add(api, {"name": "second"}, "eve"))[1]
    assert len(served.execs.ephemeral) == 1


async def test_a_debugged_pod_that_is_written_back_does_not_run_again(served: FakeNode, api: Asker) -> None:
    written = {"metadata": {"name": "single"}, "spec": {"containers": [{"name": "main", "image": "busybox"}]}}
    await api.ask("POST", PODS.path("default"), written)
    served.store.put(an_instance("single-1-0", node="n1"))
    path, writes = PODS.path("default", "single"), len(served.writer.applied)
    pod = json.loads(
        (await api.ask("PATCH", f"{path}/ephemeralcontainers", {"spec": {"ephemeralContainers": [DEBUG]}}, form=MERGE))[1]
    )
    assert pod["spec"]["securityContext"] == {}
    assert (await api.ask("PUT", path, pod))[0] == 200
    assert served.writer.applied[-1]["spec"] == served.writer.applied[writes - 1]["spec"]


async def test_the_virtual_node_adds_each_once_and_its_values_stay_hidden(served: FakeNode, api: Asker) -> None:
    live = served.store.get("Instance", "default", "hello-1-0")
    served.store.put(live | {"metadata": live["metadata"] | {"annotations": {ONCE: "true"}}})
    async with served.client() as client:
        remote = RemoteNamespace(KubeConfig(server="unix:///nowhere"), client, "ours")
        for name in ("first", "second", "first"):
            pod = await remote.add_ephemeral("hello-1-0", DEBUG | {"name": name, "env": [{"name": "A", "value": "password"}]})
    assert [container["env"][0]["value"] for container in served.execs.ephemeral] == ["password"] * 2
    assert "password" not in str(pod)
