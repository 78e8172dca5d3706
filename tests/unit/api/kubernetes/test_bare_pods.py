"""Pods that nobody owns: written, read, changed and deleted by their own name, as kubectl does it."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from tests.doubles.api import FakeNode, an_instance
from tests.waiting import ENOUGH_S
from veil.client.answers import Change
from veil.client.kinds import DEPLOYMENTS, PODS, WORKLOADS
from veil.errors import AlreadyExists, ManifestInvalid, NotFound
from veil.model.manifest.ending import WorkOutcome
from veil.model.manifest.kubernetes.bare_pods import workload_of
from veil.model.manifest.kubernetes.init_resources import in_template
from veil.model.manifest.kubernetes.pod_rules import check_pod_rules
from veil.model.manifest.validation.validate import validate_object
from veil.model.rollout.instance import new_instance

WEB: dict[str, Any] = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "web", "labels": {"run": "web"}},
    "spec": {"containers": [{"name": "web", "image": "nginx:1", "resources": {}}], "restartPolicy": "Always"},
}


async def test_one_is_there_from_the_moment_that_it_is_written(served: FakeNode) -> None:
    async with served.client() as client:
        made = await client.create(PODS, WEB, "default")
        assert (made["kind"], made["metadata"]["name"], made["status"]["phase"]) == ("Pod", "web", "Pending")
        assert (await client.get(PODS, "web", "default"))["status"]["phase"] == "Pending"
        assert [len((await client.list(PODS, "default", labels=one))["items"]) for one in ("run=web", "run=db")] == [1, 0]
        with pytest.raises(AlreadyExists):
            await client.create(PODS, WEB, "default")
        assert (await client.list(DEPLOYMENTS, "default"))["items"] == [], "it is no Deployment"


async def test_it_is_shown_as_it_runs_under_its_own_name(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        served.store.put(an_instance("web-1-0", node="n2"))
        for shown in (
            await client.get(PODS, "web", "default"),
            *(await client.list(PODS, "default"))["items"],
            *(await client.list(PODS, "default", fields="metadata.name=web"))["items"],
            *(await client.list(PODS, "default", labels="run=web"))["items"],
        ):
            assert (shown["metadata"]["name"], shown["spec"]["nodeName"]) == ("web", "n2")
            assert (shown["status"]["phase"], shown["spec"]["containers"][0]["image"]) == ("Running", "nginx:1")


async def test_what_was_read_can_be_changed_and_written(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        served.store.put(an_instance("web-1-0", node="n2"))
        read = await client.get(PODS, "web", "default")
        read["spec"]["containers"][0]["image"] = "nginx:2"
        await client.update(PODS, read)
        image = served.store.get("Workload", "default", "web")["spec"]["template"]["containers"][0]["image"]
        assert image == "nginx:2"


async def test_while_it_is_replaced_the_newest_has_the_name(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        for name in ("web-1-0", "web-2-0"):
            served.store.put(an_instance(name))
        assert [one["metadata"]["name"] for one in (await client.list(PODS, "default"))["items"]] == ["web", "web-1-0"]


@pytest.mark.parametrize("from_list", [False, True])
async def test_who_watches_hears_of_its_end_under_its_name(served: FakeNode, from_list: bool) -> None:
    """Its Workload, which gives it the name, is gone before its Instance."""
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        served.store.put(an_instance("web-1-0"))
        version = (await client.list(PODS, "default"))["metadata"]["resourceVersion"] if from_list else ""
        served.store.put(an_instance("other-1-0"))
        changes = client.watch(PODS, "default", since=version)
        while await told(changes) != ("ADDED", "other-1-0"):
            """The watch has begun once this one is heard of."""
        served.store.delete("Workload", "default", "web")
        served.store.delete("Instance", "default", "web-1-0")
        heard = await told(changes)
        assert (await told(changes) if heard == ("ADDED", "web") else heard) == ("DELETED", "web")


async def test_the_end_of_one_that_was_replaced_is_not_its_successor_s(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        served.store.put(an_instance("web-1-0"))
        changes = client.watch(PODS, "default")
        assert await told(changes) == ("ADDED", "web")
        served.store.put(an_instance("web-2-0"))
        assert await told(changes) == ("ADDED", "web")
        served.store.delete("Instance", "default", "web-1-0")
        assert await told(changes) == ("DELETED", "web-1-0")


async def test_a_watch_hears_of_its_end_though_its_containers_still_stop(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        served.store.put(an_instance("web-1-0"))
        changes = client.watch(PODS, "default")
        assert await told(changes) == ("ADDED", "web")
        await client.delete(PODS, "web", "default")
        served.store.put(an_instance("web-1-0", phase="Terminating"))
        assert await told(changes) == ("DELETED", "web")


@pytest.mark.parametrize("is_older", [False, True], ids=["new", "stored with its labels in the template"])
async def test_a_label_changes_nothing_that_runs(served: FakeNode, is_older: bool) -> None:
    async with served.client() as client:
        written = workload_of(WEB)
        written["spec"]["template"] |= {"metadata": {"labels": {"run": "web"}}} if is_older else {}
        before = await client.create(WORKLOADS, written, "default")
        served.store.put(an_instance("web-1-0"))
        for value in ("no", "yes", None):
            await client.patch(PODS, "web", {"metadata": {"labels": {"checked": value}}}, "default")
            shown = (await client.get(PODS, "web", "default"))["metadata"]
            assert (shown["labels"]["run"], shown["labels"].get("checked"), "ownerReferences" in shown) == ("web", value, False)
            assert (await client.get(WORKLOADS, "web", "default"))["spec"] == before["spec"]


async def told(changes: AsyncIterator[Change]) -> tuple[str, str]:
    """The next change: its type, and the pod's name."""
    change = await asyncio.wait_for(anext(changes), ENOUGH_S)
    return change.type, change.object["metadata"]["name"]


async def test_deleting_it_deletes_the_workload(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        served.store.put(an_instance("web-1-0", node="n2"))
        await client.delete(PODS, "web", "default")
        with pytest.raises(NotFound):
            await client.get(WORKLOADS, "web", "default")
        with pytest.raises(NotFound):
            await client.get(PODS, "web", "default")


async def test_a_deleted_one_is_not_listed_and_lends_its_status_to_no_namesake(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(PODS, WEB, "default")
        first = served.store.get("Workload", "default", "web")
        served.store.put(new_instance(first, 1, 0) | {"status": {"phase": "Succeeded"}})
        served.store.delete("Workload", "default", "web")
        assert not (await client.list(PODS, "default"))["items"]
        served.store.put(first | {"metadata": first["metadata"] | {"uid": "another"}})
        shown = [await client.get(PODS, "web", "default"), *(await client.list(PODS, "default"))["items"]]
        assert [(one["metadata"]["name"], one["status"]["phase"]) for one in shown] == [("web", "Pending")] * 2


@pytest.mark.parametrize("size", ["1.2Gi", "1288490188800m"])
async def test_a_fraction_of_a_byte_is_rounded_up_before_it_is_stored(served: FakeNode, size: str) -> None:
    container = {"image": "nginx:1", "resources": {"limits": {"memory": size}}, "env": [{"name": "memory", "value": size}]}
    spec = {"containers": [container | {"name": "web"}], "initContainers": [container | {"name": "first"}]}
    pod = WEB | {"spec": spec | {"volumes": [{"name": "tmp", "emptyDir": {"sizeLimit": size}}]}}
    async with served.client() as client:
        await client.create(PODS, pod, "default")
        await client.patch(PODS, "web", {"spec": pod["spec"]}, "default")
    for workload in (served.store.get("Workload", "default", "web"), in_template(validate_object(pod))):
        template = workload["spec"]["template"]
        assert template["volumes"][0]["emptyDir"]["sizeLimit"] == "1288490189"
        for stored in (*template["containers"], *template["initContainers"]):
            assert (stored["resources"]["limits"]["memory"], stored["env"][0]["value"]) == ("1288490189", size)


async def test_one_without_an_instance_fills_its_columns(served: FakeNode) -> None:
    async with served.client() as client:
        waiting = await client.create(PODS, WEB | {"spec": WEB["spec"] | {"restartPolicy": "Never"}}, "default")
        record = WorkOutcome(1, 1, "AllSucceeded", 0).to_status()
        served.store.put(served.store.get("Workload", "default", "web") | {"status": {"ended": record}})
        ended = await client.get(PODS, "web", "default")
    columns = [(pod["status"]["veilReady"], pod["status"]["veilStatus"]) for pod in (waiting, ended)]
    assert columns == [("0/1", "Pending"), ("0/1", "Succeeded")]


def with_files(*items: dict[str, Any], **metadata: object) -> dict[str, Any]:
    volumes = [{"name": "own", "projected": {"sources": [{"downwardAPI": {"items": list(items)}}]}}]
    return WEB | {"metadata": WEB["metadata"] | metadata, "spec": WEB["spec"] | {"volumes": volumes}}


async def test_a_file_has_all_its_annotations_and_a_further_one_does_not_run_it_again(served: FakeNode) -> None:
    def stored() -> object:
        return served.store.get("Workload", "default", "web")["spec"]["template"].get("metadata")

    annotations = {"builder": "a", "kubectl.kubernetes.io/last-applied-configuration": "{}"}
    pod = with_files({"path": "a", "fieldRef": {"fieldPath": "metadata.annotations"}}, annotations=annotations)
    async with served.client() as client:
        await client.create(PODS, pod, "default")
        assert stored() == {"annotations": {"builder": "a"}}
        await client.patch(PODS, "web", {"metadata": {"annotations": {"seen": "yes"}}}, "default")
        assert stored() == {"annotations": {"builder": "a"}}
        await client.patch(PODS, "web", {"metadata": {"annotations": {"builder": "b"}}}, "default")
        assert stored() == {"annotations": {"builder": "b", "seen": "yes"}}


async def test_a_file_with_a_limit_names_its_container_and_needs_updated_nodes(served: FakeNode) -> None:
    limit = {"path": "a", "resourceFieldRef": {"resource": "limits.cpu", "containerName": "web"}}
    async with served.client() as client:
        for item, message in (
            ({"path": "a"}, "needs exactly one of fieldRef, resourceFieldRef"),
            ({"path": "a", "resourceFieldRef": {"resource": "limits.cpu"}}, "needs containerName"),
        ):
            with pytest.raises(ManifestInvalid, match=message):
                await client.create(PODS, with_files(item), "default")
        await client.create(PODS, with_files(limit), "default")
    with pytest.raises(ManifestInvalid, match="do not know resourceFieldRef in a file"):
        check_pod_rules(workload_of(with_files(limit)), None, as_kubernetes=True, are_known=False)
