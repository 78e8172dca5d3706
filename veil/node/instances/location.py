"""An Instance's object says where it runs."""

from veil.errors import NotFound
from veil.identity import parse_peer_id
from veil.types import Generation, Obj, PeerId, ReplicaKey, metadata_of
from veil.wire.objects import object_id


def placed(instance: Obj) -> tuple[PeerId, ReplicaKey]:
    """Returns the winner that runs ``instance`` and how its agent calls it. Raises NotFound while it is placed nowhere."""
    metadata, spec = metadata_of(instance), instance["spec"]
    peer = instance.get("status", {}).get("peer", "")
    if not peer:
        raise NotFound(f"Instance {metadata['name']} is not placed yet", hint="see `veil describe instance`")
    key = ReplicaKey(object_id(metadata["namespace"], spec["workload"]), Generation(spec["generation"]), int(spec["replica"]))
    return parse_peer_id(peer), key
