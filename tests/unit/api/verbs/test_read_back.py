"""Objects read back as they were written, by way of the real writer and reader: defaults may be added, and nothing else."""

import dataclasses
import json
import re
from collections.abc import Iterator
from typing import Any

import pytest
from msgspec.structs import replace

from tests.unit.api.verbs.home_node import RICH, HomeNode, named
from tests.unit.secrecy.objects.world import envelope_of, valid
from veil.api.kinds import KINDS
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.api.validation import as_stored
from veil.api.verbs.patching import STRATEGIC
from veil.base.types import LABEL_GITSOURCE, Digest, Obj
from veil.client.kinds import DEPLOYMENTS
from veil.features.gitops.owner import mark
from veil.features.gitops.sync.cluster import Cluster
from veil.features.gitops.sync.plan import DescribedObject, Facts, plan
from veil.features.gitops.sync.trials import Trials
from veil.model.manifest.kubernetes.deployments import workload_of
from veil.model.manifest.validation.validate import validate_object
from veil.model.manifest.values.container_resources import RESERVED_ONLY
from veil.model.rollout.names import TEMPLATE_GENERATION
from veil.model.wire.needs import ContainerResources
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.contents import Contents

HELLO = ("Workload", "default", "hello")
BURSTING: Obj = {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"cpu": "200m", "memory": "64Mi"}}

_OMITTED = re.compile(r"\.(value|readOnly|initialDelaySeconds|paused|requests|nodeSelector|tolerations|env)$")
"""Kubernetes leaves these fields out, too, where they are zero or empty."""


def lost(written: Any, read: Any, path: str = "") -> Iterator[str]:
    """Yields each place where ``read`` lacks what was written, or has something else."""
    if isinstance(written, dict) and isinstance(read, dict):
        for name, value in written.items():
            yield from lost(value, read.get(name), f"{path}.{name}")
    elif isinstance(written, list) and isinstance(read, list) and len(written) == len(read):
        for index, pair in enumerate(zip(written, read, strict=True)):
            yield from lost(*pair, f"{path}[{index}]")
    elif written != read and not (read is None and _OMITTED.search(path) and not written):
        yield f"{path}: {written!r} became {read!r}"


def a_deployment(resources: Obj, image: str = "busybox:1", *, first: Obj | None = None, **notes: str) -> Obj:
    pod: Obj = {"containers": [{"name": "main", "image": image, "resources": resources}]}
    pod |= {"initContainers": [{"name": "first", "image": "busybox:1", "resources": first}]} if first else {}
    metadata = {
        "name": "hello",
        "namespace": "default",
        "labels": {LABEL_GITSOURCE: mark("me", HELLO)},
        "annotations": {f"veil.dev/{name}": note for name, note in notes.items()},
    }
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": {"spec": pod}}}


def resources_of(deployment: Obj) -> list[Obj]:
    pod = deployment["spec"]["template"]["spec"]
    return [one["resources"] for one in (*pod["containers"], *pod.get("initContainers", ()))]


def template_generation(obj: Obj) -> int:
    return int(obj["metadata"]["annotations"][TEMPLATE_GENERATION])


async def stored_by_0_7(home: HomeNode, deployment: Obj) -> Obj:
    """That release leaves the resources of init containers in an annotation, and seals only what is reserved."""
    workload, node = workload_of(deployment), home.world.first
    wanted = valid(workload)
    assert wanted.parts.resources is not None
    parts = dataclasses.replace(wanted.parts, resources=replace(wanted.parts.resources, written={}))
    stored = await node.writer.apply(Admitted(parts, wanted.spec), None)
    node.store.put({**stored, "metadata": stored["metadata"] | {"annotations": workload["metadata"]["annotations"]}})
    return await home.read(deployment)


async def git_drift(home: HomeNode, deployment: Obj) -> bool:
    """True if a source that has applied ``deployment`` finds the stored object changed."""
    api, obj = Cluster(home.client), validate_object(workload_of(deployment))
    live = await api.read(["default"])
    wanted = await Trials(api, "me", str).tried({HELLO: DescribedObject(obj, obj, written_as="Deployment")}, live, is_new=True)
    return bool(plan(Facts(uid="me", wanted=wanted, live=live, inventory={HELLO: live[HELLO]["metadata"]["uid"]})).drifted)


def test_every_kind_that_users_write_has_a_rich_manifest() -> None:
    written = {kind.resource.kind for kind in KINDS if kind.anchored or kind.why_no_effect or kind.grants} | {"Pod"}
    assert written <= {obj["kind"] for obj in RICH}


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("obj", RICH, ids=named)
async def test_nothing_written_vanishes_or_changes(home: HomeNode, obj: Obj) -> None:
    if obj["kind"] == "Workload":  # kubectl knows no defaults of this kind, so it is shown what it has applied
        obj = obj | {"metadata": obj["metadata"] | {"annotations": {LAST_APPLIED: json.dumps(obj)}}}
    first = await home.apply(obj)
    assert not list(lost(obj, first))
    assert await home.apply(obj) == first


async def test_a_limit_can_be_lowered_to_the_request_and_the_limit_is_reserved(home: HomeNode) -> None:
    await home.apply(a_deployment(BURSTING))
    lower = {"name": "main", "resources": {"limits": {"cpu": "100m"}}}
    await home.client.patch(
        DEPLOYMENTS, "hello", {"spec": {"template": {"spec": {"containers": [lower]}}}}, "default", form=STRATEGIC
    )
    assert resources_of(await home.read(a_deployment({}))) == [BURSTING | {"limits": {"cpu": "100m", "memory": "64Mi"}}]
    node = home.world.first
    sealed = await Contents(node.mesh, node.identity, node.projection).resources(envelope_of(node))
    assert sealed is not None
    assert sealed.containers == {"main": ContainerResources(cpu_milli=100, memory_bytes=64 << 20)}


async def test_an_init_containers_resources_are_sealed_and_can_be_taken_away(home: HomeNode) -> None:
    obj, node = a_deployment(BURSTING, first={"limits": {"cpu": "77m"}}, confidential="false"), home.world.first
    await home.apply(obj)
    assert "77m" not in str(node.store.get("Workload", "default", "hello")["metadata"])
    assert b"77m" not in await node.mesh.get(Digest(envelope_of(node).body))
    assert resources_of(await home.apply(a_deployment(BURSTING, first={"requests": {}}, confidential="false"))) == [
        BURSTING,
        {"requests": {}},
    ]
    await home.apply(obj)
    node.store.delete("Workload", "default", "hello")
    assert resources_of(await home.read(obj)) == [BURSTING, {"limits": {"cpu": "77m"}}]


async def test_what_no_template_can_have_is_still_accepted_of_an_init_container(home: HomeNode) -> None:
    first = {"limits": {"hugepages-2Mi": "2Mi"}}
    assert resources_of(await home.apply(a_deployment({}, first=first))) == [{}, first]


async def test_another_spelling_replaces_no_replica_and_another_request_does(home: HomeNode) -> None:
    first = await home.apply(a_deployment({"requests": {"cpu": 0.5}, "limits": {"cpu": 1}}))
    assert resources_of(first) == [{"requests": {"cpu": "0.5"}, "limits": {"cpu": "1"}}]
    canonical = a_deployment({"requests": {"cpu": "500m"}, "limits": {"cpu": "1"}})
    assert template_generation(await home.apply(canonical)) == 1
    assert not await git_drift(home, canonical)
    assert template_generation(await home.apply(a_deployment({"requests": {"cpu": "400m"}, "limits": {"cpu": "1"}}))) == 2
    assert await git_drift(home, canonical)


async def test_what_0_7_stored_reads_as_before_and_its_manifest_replaces_no_replica(home: HomeNode) -> None:
    manifest = a_deployment(BURSTING, first={"limits": {"cpu": "50m"}})
    before = [{"requests": BURSTING["limits"]}, {"limits": {"cpu": "50m"}}]
    assert resources_of(await stored_by_0_7(home, manifest)) == before
    assert not await git_drift(home, manifest)
    for again in (await home.apply(manifest), await home.client.update(DEPLOYMENTS, manifest)):
        assert (again["metadata"]["generation"], resources_of(again)) == (1, before)
    live = home.world.first.store.get("Workload", "default", "hello")
    wanted = Admitted.of(validate_object(workload_of(manifest)))
    (warning,) = as_stored(live | {"spec": wanted.spec}, wanted, live)[2]
    assert "a node before 0.8.0 stored only that figure" in warning
    scaled = await home.apply(manifest | {"spec": manifest["spec"] | {"replicas": 3}})
    assert (scaled["spec"]["replicas"], template_generation(scaled)) == (3, 1)


async def test_what_0_7_stored_gets_its_authors_words_with_the_next_template(home: HomeNode) -> None:
    await stored_by_0_7(home, manifest := a_deployment(BURSTING))
    restart = {"spec": {"template": {"metadata": {"annotations": {"veil.dev/restartedAt": "now"}}}}}
    await home.client.patch(DEPLOYMENTS, "hello", restart, "default")
    assert template_generation(await home.read(manifest)) == 2
    assert template_generation(await home.apply(manifest)) == 2
    newer = await home.apply(a_deployment(BURSTING, "busybox:2"))
    assert resources_of(newer) == [BURSTING]
    assert RESERVED_ONLY not in newer["metadata"]["annotations"]
    await home.apply(manifest)
    assert not await git_drift(home, manifest)
