"""The subresource ``scale`` shows a Workload's number of replicas in the form in which Kubernetes' tools read and change it."""

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.rollout.names import LABEL_WORKLOAD

API_VERSION = "autoscaling/v1"


def scale_of(workload: Obj) -> Obj:
    """Returns what `kubectl scale` and autoscalers see of ``workload``."""
    metadata = workload["metadata"]
    status = workload.get("status") or {}
    metadata_keys = ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
    return {
        "apiVersion": API_VERSION,
        "kind": "Scale",
        "metadata": {key: metadata[key] for key in metadata_keys if key in metadata},
        "spec": {"replicas": workload["spec"]["replicas"]},
        "status": {"replicas": status.get("readyReplicas", 0), "selector": f"{LABEL_WORKLOAD}={metadata['name']}"},
    }


def change_of(scale: Obj) -> Obj:
    """Returns the merge patch of the workload that a written ``scale`` stands for. Raises InvalidInput."""
    spec = scale.get("spec")
    metadata = scale.get("metadata")
    replicas = spec.get("replicas", 0) if isinstance(spec, dict) else None
    if isinstance(replicas, bool) or not isinstance(replicas, int):
        raise InvalidInput(f"spec.replicas: must be an integer, not {replicas!r}")
    version = metadata.get("resourceVersion") if isinstance(metadata, dict) else None
    return {"spec": {"replicas": replicas}} | ({"metadata": {"resourceVersion": version}} if version else {})
