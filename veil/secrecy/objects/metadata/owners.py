"""Says what has become of an owner, and which objects depend on one.

The chain decides, because the store may not show an object yet. In doubt, an owner counts as existing.
"""

from uuid import UUID

from veil.base.types import Obj, namespace_of
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.rollout.instance import observed_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import find_stored, object_of
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS, Envelope, namespace_id
from veil.model.wire.policy import names_channel
from veil.model.wire.steering import Steering
from veil.secrecy.objects.claims.uses import instances_of
from veil.secrecy.objects.metadata.notes import Owner, notes_of, shown_digest

UNREPORTED_MAX_S = 90
"""How long a deleted Pod with ``once`` stays beyond its grace period if no node reports it at all."""


def row_of(obj: Obj, projection: Projection) -> ObjectRow | None:
    """Returns what the chain has under a stored object's name."""
    return projection.object(KINDS[obj["kind"]], object_of(obj))


def owner_envelope(owner: Owner, namespace: str, projection: Projection) -> Envelope | None:
    """Returns the owner's envelope while the chain has it."""
    row = projection.object(KINDS[owner.kind], projection.names.id_of(owner.kind, namespace, owner.name))
    envelope = envelope_of(row) if row is not None else None
    return envelope if envelope is not None and str(UUID(bytes=envelope.uid)) == owner.uid else None


def is_gone(owner: Owner, namespace: str, projection: Projection) -> bool:
    """True if the owner was deleted. Through a state channel, a dependent can arrive ahead of its owner."""
    if projection.names.lacks_key(namespace_id(namespace)):
        return False
    key = KINDS[owner.kind], projection.names.id_of(owner.kind, namespace, owner.name)
    if (row := projection.object(*key)) is not None:
        return (
            row.generation > owner.generation
            and envelope_of(row) is not None
            and not owner_envelope(owner, namespace, projection)
        )
    return not names_channel(projection.policy()) or projection.last_generation(*key) >= owner.generation


def dependents_in(namespace: str, store: ObjectStore, projection: Projection) -> dict[str, list[Obj]] | None:
    """Returns a namespace's dependents by their owners' uids; None while this node does not know the owners of some dependent."""
    dependents: dict[str, list[Obj]] = {}
    space_id = namespace_id(namespace)
    for row in (row for kind in ANCHORED_KINDS for row in projection.objects(KINDS[kind])):
        if namespace_of(row.object_id) == space_id and (envelope := envelope_of(row)) is not None and envelope.steering.owned:
            obj = find_stored(store, envelope)
            if obj is None or shown_digest(obj["metadata"]) != envelope.steering.notes:
                return None
            for uid in {owner.uid for owner in notes_of(obj).owners.values()} - {obj["metadata"]["uid"]}:
                dependents.setdefault(uid, []).append(obj)
    return dependents


def has_pods(obj: Obj, store: ObjectStore) -> bool:
    """True for a Workload with an Instance whose programs may still run."""
    return obj["kind"] == "Workload" and not all(observed_of(instance).has_ended for instance in instances_of(obj, store))


def awaits_node(obj: Obj, steering: Steering, store: ObjectStore, now_s: float) -> bool:
    """True for a Pod with ``once`` whose containers may run. Until the chain says that it is deleted, a node may yet start it."""
    if not is_once(obj) or steering.ended:
        return False
    if not (instances := instances_of(obj, store)):
        return not steering.deleted_at or now_s < steering.deleted_at + (steering.grace or 0) + UNREPORTED_MAX_S
    unfinished = (instance.get("status") or {} for instance in instances if not observed_of(instance).has_ended)
    return any("peer" in status or not steering.deleted_at for status in unfinished)
