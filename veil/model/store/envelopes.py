"""Decodes and checks the envelope of an object on the chain, before any part of the node uses it.

The registry knows an object by a hash and takes any bytes as its envelope: an account that may write in one namespace could give
its object a name in another namespace, a name that admission refuses, or an unreadable envelope. The node ignores all of these.
"""

import logging

from veil.base.caches import object_cache
from veil.base.types import ObjectId
from veil.errors import WireInvalid
from veil.model.store.rows import DeletedRow, ObjectRow
from veil.model.wire.codec import decode
from veil.model.wire.names import is_label, is_name_of
from veil.model.wire.objects import ENVELOPES_REMEMBERED, KINDS, DemandEnvelope, Envelope, read_envelope

log = logging.getLogger(__name__)


def envelope_of(row: ObjectRow | DeletedRow) -> Envelope | None:
    """Returns the envelope in ``row``; None if it is unreadable, or belongs to another object than the registry says."""
    return _checked(row.kind, row.object_id, row.envelope)


def leaves_data_behind(row: ObjectRow) -> bool:
    """True if nodes have to remember the object's deletion: a claim on a node, or a StatefulSet that ends its claims."""
    envelope = envelope_of(row) if row.kind in (KINDS["PersistentVolumeClaim"], KINDS["Workload"]) else None
    if envelope is None or envelope.kind == "Workload":
        return envelope is not None and envelope.steering.claims_end_with_workload
    return bool(envelope.steering.place(0))


@object_cache(ENVELOPES_REMEMBERED)
def _checked(kind: int, of: ObjectId, data: bytes) -> Envelope | None:
    if not data:  # a channel settles with these, to reach an object's generation
        return None
    try:
        envelope = read_envelope(data)
    except WireInvalid as error:
        log.warning("object %s is ignored: %s", of.hex()[:16], error.message)
        return None
    if KINDS[envelope.kind] != kind or envelope.object_id != of or (envelope.kind == "Namespace" and envelope.namespace):
        log.warning("object %s is ignored: its envelope is that of another object", of.hex()[:16])
        return None
    if not is_name_of(envelope.kind, envelope.name) or not (envelope.kind == "Namespace" or is_label(envelope.namespace)):
        log.warning("object %s is ignored: %r is not a valid name", of.hex()[:16], envelope.name)
        return None
    return envelope


def demand_in(row: ObjectRow | None) -> DemandEnvelope | None:
    """Returns the envelope of a Demand; None without a row, and for invalid bytes, which the registry accepts too."""
    return _demand(row.envelope) if row is not None else None


@object_cache(ENVELOPES_REMEMBERED)
def _demand(data: bytes) -> DemandEnvelope | None:
    try:
        return decode(data, DemandEnvelope)
    except WireInvalid:
        return None
