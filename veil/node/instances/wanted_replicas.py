"""Turns Instance objects into the replicas that placement is asked for."""

from collections.abc import Callable, Iterator
from typing import Any

from veil.placement.ports import WantedReplica
from veil.store.objects import ObjectStore
from veil.types import Generation, ObjectId, ReplicaKey
from veil.wire.objects import object_id

Coordinates = Callable[[ObjectId], bool]
"""True if this node coordinates an object's shard right now."""


def object_of(obj: dict[str, Any]) -> ObjectId:
    """Returns the ID of a Workload, or of an Instance's Workload."""
    metadata = obj["metadata"]
    name = metadata["name"] if obj["kind"] == "Workload" else obj["spec"]["workload"]
    return object_id(metadata.get("namespace", ""), name)


def wanted_replicas(store: ObjectStore, coordinates: Coordinates) -> list[WantedReplica]:
    """Returns every replica with an Instance object here, of the shards coordinated here, but for those that end."""
    return [one for one, ends in _replicas(store, coordinates) if not ends]


def ending_replicas(store: ObjectStore, coordinates: Coordinates) -> list[ReplicaKey]:
    """Returns the replicas whose objects were deleted and stay until nothing of them runs: their successors wait for that."""
    return [one.key for one, ends in _replicas(store, coordinates) if ends]


def _replicas(store: ObjectStore, coordinates: Coordinates) -> Iterator[tuple[WantedReplica, bool]]:
    for instance in store.list("Instance"):
        of, spec, metadata = object_of(instance), instance["spec"], instance["metadata"]
        if coordinates(of):
            generation = Generation(spec["generation"])
            replica = WantedReplica(of, generation, int(spec["replica"]), metadata["namespace"], metadata["name"])
            yield replica, "deletionTimestamp" in metadata


def drop_foreign_instances(store: ObjectStore, coordinates: Coordinates, is_home: Callable[[ObjectId], bool]) -> None:
    """Forgets Instances that are neither this node's to place nor its users' to see: another node coordinates them now.

    Whether one is to end is that node's affair, too.
    """
    for instance in store.list("Instance"):
        of, metadata = object_of(instance), instance["metadata"]
        if not coordinates(of) and not is_home(of):
            store.delete("Instance", metadata["namespace"], metadata["name"])
        elif not coordinates(of) and "deletionTimestamp" in metadata:
            store.put(
                {**instance, "metadata": {name: value for name, value in metadata.items() if not name.startswith("deletion")}}
            )
