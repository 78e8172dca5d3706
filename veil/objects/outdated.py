"""Drops contents that objects named before: sealed parts that only home nodes read, and annexes. No node reads the old ones.

Each member forgets its own copies. It waits a while, for nodes that are behind the chain and for blocks that are taken back.
"""

from contextlib import suppress

from veil.errors import NotFound, Unavailable, Untrusted, WireInvalid
from veil.manifest.schemas import ANCHORED_KINDS, HOMES_KINDS
from veil.mesh.ports import Mesh
from veil.store.deleted_claims import deleted_claims
from veil.store.envelopes import envelope_of
from veil.store.projection import Projection
from veil.types import Clock, Digest, ObjectId
from veil.wire.codec import decode
from veil.wire.objects import KINDS, Annex, SealedPart

KEPT_S = 600.0


class Outdated:
    """Notes what is not named any more with every change of the chain; :meth:`sync` drops it."""

    def __init__(self, mesh: Mesh, projection: Projection, clock: Clock) -> None:
        self._mesh = mesh
        self._projection = projection
        self._clock = clock
        self._named: dict[Digest, ObjectId] = {}
        self._since: dict[Digest, tuple[ObjectId, float]] = {}
        projection.subscribe(self._look)

    def _look(self) -> None:
        named: dict[Digest, ObjectId] = {}
        present = (envelope_of(row) for kind in ANCHORED_KINDS for row in self._projection.objects(KINDS[kind]))
        may_return = (one.envelope for one in deleted_claims(self._projection) if one.is_held)
        for envelope in filter(None, (*present, *may_return)):
            sealed = (envelope.resources, envelope.template) if envelope.kind in HOMES_KINDS else ()
            named |= {Digest(digest): envelope.object_id for digest in (*sealed, envelope.annex) if digest}
        now_s = self._clock.monotonic_s()
        self._since |= {digest: (of, now_s) for digest, of in self._named.items() if digest not in named}
        self._since = {digest: since for digest, since in self._since.items() if digest not in named}
        self._named = named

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
