"""A write is checked against the object that it changes, whichever verb carries it, and also if only annotations change."""

from collections.abc import AsyncIterator

import pytest

from tests.doubles.api import FakeNode
from tests.doubles.manifests import a_claim, a_pod_owner, an_ingress
from veil.api.changes import RULES
from veil.base.types import Obj
from veil.client.api import ApiClient
from veil.client.kinds import (
    CONFIGMAPS,
    CORE_CLAIMS,
    CORE_CONFIGMAPS,
    INGRESSES,
    NETWORKING_INGRESSES,
    STATEFULSETS,
    WORKLOADS,
    Resource,
)
from veil.errors import Forbidden, ManifestInvalid
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.manifest.steering import PLACES
from veil.model.manifest.validation.validate import validate_object
from veil.model.manifest.withheld import WITHHELD, spec_without

ALLOW_LIST = "nginx.ingress.kubernetes.io/whitelist-source-range"
BOTH_INGRESSES = pytest.mark.parametrize("resource", [INGRESSES, NETWORKING_INGRESSES], ids=lambda one: one.group)


@pytest.fixture
async def client(served: FakeNode) -> AsyncIterator[ApiClient]:
    async with served.client() as made:
        yield made


async def write(client: ApiClient, verb: str, resource: Resource, obj: Obj) -> Obj:
    obj = {**obj, "metadata": {**obj["metadata"], "namespace": "default"}}
    if verb == "patch":
        return await client.patch(resource, obj["metadata"]["name"], obj, "default")
    if verb == "apply":
        return await client.apply(resource, obj, manager="test")
    return await client.update(resource, obj, dry_run=verb == "dry run")


async def annotate(client: ApiClient, resource: Resource, name: str, value: object) -> Obj:
    """Returns the Ingress's spec in our form."""
    await client.patch(resource, "web", {"metadata": {"annotations": {name: value}}}, "default")
    return dict((await client.get(INGRESSES, "web", "default"))["spec"])


def withhold(served: FakeNode, kind: str, name: str, part: str) -> None:
    live = served.store.get(kind, "default", name)
    hidden = {"metadata": {**live["metadata"], "annotations": {WITHHELD: part}}, "spec": spec_without(frozenset({part}), live)}
    served.store.put(live | hidden | {"status": {PLACES: ["somewhere"]}})


def test_every_kind_has_its_line() -> None:
    assert set(RULES) == set(ANCHORED_KINDS)


@pytest.mark.parametrize("verb", ["apply", "update", "patch", "dry run"])
async def test_a_claim_only_grows(client: ApiClient, verb: str) -> None:
    await write(client, "apply", CORE_CLAIMS, a_claim(size="1Gi"))
    with pytest.raises(ManifestInvalid, match=r"spec\.resources\.requests\.storage: a claim can only grow.*1Gi or more, not 1G"):
        await write(client, verb, CORE_CLAIMS, a_claim(size="1G"))
    for size in ("1024Mi", "2G"):
        await write(client, verb, CORE_CLAIMS, a_claim(size=size))


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("verb", ["apply", "update", "patch", "dry run"])
@pytest.mark.parametrize("resource", [STATEFULSETS, WORKLOADS], ids=lambda one: one.kind)
@pytest.mark.parametrize(
    ("sizes", "why"),
    [
        ({"storage": "1Gi", "logs": "1Gi"}, "the claim data cannot be renamed or removed"),
        ({"data": "1Gi"}, "the claim logs cannot be renamed or removed"),
        ({"logs": "1Gi", "data": "1Mi"}, "a claim can only grow"),
    ],
)
async def test_the_claims_of_replicas_stay(
    client: ApiClient, verb: str, resource: Resource, sizes: dict[str, str], why: str
) -> None:
    def manifest(**sizes: str) -> Obj:
        written = a_pod_owner("StatefulSet", **sizes)
        return written if resource == STATEFULSETS else validate_object(written)

    await write(client, "apply", resource, manifest(data="1Gi", logs="1Gi"))
    with pytest.raises(ManifestInvalid, match=why):
        await write(client, verb, resource, manifest(**sizes))
    await write(client, verb, resource, manifest(more="1Mi", logs="2Gi", data="1024Mi"))


async def test_a_node_that_cannot_read_the_claims_refuses_to_drop_them_all(client: ApiClient, served: FakeNode) -> None:
    await write(client, "apply", STATEFULSETS, a_pod_owner("StatefulSet", data="1Gi"))
    withhold(served, "Workload", "db", "template")
    with pytest.raises(ManifestInvalid, match="its replicas would run without their data"):
        await write(client, "update", STATEFULSETS, a_pod_owner("StatefulSet"))
    await write(client, "update", STATEFULSETS, a_pod_owner("StatefulSet", data="1Gi"))


async def test_an_immutable_object_takes_labels_and_no_other_contents(client: ApiClient) -> None:
    fixed = {"metadata": {"name": "fixed"}, "data": {"a": "1"}, "immutable": True}
    await client.create(CORE_CONFIGMAPS, fixed, "default")
    await write(client, "update", CORE_CONFIGMAPS, {**fixed, "metadata": {"name": "fixed", "labels": {"a": "b"}}})
    for change in ({"data": {"a": "2"}}, {"immutable": False}):
        with pytest.raises(ManifestInvalid, match="ConfigMap fixed is immutable"):
            await write(client, "update", CORE_CONFIGMAPS, fixed | change)
        with pytest.raises(Forbidden, match="ConfigMap fixed is immutable"):
            await client.patch(CONFIGMAPS, "fixed", {"spec": change}, "default")


@BOTH_INGRESSES
@pytest.mark.parametrize("is_home", [True, False])
async def test_an_annotation_alone_is_judged(client: ApiClient, served: FakeNode, resource: Resource, is_home: bool) -> None:
    await client.create(NETWORKING_INGRESSES, an_ingress(), "default")
    if not is_home:
        withhold(served, "Ingress", "web", "spec")
    with pytest.raises(ManifestInvalid, match="whitelist-source-range"):
        await annotate(client, resource, ALLOW_LIST, "192.0.2.0/24")
    await annotate(client, resource, "nginx.ingress.kubernetes.io/proxy-body-size", "1g")


async def test_a_stored_object_with_a_refused_annotation_can_be_mended(client: ApiClient, served: FakeNode) -> None:
    await client.create(NETWORKING_INGRESSES, an_ingress(), "default")
    live, names = served.store.get("Ingress", "default", "web"), (ALLOW_LIST, "nginx.ingress.kubernetes.io/auth-type")
    served.store.put({**live, "metadata": {**live["metadata"], "annotations": dict.fromkeys(names, "x")}})
    for name in names:
        await annotate(client, INGRESSES, name, None)
    assert "annotations" not in served.store.get("Ingress", "default", "web")["metadata"]


@BOTH_INGRESSES
async def test_annotations_that_stand_for_fields_take_effect(client: ApiClient, resource: Resource) -> None:
    issuer, redirect = "cert-manager.io/cluster-issuer", "nginx.ingress.kubernetes.io/ssl-redirect"
    await client.create(NETWORKING_INGRESSES, an_ingress(), "default")
    plain = await annotate(client, resource, "team", "shop")
    assert await annotate(client, resource, issuer, "staging") == plain | {"issuer": "staging"}
    assert await annotate(client, resource, issuer, "real") == plain | {"issuer": "real"}
    assert await annotate(client, resource, redirect, "false") == plain | {"issuer": "real", "redirect": False}
    assert await annotate(client, resource, issuer, None) == plain | {"redirect": False}
    assert await annotate(client, resource, redirect, None) == plain


async def test_a_claim_does_not_become_one_for_a_single_pod_under_its_programs(client: ApiClient) -> None:
    made = await write(client, "apply", CORE_CLAIMS, a_claim())
    with pytest.raises(ManifestInvalid, match="ReadWriteOncePod cannot be added or removed"):
        await client.patch(CORE_CLAIMS, made["metadata"]["name"], {"spec": {"accessModes": ["ReadWriteOncePod"]}}, "default")
