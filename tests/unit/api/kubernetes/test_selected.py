"""What lists are selected by, and what clients read who know Kubernetes' own kinds alone."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from veil.api.fields import check_fields
from veil.api.kinds import KINDS, find_kind
from veil.api.kubernetes.defaults import with_defaults
from veil.api.kubernetes.pods import IDENTITY_SINCE
from veil.api.kubernetes.views import served as served_as
from veil.api.ports import Caller
from veil.base.types import SystemClock
from veil.client.kinds import DEPLOYMENTS, EVENTS, INSTANCES, PODS, WORKLOADS, Resource
from veil.errors import InvalidInput
from veil.host.services.addresses import usual
from veil.node.instances.events import InstanceEvents
from veil.secrecy.objects import revisions


def test_every_kind_can_be_selected_by_name() -> None:
    for kind in KINDS:
        check_fields(kind, "metadata.name=a,metadata.namespace!=b")
        with pytest.raises(InvalidInput, match=r"not supported: spec\.nonsense"):
            check_fields(kind, "spec.nonsense=a")


@pytest.mark.parametrize(
    ("group", "plural", "fields"),
    [
        ("", "pods", "spec.nodeName=node-1,status.phase!=Succeeded"),
        ("", "events", "involvedObject.kind=Pod,type=Warning,reason=a"),
        ("", "nodes", "spec.unschedulable=false"),
        ("", "secrets", "type=Opaque"),
        ("apps", "deployments", "spec.replicas=1,status.availableReplicas=1"),
        ("batch", "jobs", "status.succeeded=1"),
        ("veil.dev", "instances", "spec.workload=hello,status.node=node-1,metadata.labels.app=a"),
        ("veil.dev", "placements", "spec.shard=5"),
    ],
)
def test_fields_that_objects_have(group: str, plural: str, fields: str) -> None:
    kind = find_kind(group, "v1alpha1" if group == "veil.dev" else "v1", plural)
    assert kind is not None
    check_fields(kind, fields)


def test_the_field_that_was_probably_meant_is_named() -> None:
    kind = find_kind("", "v1", "pods")
    assert kind is not None
    with pytest.raises(InvalidInput, match=r"did you mean spec\.nodeName"):
        check_fields(kind, "spec.nodename=node-1")


async def test_events_of_an_instance_are_found_by_its_pod_and_its_owner(served: FakeNode) -> None:
    async with served.client() as client:
        await client.create(WORKLOADS, a_workload(), "default")
        await client.create(WORKLOADS, a_workload("other"), "default")
        served.store.put(an_instance())
        instance = served.store.get("Instance", "default", "hello-1-0")
        marked = {**instance, "metadata": {**instance["metadata"], "annotations": {IDENTITY_SINCE: "2026-01-01T00:00:00.5Z"}}}
        InstanceEvents(served.store, SystemClock()).note_change(served.store.put(marked), {}, {"phase": "Running"})

        async def found(resource: Resource, name: str) -> list[str]:
            """As `kubectl describe` and `kubectl events --for` ask."""
            uid = (await client.get(resource, name, "default"))["metadata"]["uid"]
            about = f"involvedObject.name={name},involvedObject.uid={uid}"
            kinds = f"involvedObject.kind={resource.kind},involvedObject.apiVersion={resource.api_version}"
            listed = [await client.list(EVENTS, "default", fields=f"{about}{more}") for more in ("", f",{kinds}")]
            assert listed[0]["items"] == listed[1]["items"]
            return [event["reason"] for event in listed[0]["items"]]

        for resource, name in ((INSTANCES, "hello-1-0"), (PODS, "hello-1-0"), (DEPLOYMENTS, "hello"), (WORKLOADS, "hello")):
            assert await found(resource, name) == ["Running"], resource
        assert await found(DEPLOYMENTS, "other") == []


async def test_a_numbered_replica_is_selected_by_the_name_that_it_knows(served: FakeNode) -> None:
    served.store.put(a_workload(ordered=True))
    for name in ("hello-1-0", "hello-2-0", "hello-2-1"):
        served.store.put(an_instance(name))
        InstanceEvents(served.store, SystemClock()).note_change(
            served.store.get("Instance", "default", name), {}, {"phase": "Running"}
        )
    async with served.client() as client:
        (pod,) = (await client.list(PODS, "default", fields="metadata.name=hello-0"))["items"]
        assert pod["metadata"]["name"] == "hello-0", "clients look for the name that they asked for"
        assert pod["metadata"]["uid"] == served.store.get("Instance", "default", "hello-2-0")["metadata"]["uid"]
        assert len((await client.list(PODS, "default", fields="metadata.name!=hello-0"))["items"]) == 3
        assert len((await client.list(EVENTS, "default", fields="involvedObject.name=hello-0"))["items"]) == 1


def test_what_containers_have_without_saying_so_is_shown() -> None:
    probe = {"httpGet": {"port": 80}, "periodSeconds": 1}
    container = {"name": "main", "image": "a", "ports": [{"containerPort": 80}], "readinessProbe": probe}
    figures = {"periodSeconds": 1, "timeoutSeconds": 1, "successThreshold": 1, "failureThreshold": 3}
    filled = {
        **container,
        "resources": {},
        "ports": [{"containerPort": 80, "protocol": "TCP"}],
        "readinessProbe": {"httpGet": {"port": 80, "path": "/", "scheme": "HTTP"}, **figures},
    }
    pod: Mapping[str, Any] = {"spec": {"containers": [container]}}
    assert with_defaults(dict(pod)) == {"spec": {"containers": [filled]}}
    deployment = {"spec": {"replicas": 1, "template": pod}}
    assert with_defaults({"spec": {"jobTemplate": deployment}})["spec"]["jobTemplate"]["spec"]["template"] == with_defaults(
        dict(pod)
    )
    assert pod == {"spec": {"containers": [container]}}


def test_a_service_has_the_address_that_its_node_gives_it() -> None:
    metadata = {"name": "db", "namespace": "shop"}
    shown = with_defaults({"kind": "Service", "metadata": metadata, "spec": {}})
    assert shown["spec"] == {"clusterIP": usual("shop/db")}
    headless = {"kind": "Service", "metadata": metadata, "spec": {"clusterIP": "None"}}
    assert with_defaults(headless) == headless


def test_the_oldest_replica_set_of_the_present_template_has_the_counts() -> None:
    """Helm looks there after a rollback, and must not find the counts of the template that is replaced."""
    store = FakeNode(Path()).store
    metadata = {"namespace": "default", "name": "hello", "uid": "1"}
    for generation, image in ((1, "a"), (2, "b"), (3, "a")):
        template = {"containers": [{"name": "main", "image": image}]}
        live = {**a_workload(template=template), "metadata": {**metadata, "generation": generation}}
        live = store.put({**live, "status": {"observedGeneration": 2, "replicas": 2, "readyReplicas": 2, "updatedReplicas": 2}})
        revisions.keep(store, live)

    def ready() -> list[int]:
        kind = find_kind("apps", "v1", "replicasets")
        assert kind is not None
        shown = [served_as(Caller(name="a"), kind, one, store) for one in store.list("Revision")]
        return [one["status"].get("readyReplicas", 0) for one in shown]

    assert ready() == [0, 0, 0]
    store.put({**live, "status": {**live["status"], "observedGeneration": 3}})
    assert ready() == [2, 0, 0]
