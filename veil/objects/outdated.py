"""Deletes the sealed parts for home nodes, and the annexes, of an object's former versions. No node reads them.

Each member forgets its own copies. It waits a while, for nodes that are behind the chain and for blocks that are taken back.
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


class Outdated:
    """Notes what is not named any more with every change of the chain; :meth:`sync` drops it."""

    def __init__(self, mesh: Mesh, projection: Projection, clock: Clock) -> None:
        self._mesh = mesh
        self._projection = projection
        self._clock = clock
        self._named: dict[Key | None, dict[Digest, ObjectId]] = {}
        """What each object names; under None, the deleted claims that may return."""
        self._uses = Counter[Digest]()
        self._changed: set[Key] = set()
        self._claims_as_of, self._claims_until_s = -1, math.inf
        self._since: dict[Digest, tuple[ObjectId, float]] = {}
        projection.subscribe_objects(self._changed.add)
        projection.subscribe(self._look)

    def _look(self) -> None:
        for key in self._changed:
            row = self._projection.object(*key) if key[0] in _ANCHORED else None
            self._note(key, [envelope_of(row)] if row is not None else [])
        self._changed.clear()
        revision, tip = self._projection.revision_of(DELETED), self._projection.tip()
        if revision != self._claims_as_of or (tip is not None and tip.timestamp_s >= self._claims_until_s):
            held = [one for one in deleted_claims(self._projection) if one.is_held]
            self._claims_as_of, self._claims_until_s = revision, min((one.at_s + HELD_S for one in held), default=math.inf)
            self._note(None, [one.envelope for one in held])

    def _note(self, by: Key | None, envelopes: Iterable[Envelope | None]) -> None:
        named: dict[Digest, ObjectId] = {}
        for envelope in filter(None, envelopes):
            sealed = (envelope.resources, envelope.template) if envelope.kind in HOMES_KINDS else ()
            named |= {
                Digest(digest): envelope.object_id for digest in (*sealed, envelope.annex, envelope.steering.notes) if digest
            }
        for digest in named:
            self._uses[digest] += 1
            self._since.pop(digest, None)
        for digest, of in self._named.pop(by, {}).items():
            self._uses[digest] -= 1
            if not self._uses[digest]:
                del self._uses[digest]
                self._since[digest] = (of, self._clock.monotonic_s())
        if named:
            self._named[by] = named

    async def sync(self) -> None:
        old = [digest for digest, (_, since_s) in self._since.items() if self._clock.monotonic_s() - since_s >= KEPT_S]
        for digest in old:
            of, _ = self._since.pop(digest)
            if await self._is_its_own(digest, of):
                await self._mesh.drop(digest)

    async def _is_its_own(self, digest: Digest, of: ObjectId) -> bool:
        """True if the content belongs to that object: an envelope's writer chooses what it names, which may be another's part."""
        if not await self._mesh.has(digest):
            return False
        try:
            content = await self._mesh.get(digest)
            with suppress(WireInvalid):
                return decode(content, Annex).object_id == of
            part = decode(content, SealedPart)
        except (NotFound, Unavailable, Untrusted):
            return False
        return part.object_id == of and not part.shares
