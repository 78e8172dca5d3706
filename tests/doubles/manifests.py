"""Manifests of Kubernetes' kinds, as their authors write them."""

from veil.base.types import Obj

API_VERSIONS = {"Deployment": "apps/v1", "StatefulSet": "apps/v1", "DaemonSet": "apps/v1", "Job": "batch/v1", "Pod": "v1"}


def a_pod_owner(kind: str, name: str = "db", **sizes: str) -> Obj:
    """An object of a kind that is stored as a Workload. ``sizes``: the claim templates of a StatefulSet."""
    pod: Obj = {"containers": [{"name": "main", "image": "busybox:1"}]} | ({"restartPolicy": "Never"} if kind == "Job" else {})
    spec: Obj = {"template": {"metadata": {"labels": {"app": name}}, "spec": pod}}
    if sizes:
        spec["volumeClaimTemplates"] = [
            {part: a_claim(volume, size)[part] for part in ("metadata", "spec")} for volume, size in sizes.items()
        ]
    return {"apiVersion": API_VERSIONS[kind], "kind": kind, "metadata": {"name": name}, "spec": pod if kind == "Pod" else spec}


def with_ending_claims(statefulset: Obj) -> Obj:
    """The StatefulSet with the retention policy that deletes its claims with it."""
    return {**statefulset, "spec": statefulset["spec"] | {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"}}}


def a_claim(name: str = "files", size: str = "1Gi") -> Obj:
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name}, "spec": spec}


def an_ingress(name: str = "web") -> Obj:
    spec = {"defaultBackend": {"service": {"name": name, "port": {"number": 80}}}}
    return {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": name}, "spec": spec}


def marked(kind: str, name: str, marks: dict[str, str], part: str = "annotations") -> Obj:
    """A ConfigMap or an owner of pods, with these annotations or labels."""
    obj = {"apiVersion": "v1", "kind": kind, "data": {"a": "1"}} if kind == "ConfigMap" else a_pod_owner(kind, name)
    return {**obj, "metadata": {"name": name, part: marks}}
