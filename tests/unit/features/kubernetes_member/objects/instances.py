"""Instances as a node has them after their templates have come the whole way: admitted, split, and with objects in place."""

import base64
import re
from dataclasses import replace
from typing import Any

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Generation, Obj, ReplicaKey
from veil.features.kubernetes_member.objects.instance import InstanceObjects, objects_of
from veil.features.kubernetes_member.objects.surroundings import PodSurroundings
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.references import in_place
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.model.manifest.pod_labels import with_given_labels
from veil.model.manifest.references import Objects
from veil.model.manifest.validation.validate import validate_object
from veil.secrecy.objects.split import split

SETTINGS = KubernetesSettings(storage_classes=("shared",))
HERE = PodSurroundings(node="member", settings=SETTINGS)
UID = "ab" * 16
POD_ADDRESS = "192.0.2.7"


def container(name: str = "main", **fields: Any) -> Obj:
    return {"name": name, "image": BUSYBOX_IMAGE, **fields}


def workload(template: Obj, name: str = "web", namespace: str = "team") -> Obj:
    template = {"containers": [container()], **template}
    ordered = {"ordered": True} if any("claim" in volume for volume in template.get("volumes", ())) else {}
    spec = {"confidential": True, "template": template, **ordered}
    return {
        "apiVersion": "veil.dev/v1alpha1",
        "kind": "Workload",
        "metadata": {"name": name, "namespace": namespace},
        "spec": spec,
    }


def instance_of(
    obj: Obj, *, objects: Objects | None = None, generation: int = 3, replica: int = 1, **fields: Any
) -> DesiredInstance:
    parts = split(validate_object(obj))
    assert parts.resources is not None
    template = parts.template or (parts.body.spec["template"] if parts.body else {})
    desired = DesiredInstance(
        key=ReplicaKey(parts.object_id, Generation(generation), replica),
        namespace=parts.namespace,
        workload=parts.name,
        spec=in_place(with_given_labels(template, parts.name, replica), objects or {}),
        resources=parts.resources,
        uid=UID,
    )
    return replace(desired, **fields)


def rendered(template: Obj, surroundings: PodSurroundings = HERE, **fields: Any) -> InstanceObjects:
    return objects_of(instance_of(workload(template), **fields), surroundings)


def pod_of(objects: InstanceObjects) -> Obj:
    spec: Obj = objects.controller["spec"]["template"]["spec"]
    return spec


def stored(objects: InstanceObjects, name: str, key: str) -> bytes:
    (secret,) = [one for one in objects.secrets if one["metadata"]["name"] == name]
    return base64.b64decode(secret["data"][key])


def kubelet_expands(text: str, variables: dict[str, str]) -> str:
    """Source: Kubernetes, third_party/forked/golang/expansion."""
    return re.sub(r"\$\$|\$\(([^)]*)\)", lambda found: "$" if found[1] is None else variables.get(found[1], found[0]), text)


def variables_of(objects: InstanceObjects, container: Obj) -> dict[str, str]:
    """Returns the variables that a kubelet gives the container."""
    found: dict[str, str] = {}
    for entry in container["env"]:
        source = entry.get("valueFrom", {})
        if "secretKeyRef" in source:
            found[entry["name"]] = stored(objects, **source["secretKeyRef"]).decode()
        elif source:
            found[entry["name"]] = {"status.podIP": POD_ADDRESS}[source["fieldRef"]["fieldPath"]]
        else:
            found[entry["name"]] = kubelet_expands(entry["value"], found)
    return found
