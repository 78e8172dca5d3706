"""Reads from an Instance's object which replica it is and where it is shown to run. That gives the node no rights."""

from veil.base.identity import parse_peer_id
from veil.base.types import Generation, Obj, PeerId, ReplicaKey, metadata_of
from veil.errors import NotFound
from veil.model.wire.objects import object_id


def replica_of(instance: Obj) -> ReplicaKey:
    """Returns the key of the replica that the Instance stands for."""
    spec = instance["spec"]
    workload = object_id(metadata_of(instance)["namespace"], spec.get("alias") or spec["workload"])
    return ReplicaKey(workload, Generation(spec["generation"]), int(spec["replica"]))


def leaf_of(instance: Obj) -> str:
    """Returns the leaf's hash for the placement of a replica, or of a task's slot; empty if it is not placed."""
    return str((instance.get("status") or {}).get("placement", {}).get("leaf", ""))


def locate_instance(instance: Obj) -> tuple[PeerId, ReplicaKey]:
    """Returns the node that ``instance`` is shown on, and its replica. Raises NotFound while it is placed nowhere."""
    peer = instance.get("status", {}).get("peer", "")
    if not peer:
        raise NotFound(f"Pod {metadata_of(instance)['name']} is not placed yet", hint="see `veil describe pod`")
    return parse_peer_id(peer), replica_of(instance)
