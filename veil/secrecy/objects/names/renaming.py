"""Moves a stored object between its alias and its name, when the node gets or loses the key."""

from veil.base.types import Obj
from veil.model.rollout.instance import new_instance
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.secrecy.objects import revisions


def vacate(store: ObjectStore, live: Obj, renamed: Obj) -> None:
    """Removes ``live`` in favour of ``renamed``. Its Instances move along, or their coordinator would end the replicas."""
    kind = live["kind"]
    namespace = live["metadata"]["namespace"]
    name = live["metadata"]["name"]
    store.delete(kind, namespace, name)
    if kind != "Workload":
        return
    revisions.forget(store, namespace, name)
    for instance in store.grouped("Instance", object_of).of(object_of(live)):
        moved = new_instance(renamed, instance["spec"]["generation"], instance["spec"]["replica"])
        metadata = instance["metadata"] | moved["metadata"]
        if annotations := instance["metadata"].get("annotations", {}) | moved["metadata"].get("annotations", {}):
            metadata["annotations"] = annotations
        store.delete("Instance", namespace, instance["metadata"]["name"])
        store.put(instance | moved | {"metadata": metadata})
