"""Seals notes again when their namespace gets another home node."""

import logging
from collections.abc import Awaitable, Callable, Collection

from veil.base.types import Digest, Obj, ObjectId, PeerId, namespace_of
from veil.errors import VeilError
from veil.model.manifest.schemas import ANCHORED_KINDS
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import find_stored
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS, Envelope
from veil.secrecy.homes.acting import ActingHome
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.notes import ObjectNotes, notes_of, shown_digest

log = logging.getLogger(__name__)


class NotesResealing:
    """Reseals notes with the writer's ``annotate``, on the first home node that has the key. :meth:`sync` is level-triggered."""

    def __init__(
        self,
        *,
        peer: PeerId,
        projection: Projection,
        store: ObjectStore,
        contents: Contents,
        acting: ActingHome,
        annotate: Callable[[Obj, ObjectNotes], Awaitable[Obj]],
    ) -> None:
        self._peer = peer
        self._projection = projection
        self._store = store
        self._contents = contents
        self._acting = acting
        self._annotate = annotate
        self._readers: dict[bytes, frozenset[PeerId]] = {}
        """The home nodes that can read each sealed part, by its digest, since the last sync of all objects."""

    async def sync(self, among: Collection[ObjectId] | None = None) -> set[ObjectId]:
        """Checks these objects (None: all) where this node is a home node. Returns those that have to be checked again."""
        cached = self._readers
        if among is None:
            self._readers = {}
        unfinished = set()
        for row in (row for kind in ANCHORED_KINDS for row in self._projection.objects_among(KINDS[kind], among)):
            envelope = envelope_of(row)
            homes = self._projection.namespace(namespace_of(row.object_id)).homes
            if envelope is None or not (digest := Digest(envelope.steering.notes)) or self._peer not in homes:
                continue
            try:
                readers = cached.get(digest) or await self._contents.readers(envelope, digest)
                self._readers[digest] = readers
                if readers.issuperset(homes):
                    continue
                if self._acting.among(home for home in homes if home in readers) == self._peer:
                    await self._seal(envelope)
            except VeilError as error:
                log.info("the metadata of %s is not sealed to a new home node yet: %s", envelope.name, error.message)
            unfinished.add(row.object_id)
        return unfinished

    async def _seal(self, envelope: Envelope) -> None:
        live = find_stored(self._store, envelope)
        if live is not None and shown_digest(live["metadata"]) == envelope.steering.notes:
            await self._annotate(live, notes_of(live))
