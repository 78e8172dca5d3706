"""Writes the PersistentVolumeClaims of an Instance.

A claim's name is a digest of the path that its data would have on a machine. That path includes the namespace and the uid of the
workload, or of Veil's own claim: no other workload can name it, and the next generation finds it again.
"""

import hashlib
from collections.abc import Iterable

from veil.base.settings.groups import KubernetesSettings
from veil.base.types import Obj
from veil.features.kubernetes_member.marks import DATA_OF, ROLE, PodRole
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.volumes.directories import Volume, VolumeKind
from veil.model.kube_rules.quantity import format_bytes

DATA_FOLDER = "data"
"""Containers see this folder of a claim. It is empty at first, whereas the top of a new file system has lost+found."""

CLAIMS_GROUP = 65533
"""A pod whose template has no fsGroup gets this one for its claims: a new file system is writable for root alone."""


def claim_name(volume: Volume) -> str:
    """Returns the name in Kubernetes of the claim that has this volume's data."""
    return name_for(volume.source.as_posix())


def name_for(path: str) -> str:
    """Returns the name in Kubernetes of the claim that stands for a directory."""
    return f"data-{hashlib.sha256(path.encode()).hexdigest()[:40]}"


def is_replicas_own(volume: Volume, desired: DesiredInstance) -> bool:
    """True for a claim that belongs to the replica's number. Any number of Instances may name one of the others."""
    return any(
        declared["name"] == volume.name and "name" not in declared["claim"]
        for declared in desired.spec["volumes"]
        if "claim" in declared
    )


def claims_of(volumes: Iterable[Volume], settings: KubernetesSettings) -> tuple[Obj, ...]:
    """Returns each claim once, on the default storage class."""
    by_name = {claim_name(volume): volume for volume in volumes if volume.kind is VolumeKind.CLAIM}
    return tuple(_claim(name, volume, settings.storage_classes[0]) for name, volume in by_name.items())


def _claim(name: str, volume: Volume, storage_class: str) -> Obj:
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "labels": {ROLE: PodRole.INSTANCE.value}, "annotations": {DATA_OF: volume.source.parent.name}},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": storage_class,
            "resources": {"requests": {"storage": format_bytes(max(1, volume.limit_bytes))}},
        },
    }
