"""Finds the workloads that list only their owner, and that partners could still open. `veil doctor` names them."""

from veil.base.identity import peer_id_text
from veil.base.types import Obj, PeerId, namespace_of
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import find_stored
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.secrecy.access.access import Access


def exposed_workloads(projection: Projection, store: ObjectStore, peer: PeerId) -> list[Obj]:
    """Returns an entry for each such workload in the namespaces that belong to the operator of ``peer``."""
    access = Access(projection)
    entries = []
    for row in projection.objects(KINDS["Workload"]):
        namespace = namespace_of(row.object_id)
        envelope = envelope_of(row) if not row.deleting and access.is_own(peer, namespace) else None
        if envelope is None or envelope.trial or not access.lists_only_owner(namespace, envelope.listed_organisations):
            continue
        is_shared = access.was_shared(envelope)
        homes = [_name_of(projection, home) for home in access.homes(namespace) if not access.is_own(home, namespace)]
        if (is_shared or homes) and (stored := find_stored(store, envelope)) is not None:
            names = {field: stored["metadata"][field] for field in ("namespace", "name")}
            entries.append(names | {"sharedWithCommittee": is_shared, "partnerHomes": homes})
    return entries


def _name_of(projection: Projection, peer: PeerId) -> str:
    node = projection.node(peer)
    return node.info.name if node is not None and node.info is not None else peer_id_text(peer)
