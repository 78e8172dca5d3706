"""Shows a PersistentVolumeClaim as Kubernetes does: where it is, what it waits for, and the state of its backups."""

from functools import lru_cache

from veil.base.identity import parse_peer_id
from veil.base.types import Clock, Obj, SystemClock, rfc3339
from veil.model.kube_rules.quantity import parse_bytes
from veil.model.manifest.claims import is_terminating, place_of_claim, starts_empty, terminating
from veil.model.manifest.kubernetes.volume_claims import KIND, named_claims, size_of
from veil.model.manifest.steering import places_of, restoring_of
from veil.model.store.backups.conditions import backup_condition
from veil.model.store.backups.records import backed_claim, backup_status, state_of
from veil.model.store.deleted_claims import HELD_S, DeletedClaim, held_claim
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.steering import place_of, same_place
from veil.secrecy.objects.split import ObjectParts

DATA_HELD = "DataHeld"
"""A claim has this condition while it waits for its owner to take the data of a deleted one back, or to discard it."""

_HELD = "held"
"""The field of a stored claim's status that holds the condition DataHeld."""


def blocking_claim(claim: Obj, projection: Projection) -> DeletedClaim | None:
    """Returns the deleted claim whose held data keeps ``claim`` from starting empty.

    A claim that is being restored does not wait.
    """
    if place_of_claim(claim) or starts_empty(claim) or restoring_of(claim):
        return None
    held = held_claim(projection, claim["metadata"]["namespace"], claim["metadata"]["name"])
    return held if held is not None and not held.envelope.steering.discarded else None


def explain_wait(held: DeletedClaim) -> str:
    """Returns what a claim waits for, and the commands that end the wait."""
    namespace = held.envelope.namespace
    target = f"pvc/{held.name}" + ("" if namespace == "default" else f" -n {namespace}")
    return (
        f"a node holds the data of the claim {held.name}, which was deleted at {rfc3339(held.at_s)}, until "
        f"{rfc3339(held.at_s + HELD_S)}: `veil undelete {target}` takes it back, and `veil discard {target}` starts empty"
    )


def with_deletion_state(claim: Obj, projection: Projection, *, deleting: bool, now: str) -> Obj:
    """Returns the claim to store: Terminating while it is being deleted, and with DataHeld while a deleted claim blocks it."""
    metadata = terminating(claim, now)["metadata"] if deleting else claim["metadata"]
    status = {key: value for key, value in (claim.get("status") or {}).items() if key != _HELD}
    if held := blocking_claim(claim, projection):
        details = {"reason": DATA_HELD, "message": explain_wait(held), "lastTransitionTime": rfc3339(held.at_s)}
        status[_HELD] = {"type": DATA_HELD, "status": "True", **details}
    return {**claim, "metadata": metadata, "status": status}


def room_bytes(workload: ObjectParts, store: ObjectStore) -> int:
    """Returns the bytes that a workload's node must have free for the claims that it names and that are on no node yet.

    A workload with several replicas gets 0: they share one node, and each would reserve the room again.
    """
    claims = [store.find(KIND, workload.namespace, name) for name in named_claims(workload.template or {})]
    unplaced = [claim["spec"] for claim in claims if claim is not None and claim["spec"] and not any(places_of(claim))]
    return sum(parse_bytes(size_of(spec)) for spec in unplaced) if workload.replicas == 1 else 0


def held_condition(claim: Obj) -> Obj | None:
    """Returns the condition DataHeld of a stored claim, if it has it."""
    waits = not (place_of_claim(claim) or starts_empty(claim) or is_terminating(claim))
    return (claim.get("status") or {}).get(_HELD) if waits else None


def to_kubernetes(claim: Obj, store: ObjectStore, clock: Clock | None = None) -> Obj:
    """Returns the claim as Kubernetes shows it.

    Its spec stays as it was written, so that a client that compares finds no difference.
    """
    place = place_of_claim(claim)
    status: Obj = {"phase": "Bound" if place else "Pending"}
    if place and claim["spec"]:
        modes = claim["spec"].get("accessModes") or ["ReadWriteOnce"]
        status |= {"accessModes": modes, "capacity": {"storage": size_of(claim["spec"])}, "veilNode": node_name(place, store)}
    now_s = (clock or SystemClock()).now_s()
    if conditions := [condition for condition in (held_condition(claim), backup_condition(claim, store, now_s)) if condition]:
        status["conditions"] = conditions
    if backed := backed_claim(store, claim["metadata"]["namespace"], claim["metadata"]["name"]):
        status["veilBackup"] = backup_status(backed, state_of(backed, store))
    return {**claim, "status": status}


def node_name(place: str, store: ObjectStore) -> str:
    """Returns the name of the node at a place; empty if it has left."""
    return next((node["metadata"]["name"] for node in store.list("Node") if same_place(_place(node), place)), "")


def _place(node: Obj) -> str:
    return _place_of_peer((node.get("status") or {}).get("peerID") or "")


@lru_cache(maxsize=4096)
def _place_of_peer(peer_id: str) -> str:
    return place_of(parse_peer_id(peer_id)) if peer_id else ""
