"""A pod is found by the name of its Instance, and by the name that its programs know themselves by.

Replicas of a StatefulSet have a number, as db-0. A Pod that nobody owns has its own name, as web.
"""

from veil.api.targets import is_number
from veil.base.types import Obj, metadata_of
from veil.model.manifest.kubernetes.pods import is_bare
from veil.model.rollout.pod_identity import SINGLE_POD
from veil.model.store.objects import ObjectStore


def find_instance(store: ObjectStore, namespace: str, name: str, kind: str = "Instance") -> Obj | None:
    """Returns the newest Instance, or guest, whose programs know themselves by ``name``."""
    workload = store.find("Workload", namespace, name)
    replica = "0"
    if workload is None or not is_bare(workload["spec"]):
        workload_name, _, replica = name.rpartition("-")
        workload = store.find("Workload", namespace, workload_name)
        if workload is None or not workload["spec"].get("ordered") or not is_number(replica):
            return None
    instances = store.grouped(kind, _replica_of).of((namespace, workload["metadata"]["name"], int(replica)))
    return max(
        (instance for instance in instances if not is_of_deleted_pod(store, instance)),
        key=lambda instance: int(instance["spec"]["generation"]),
        default=None,
    )


def is_of_deleted_pod(store: ObjectStore, instance: Obj) -> bool:
    """True while the containers of a deleted single Pod stop. They are no pod any more, and not the next Pod of that name."""
    if (uid := (instance["metadata"].get("annotations") or {}).get(SINGLE_POD)) is None:
        return False
    pod = store.find("Workload", instance["metadata"]["namespace"], instance["spec"]["workload"])
    return pod is None or pod["metadata"].get("uid", "") != uid


def _replica_of(instance: Obj) -> tuple[object, ...]:
    return instance["metadata"]["namespace"], instance["spec"].get("workload"), instance["spec"].get("replica")


def possible(instance: Obj) -> tuple[str, str]:
    """Returns the names that a pod may have besides that of its Instance."""
    spec = instance["spec"]
    return f"{spec['workload']}-{spec['replica']}", str(spec["workload"])


def aliases_of(store: ObjectStore, instance: Obj) -> list[str]:
    """Returns the names by which :func:`find_instance` finds ``instance``."""
    metadata = metadata_of(instance)
    by_name = {name: find_instance(store, metadata["namespace"], name) for name in possible(instance)}
    return [
        name for name, candidate in by_name.items() if candidate is not None and candidate["metadata"]["name"] == metadata["name"]
    ]
