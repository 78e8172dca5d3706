"""An empty text is a missing field wherever Kubernetes' types make it so, on each way in."""

import json

from tests.unit.api.verbs.home_node import HomeNode
from veil.api.verbs.patching import STRATEGIC
from veil.base.types import TEMPLATE_GENERATION, Obj
from veil.client.kinds import DEPLOYMENTS, WORKLOADS
from veil.client.requests import MERGE
from veil.model.manifest.validation.validate import validate_object

MOUNT = {"name": "data", "mountPath": "/data"}
FULL = {"volumeMounts": [MOUNT], "ports": [{"containerPort": 80}]}
EMPTY = {"volumeMounts": [MOUNT | {"subPath": ""}], "ports": [{"containerPort": 80, "name": "", "protocol": ""}]}
EMPTY_POD: Obj = {"dnsPolicy": "", "restartPolicy": "", "imagePullSecrets": [{"name": ""}]}


def deployment(container: Obj, **pod: object) -> Obj:
    spec = {
        "containers": [{"name": "main", "image": "busybox", **container}],
        "volumes": [{"name": "data", "emptyDir": {}}],
        **pod,
    }
    metadata = {"name": "web", "namespace": "default"}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": {"template": {"spec": spec}}}


def test_a_file_with_empty_texts_is_the_file_without_them() -> None:
    assert validate_object(deployment(EMPTY, **EMPTY_POD)) == validate_object(deployment(FULL, imagePullSecrets=[]))


def test_pointers_and_the_values_of_maps_stay() -> None:
    spec = {"storageClassName": "", "volumeName": "", "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "a", "labels": {"name": ""}}, "spec": spec}
    read = validate_object(claim)
    assert (read["spec"]["storageClassName"], "volumeName" in read["spec"], read["metadata"]["labels"]) == (
        "",
        False,
        {"name": ""},
    )


async def test_each_verb_drops_them(home: HomeNode) -> None:
    written = deployment(EMPTY, **EMPTY_POD)
    await home.client.create(DEPLOYMENTS, written, "default")
    await home.client.update(DEPLOYMENTS, written)
    for form in (MERGE, STRATEGIC):
        await home.client.patch(DEPLOYMENTS, "web", {"spec": written["spec"]}, "default", form=form)
    read = await home.apply(written)
    assert ('""' in json.dumps(read["spec"]), read["metadata"]["annotations"][TEMPLATE_GENERATION]) == (False, "1")


async def test_a_template_that_was_stored_with_them_keeps_its_replicas(home: HomeNode) -> None:
    container = {
        "env": [{"name": "EMPTY", "value": ""}],
        "envFrom": [{"prefix": "", "configMapRef": {"name": "a", "optional": True}}],
    }
    written = deployment(container)
    stored = validate_object(written)
    stored["spec"]["template"]["containers"][0] |= container
    await home.client.apply(WORKLOADS, stored, manager="test", written_as="Deployment")
    assert '""' in json.dumps(home.world.first.store.get("Workload", "default", "web")["spec"]["template"])
    await home.client.apply(WORKLOADS, validate_object(written), manager="test", written_as="Deployment")
    await home.client.patch(DEPLOYMENTS, "web", {"spec": {"replicas": 2}}, "default")
    assert (await home.apply(written))["metadata"]["annotations"][TEMPLATE_GENERATION] == "1"
