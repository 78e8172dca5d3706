"""Whose data a claim has, and which files a container finds."""

from typing import Any

import pytest

from tests.unit.features.kubernetes_member.objects.instances import (
    HERE,
    UID,
    container,
    instance_of,
    pod_of,
    rendered,
    stored,
    workload,
)
from veil.base.types import Obj
from veil.errors import Forbidden
from veil.features.kubernetes_member.marks import DATA_OF
from veil.features.kubernetes_member.objects.instance import InstanceObjects, objects_of
from veil.model.wire.claims import home_name
from veil.model.wire.objects import Resources, object_id


def mounting(*volumes: Obj) -> Obj:
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    return {"volumes": list(volumes), "containers": [container(volumeMounts=mounts)]}


def own(volume: str = "rows", name: str = "db", namespace: str = "team", **fields: Any) -> InstanceObjects:
    template = mounting({"name": volume, "claim": {"size": "3Gi"}})
    return objects_of(instance_of(workload(template, name, namespace), **fields), HERE)


def named(name: str = "db", namespace: str = "team", uid: str = UID) -> InstanceObjects:
    template = mounting(*({"name": volume, "persistentVolumeClaim": {"claimName": "db"}} for volume in ("rows", "again")))
    objects = {"PersistentVolumeClaim": {"db": {"size": "2Gi", "uid": uid}}}
    return objects_of(instance_of(workload(template, name, namespace), objects=objects, uid="cd" * 16), HERE)


def claim_of(objects: InstanceObjects) -> str:
    (claim,), (volume,) = objects.claims, pod_of(objects)["volumes"]
    assert volume["persistentVolumeClaim"] == {"claimName": claim["metadata"]["name"]}
    return str(claim["metadata"]["name"])


def test_a_claim_is_found_by_its_owner_alone() -> None:
    assert claim_of(own()) == claim_of(own(generation=9))
    assert claim_of(named()) == claim_of(named("another"))
    others = [own(), own("logs"), own(name="b"), own(namespace="b"), own(uid="1" * 32), own(replica=2)]
    others += [named(), named(namespace="b"), named(uid="1" * 32)]
    assert len(set(map(claim_of, others))) == len(others)


def test_a_claim_has_its_size_its_class_and_the_name_of_its_owner() -> None:
    for objects, size in ((own(), "3Gi"), (named("another"), "2Gi")):
        (claim,) = objects.claims
        assert claim["metadata"]["annotations"] == {DATA_OF: home_name(object_id("team", "db"), UID, "")}
        assert (claim["spec"]["storageClassName"], claim["spec"]["resources"]["requests"]["storage"]) == ("shared", size)


def test_a_claim_is_no_larger_than_what_the_node_has_accepted() -> None:
    with pytest.raises(Forbidden, match="larger"):
        own(resources=Resources(containers={}, data_bytes=(3 << 30) - 1))


def test_only_pods_of_a_shared_claim_are_kept_together() -> None:
    template = named().controller["spec"]["template"]
    (term,) = template["spec"]["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert (
        term["labelSelector"]["matchLabels"].items()
        <= named("another").controller["spec"]["template"]["metadata"]["labels"].items()
    )
    assert "affinity" not in pod_of(own())


def test_a_config_without_files_shows_nothing_of_the_secret() -> None:
    (volume,) = pod_of(rendered(mounting({"name": "a", "configMap": {"name": "absent", "optional": True}})))["volumes"]
    assert volume["emptyDir"] == {"medium": "Memory", "sizeLimit": "64Mi"}


def test_a_file_inside_of_a_config_is_there_for_the_container_that_asks() -> None:
    volumes = [{"name": "site", "config": {"files": {"a": "1", "b": "2"}}}, {"name": "more", "config": {"files": {"c": "3"}}}]
    whole, inner = {"name": "site", "mountPath": "/site/"}, {"name": "more", "mountPath": "/site/b", "subPath": "c"}
    objects = rendered(
        {"volumes": volumes, "containers": [container(volumeMounts=[inner, whole]), container("b", volumeMounts=[whole])]}
    )
    sources = {volume["name"]: volume["secret"] for volume in pod_of(objects)["volumes"]}
    found = []
    for (mount,) in (one["volumeMounts"] for one in pod_of(objects)["containers"]):
        source = sources[mount["name"]]
        found.append({item["path"]: stored(objects, source["secretName"], item["key"]) for item in source["items"]})
    assert found == [{"a": b"1", "b": b"3"}, {"a": b"1", "b": b"2"}]
