"""Says which data nodes still hold for claims that were deleted.

It follows from the registry's events and its blocks' time alone. So all nodes agree, whatever their clocks say, and there is no
record that a user could delete.
"""

from collections.abc import Iterator
from dataclasses import dataclass

from veil.model.store.envelopes import envelope_of
from veil.model.store.projection import Projection
from veil.model.store.rows import DeletedRow
from veil.model.wire.claims import ClaimAddress, address_in
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.model.wire.steering import is_at

HELD_S = 7 * 86400
"""How long a node holds the data of a deleted claim. The help of `veil undelete` and `veil discard` says it in words."""

_CLAIM = KINDS["PersistentVolumeClaim"]


@dataclass(frozen=True, slots=True, kw_only=True)
class DeletedClaim:
    """Describes the last deleted claim of a name that had data."""

    envelope: Envelope
    name: str
    """The name by which it was looked up, or as far as this node knows it."""
    at_s: int
    is_held: bool
    """True until its node removes the data."""

    @property
    def address(self) -> ClaimAddress:
        return address_in(self.envelope, self.name)

    @property
    def place(self) -> str:
        return self.envelope.steering.place(0)


def deleted_claims(projection: Projection) -> Iterator[DeletedClaim]:
    """Yields the last deleted claim of each name, however old."""
    return filter(None, (_read(row, projection) for row in projection.deleted().values() if row.kind == _CLAIM))


def deleted_claim(projection: Projection, namespace: str, name: str) -> DeletedClaim | None:
    """Returns the last deleted claim of one name, however old."""
    row = projection.deleted().get((_CLAIM, projection.names.id_of("PersistentVolumeClaim", namespace, name)))
    return _read(row, projection, name) if row is not None else None


def held_claim(projection: Projection, namespace: str, name: str) -> DeletedClaim | None:
    """Returns the deleted claim whose data the namespace can have back: a member holds it, and it was no other owner's."""
    deleted = deleted_claim(projection, namespace, name)
    if deleted is None or not deleted.is_held or not any(is_at(deleted.place, peer) for peer in projection.members()):
        return None
    earlier = projection.deleted()[_CLAIM, deleted.envelope.object_id].namespace_owner
    present = projection.object(KINDS["Namespace"], object_id(namespace, ""))
    return deleted if present is not None and earlier in ("", present.owner) else None


def _read(row: DeletedRow, projection: Projection, name: str = "") -> DeletedClaim | None:
    envelope = envelope_of(row)
    tip = projection.tip()
    if envelope is None:
        return None
    is_held = tip is None or tip.timestamp_s < row.at_s + HELD_S
    name = name or projection.names.name_of(envelope)
    return DeletedClaim(envelope=projection.with_annex(envelope), name=name, at_s=row.at_s, is_held=is_held)
