"""A new object of Kubernetes' kinds gets Kubernetes' rules for its pods, and a stored one keeps its own."""

from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeNode
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import BATCH_CRONJOBS, DEPLOYMENTS, JOBS, STATEFULSETS, WORKLOADS, Resource
from veil.errors import ManifestInvalid
from veil.model.manifest.kubernetes.deployments import workload_of
from veil.model.manifest.kubernetes.pod_rules import check_pod_rules
from veil.model.manifest.validation.pod_security import template_in
from veil.model.wire.compatibility import POD_RULES

CHOICE = {"metadata": {"annotations": {"veil.dev/pod-rules": "Kubernetes"}}}


@pytest.fixture
async def client(served: FakeNode) -> AsyncIterator[ApiClient]:
    async with served.client() as made:
        yield made


def pods(image: str = "app:1", **fields: object) -> Obj:
    return {"template": {"spec": {"containers": [{"name": "main", "image": image, "args": ["a$$b"], "resources": {}}], **fields}}}


def written(resource: Resource, spec: Obj) -> Obj:
    return {
        "apiVersion": resource.api_version,
        "kind": resource.kind,
        "metadata": {"name": "web", "namespace": "default"},
        "spec": spec,
    }


def rules(served: FakeNode) -> object:
    return template_in(served.writer.applied[-1]).get("podRules")


RANKS = pods(restartPolicy="Never", subdomain="ranks") | {"completionMode": "Indexed"}


@pytest.mark.parametrize(
    ("resource", "spec", "wanted"),
    [
        (DEPLOYMENTS, pods(hostname="a"), {"hostname": "a"}),
        (STATEFULSETS, pods(hostname="a") | {"serviceName": "peers"}, {"subdomain": "peers"}),
        (JOBS, RANKS, {"subdomain": "ranks", "indexed": True}),
        (BATCH_CRONJOBS, {"schedule": "@daily", "jobTemplate": {"spec": RANKS}}, {"subdomain": "ranks", "indexed": True}),
    ],
)
async def test_a_new_object_gets_them_unseen(
    served: FakeNode, client: ApiClient, resource: Resource, spec: Obj, wanted: Obj
) -> None:
    shown = await client.apply(resource, written(resource, spec), manager="test")
    await client.update(resource, shown)
    assert served.writer.applied[0] == served.writer.applied[-1]
    assert (rules(served), "podRules" in str(shown["spec"])) == (wanted, False)


@pytest.mark.parametrize(("written_as", "wanted"), [("Deployment", {}), ("", None)])
async def test_a_workload_gets_them_only_for_another_kind(
    served: FakeNode, client: ApiClient, written_as: str, wanted: object
) -> None:
    await client.apply(WORKLOADS, workload_of(written(DEPLOYMENTS, pods())), manager="veil", written_as=written_as)
    await client.patch(WORKLOADS, "web", {"spec": {"replicas": 2}}, "default")
    assert rules(served) == wanted


async def test_a_stored_object_keeps_its_meaning_until_its_owner_chooses(served: FakeNode, client: ApiClient) -> None:
    served.writer.lacking.add(POD_RULES)
    await client.create(DEPLOYMENTS, written(DEPLOYMENTS, pods(hostname="a")), "default")
    for change in (CHOICE, {"spec": pods(shareProcessNamespace=True)}):
        with pytest.raises(ManifestInvalid, match=r"allows nodes before 0\.9\.0"):
            await client.patch(DEPLOYMENTS, "web", change, "default")
    served.writer.lacking.clear()
    await client.update(DEPLOYMENTS, written(DEPLOYMENTS, pods(hostname="a")))
    assert len(served.writer.applied) == 1
    await client.patch(DEPLOYMENTS, "web", {"spec": pods("app:2")}, "default")
    assert rules(served) is None
    await client.patch(WORKLOADS, "web", CHOICE, "default")
    assert rules(served) == {"hostname": "a"}


def test_a_write_without_them_is_warned() -> None:
    new = workload_of(written(DEPLOYMENTS, pods(hostname="a")))
    warnings = check_pod_rules(new, None, as_kubernetes=True, are_known=False)
    assert [text.split()[0] for text in warnings] == ["hostname", "$$"]


async def test_an_error_names_the_written_field(client: ApiClient) -> None:
    with pytest.raises(ManifestInvalid, match=r"spec\.template\.spec\.subdomain"):
        await client.create(DEPLOYMENTS, written(DEPLOYMENTS, pods(subdomain="No name")), "default")


async def test_a_job_can_retry_for_ever_once_all_nodes_know_that(client: ApiClient, served: FakeNode) -> None:
    await client.create(JOBS, written(JOBS, pods(restartPolicy="Never") | {"backoffLimit": 2**31 - 1}), "default")
    job = served.writer.applied[-1]
    assert template_in(job).pop("podRules") == {}
    with pytest.raises(ManifestInvalid, match="do not know a backoffLimit above 1000"):
        check_pod_rules(job, None, as_kubernetes=True, are_known=False)
