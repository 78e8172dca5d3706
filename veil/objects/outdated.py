"""Deletes the contents that only former versions of objects name: annexes, notes, names, and parts sealed to home nodes.

Each member drops its own copies after KEPT_S. The delay covers nodes that lag behind the chain, and reorganisations.
"""

import math
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress

from veil.errors import NotFound, Unavailable, Untrusted, WireInvalid
from veil.manifest.schemas import ANCHORED_KINDS, HOMES_KINDS
from veil.mesh.ports import Mesh
from veil.store.ahead import Key
from veil.store.deleted_claims import HELD_S, deleted_claims
from veil.store.envelopes import envelope_of
from veil.store.projection import Projection
from veil.store.tables import DELETED
from veil.types import Clock, Digest, ObjectId
from veil.wire.codec import decode
from veil.wire.objects import KINDS, Annex, Envelope, SealedPart

KEPT_S = 600.0

_ANCHORED = frozenset(KINDS[kind] for kind in ANCHORED_KINDS)


class OutdatedContents:
    """Counts the references to each content as the chain changes. :meth:`sync` drops those that have had none for KEPT_S."""

    def __init__(self, mesh: Mesh, projection: Projection, clock: Clock) -> None:
        self._mesh = mesh
        self._projection = projection
        self._clock = clock
        self._references: dict[Key | None, dict[Digest, ObjectId]] = {}
        """The contents that each object refers to. The key None stands for all deleted claims that can still be restored."""
        self._reference_counts = Counter[Digest]()
        self._changed: set[Key] = set()
        self._claims_as_of, self._claims_until_s = -1, math.inf
        self._unused_since: dict[Digest, tuple[ObjectId, float]] = {}
        projection.subscribe_objects(self._changed.add)
        projection.subscribe(self._update_references)

    def _update_references(self) -> None:
        for key in self._changed:
            row = self._projection.object(*key) if key[0] in _ANCHORED else None
            self._set_references(key, [envelope_of(row)] if row is not None else [])
        self._changed.clear()
        revision, tip = self._projection.revision_of(DELETED), self._projection.tip()
        if revision != self._claims_as_of or (tip is not None and tip.timestamp_s >= self._claims_until_s):
            held = [claim for claim in deleted_claims(self._projection) if claim.is_held]
            self._claims_as_of, self._claims_until_s = revision, min((claim.at_s + HELD_S for claim in held), default=math.inf)
            self._set_references(None, [claim.envelope for claim in held])

    def _set_references(self, referrer: Key | None, envelopes: Iterable[Envelope | None]) -> None:
        references: dict[Digest, ObjectId] = {}
        for envelope in filter(None, envelopes):
            sealed_digests = (envelope.resources, envelope.template) if envelope.kind in HOMES_KINDS else ()
            references |= {
                Digest(digest): envelope.object_id
                for digest in (*sealed_digests, envelope.annex, *envelope.steering.sealed_parts)
                if digest
            }
        for digest in references:
            self._reference_counts[digest] += 1
            self._unused_since.pop(digest, None)
        for digest, object_id in self._references.pop(referrer, {}).items():
            self._reference_counts[digest] -= 1
            if not self._reference_counts[digest]:
                del self._reference_counts[digest]
                self._unused_since[digest] = (object_id, self._clock.monotonic_s())
        if references:
            self._references[referrer] = references

    async def sync(self) -> None:
        expired = [digest for digest, (_, since_s) in self._unused_since.items() if self._clock.monotonic_s() - since_s >= KEPT_S]
        for digest in expired:
            object_id, _ = self._unused_since.pop(digest)
            if await self._belongs_to(digest, object_id):
                await self._mesh.drop(digest)

    async def _belongs_to(self, digest: Digest, object_id: ObjectId) -> bool:
        """True if the content belongs to the object. A writer could name another object's part to get it deleted."""
        if not await self._mesh.has(digest):
            return False
        try:
            content = await self._mesh.get(digest)
            with suppress(WireInvalid):
                return decode(content, Annex).object_id == object_id
            part = decode(content, SealedPart)
        except (NotFound, Unavailable, Untrusted):
            return False
        return part.object_id == object_id and not part.shares
