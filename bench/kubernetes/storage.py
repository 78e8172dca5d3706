"""Storage that every machine of a cluster reaches: directories, as static PersistentVolumes of the default class.

They are `local` volumes, because the kubelet applies a pod's fsGroup to those as it does to a cloud's disks.
"""

import json

from bench.kubernetes.cluster import Kubernetes
from veil.base.types import Obj

STORAGE_CLASS = "shared"
VOLUMES = 12
"""Each serves one claim, once."""


def add_storage(cluster: Kubernetes, volumes: int = VOLUMES) -> None:
    """Makes the class STORAGE_CLASS and its volumes."""
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": STORAGE_CLASS, "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
        "allowVolumeExpansion": True,
    }
    items = [storage_class, *(_volume(cluster, f"{STORAGE_CLASS}-{number}") for number in range(volumes))]
    file = cluster.directory / "storage.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    cluster.kubectl("apply", f"--filename={file}")


def _volume(cluster: Kubernetes, name: str) -> Obj:
    path = cluster.directory / "volumes" / name
    path.mkdir(parents=True, exist_ok=True)
    everywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    spec = {
        "storageClassName": STORAGE_CLASS,
        "capacity": {"storage": "100Gi"},
        "accessModes": ["ReadWriteOnce", "ReadWriteMany", "ReadOnlyMany"],
        "local": {"path": str(path)},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [everywhere]}},
    }
    return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}
