"""Tools get from a workload to its revisions, and from a revision to its pods, by the names and labels that Kubernetes has."""

from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeNode, a_workload, an_instance
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import CONTROLLERREVISIONS, DAEMONSETS, DEPLOYMENTS, PODS, REPLICASETS, STATEFULSETS, Resource
from veil.client.rollouts import revisions_in
from veil.model.rollout.names import TEMPLATE_GENERATION
from veil.secrecy.objects import revisions


@pytest.fixture
async def client(served: FakeNode) -> AsyncIterator[ApiClient]:
    async with served.client() as made:
        yield made


def rolled_out(node: FakeNode, images: str, pods: list[str], **spec: object) -> Obj:
    """Stores a revision for each image, and then a generation that changes no template."""
    for number, image in enumerate(images, start=1):
        template = {"metadata": {"labels": {"app": "a"}}, "containers": [{"name": "main", "image": image}]}
        metadata = {"namespace": "default", "name": "hello", "uid": "1", "generation": number + 1}
        metadata["annotations"] = {TEMPLATE_GENERATION: str(number)}
        live = node.store.put(a_workload(template=template, replicas=2, **spec) | {"metadata": metadata, "status": {}})
        revisions.keep(node.store, live)
    for name in pods:
        node.store.put(an_instance(name))
    return live


async def selected(client: ApiClient, labels: Obj) -> list[str]:
    listed = await client.list(PODS, "default", labels=",".join(f"{name}={value}" for name, value in labels.items()))
    return [pod["metadata"]["name"] for pod in listed["items"]]


async def test_a_replica_set_selects_and_counts_its_own_pods(served: FakeNode, client: ApiClient) -> None:
    rolled_out(served, "ab", ["hello-1-0", "hello-1-1", "hello-2-0"])
    old, new = (await client.list(REPLICASETS, "default"))["items"]
    assert await selected(client, old["spec"]["selector"]["matchLabels"]) == ["hello-1-0", "hello-1-1"]
    assert await selected(client, new["spec"]["selector"]["matchLabels"]) == ["hello-2-0"]
    assert (old["spec"]["replicas"], old["status"]["replicas"], old["status"]["readyReplicas"]) == (2, 2, 2)
    deployment = await client.get(DEPLOYMENTS, "hello", "default")
    assert deployment["metadata"]["annotations"]["deployment.kubernetes.io/revision"] == "2"


async def test_after_an_undo_the_replica_set_that_counts_a_pod_owns_it(served: FakeNode, client: ApiClient) -> None:
    rolled_out(served, "aba", ["hello-3-0"])
    (wanting,) = [listed for listed in (await client.list(REPLICASETS, "default"))["items"] if listed["spec"]["replicas"]]
    (owner,) = (await client.get(PODS, "hello-3-0", "default"))["metadata"]["ownerReferences"]
    assert (owner["name"], owner["uid"]) == ("hello-1", wanting["metadata"]["uid"])


async def test_an_undo_does_not_store_the_hash(served: FakeNode, client: ApiClient) -> None:
    live = rolled_out(served, "ab", [])
    listed = (await client.list(REPLICASETS, "default"))["items"]
    assert listed[0]["spec"]["template"]["metadata"]["labels"] == {"app": "a", "pod-template-hash": "1"}
    assert revisions_in(live, {REPLICASETS: listed})[1]["spec"]["template"]["metadata"]["labels"] == {"app": "a"}


@pytest.mark.parametrize(
    ("images", "pods", "current", "update"),
    [
        ("a", ["hello-1-0", "hello-1-1"], "hello-1", "hello-1"),
        ("ab", ["hello-1-0", "hello-2-1"], "hello-1", "hello-2"),
        ("ab", ["hello-2-0", "hello-2-1"], "hello-2", "hello-2"),
        ("aba", ["hello-2-0", "hello-3-1"], "hello-2", "hello-1"),
    ],
)
async def test_a_statefulset_names_the_revisions_of_its_pods(
    served: FakeNode, client: ApiClient, images: str, pods: list[str], current: str, update: str
) -> None:
    rolled_out(served, images, pods, ordered=True)
    status = (await client.get(STATEFULSETS, "hello", "default"))["status"]
    assert (status["currentRevision"], status["updateRevision"]) == (current, update)
    assert pods[0] in await selected(client, {"controller-revision-hash": current})
    assert pods[1] in await selected(client, {"controller-revision-hash": update})


async def test_a_daemonsets_revision_has_the_label_of_its_pods(served: FakeNode, client: ApiClient) -> None:
    rolled_out(served, "ab", ["hello-1-0", "hello-2-1"], everyNode=True)
    listed = (await client.list(CONTROLLERREVISIONS, "default"))["items"]
    assert [await selected(client, revision["metadata"]["labels"]) for revision in listed] == [["hello-1-0"], ["hello-2-1"]]


@pytest.mark.parametrize(
    ("resource", "spec", "required"),
    [
        (DEPLOYMENTS, {}, set()),
        (STATEFULSETS, {"ordered": True}, {"replicas"}),
        (
            DAEMONSETS,
            {"everyNode": True},
            {"currentNumberScheduled", "desiredNumberScheduled", "numberMisscheduled", "numberReady"},
        ),
    ],
)
async def test_a_workload_has_a_status_before_its_controller_has_written_one(
    served: FakeNode, client: ApiClient, resource: Resource, spec: Obj, required: set[str]
) -> None:
    """Kubernetes' client for Python refuses a status without the required fields, and programs do not expect None."""
    served.store.put({part: value for part, value in a_workload(**spec).items() if part != "status"})
    status = (await client.get(resource, "hello", "default"))["status"]
    assert required <= status.keys()
    assert "observedGeneration" not in status, "`kubectl rollout status` still waits"
