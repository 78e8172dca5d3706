"""A new home node gets the keys of older workloads from the other home nodes, and keeps them on its disk.

Other objects are sealed again for it (:mod:`veil.secrecy.objects.resealing`). For a workload that would be a rollout.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.identity import Identity, seal
from veil.base.types import Digest, NamespaceId, ObjectId, Secret, namespace_of
from veil.errors import VeilError
from veil.model.store.envelopes import envelope_of
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS, Envelope
from veil.node.view import NodeView
from veil.secrecy.objects.contents import Contents

log = logging.getLogger(__name__)

FOLDER = "home-keys"


class HomeKeys:
    """Gives ``contents`` the keys to sealed parts that it lacks.

    ``fetch`` returns the keys that a namespace's other home nodes have, by the digest of each part.
    """

    def __init__(
        self,
        directory: Path,
        identity: Identity,
        projection: Projection,
        contents: Contents,
        fetch: Callable[[NamespaceId], Awaitable[Mapping[Digest, bytes]]],
    ) -> None:
        self._folder = directory / FOLDER
        self._identity = identity
        self._projection = projection
        self._contents = contents
        self._fetch = fetch
        self._sealed_here: dict[ObjectId, set[Digest]] = {}
        """The present parts of each workload that are known to be sealed to this node."""
        self._adopted: set[Digest] = set()
        self._take_changes = NodeView(projection, key_epoch=lambda: None).follow_changes()
        self._unsealed: set[ObjectId] = set()
        """The workloads with a part that is not known to be sealed to this node. Each pass looks at them."""
        self._has_lost_changes = False
        """True after a pass that could not read the workloads that had changed."""

    async def sync(self) -> None:
        """Gets the keys that are missing, and forgets those that this node needs no more. Level-triggered."""
        changed = self._take_changes()
        among = None if changed is None or self._has_lost_changes else self._unsealed.union(changed)
        self._has_lost_changes = True
        envelopes = self._envelopes(among)
        self._has_lost_changes = False
        parts = {digest for envelope in envelopes for digest in _digests(envelope)}
        fetched = dict[NamespaceId, Mapping[Digest, bytes]]()
        self._forget_replaced(envelopes, among)
        self._unsealed = {envelope.object_id for envelope in envelopes}
        if ended := self._adopted - parts:
            self._contents.lend({}, life=b"", instead_of=ended)
            self._adopted -= ended
        for envelope in envelopes:
            for digest in self._unsealed_parts(envelope):
                try:
                    await self._complete(envelope, digest, fetched)
                except VeilError as error:
                    log.debug("this home node lacks a key of %s: %s", envelope.name, error.message)
        self._unsealed = {envelope.object_id for envelope in envelopes if self._unsealed_parts(envelope)}

    def _forget_replaced(self, envelopes: Iterable[Envelope], among: Collection[ObjectId] | None) -> None:
        """Forgets the parts that the workloads ``among`` (None: all) do not have in ``envelopes``."""
        workloads = list(self._sealed_here) if among is None else among
        before = {workload: self._sealed_here.pop(workload, set()) for workload in workloads}
        for envelope in envelopes:
            self._sealed_here[envelope.object_id] = before.get(envelope.object_id, set()).intersection(_digests(envelope))

    def _unsealed_parts(self, envelope: Envelope) -> set[Digest]:
        return set(_digests(envelope)) - self._sealed_here[envelope.object_id]

    async def sweep(self) -> None:
        """Deletes the files of the keys that this node needs no more. The view must be complete."""
        if stored := set(presence.glob(self._folder, "*")):
            needed = {self._path(envelope, digest) for envelope in self._envelopes(None) for digest in _digests(envelope)}
            for path in stored - needed:
                path.unlink()

    def _envelopes(self, among: Collection[ObjectId] | None) -> list[Envelope]:
        """Returns those of the workloads (None: all) for which this node is a home node."""
        envelopes = []
        for row in self._projection.objects_among(KINDS["Workload"], among):
            is_home = self._identity.peer_id in self._projection.namespace(namespace_of(row.object_id)).homes
            if is_home and (envelope := envelope_of(row)) is not None:
                envelopes.append(envelope)
        return envelopes

    def _path(self, envelope: Envelope, digest: Digest) -> Path:
        return self._folder / (digest + self._projection.life(envelope.object_id).name).hex()

    async def _complete(self, envelope: Envelope, digest: Digest, fetched: dict[NamespaceId, Mapping[Digest, bytes]]) -> None:
        if digest in self._adopted and await self._contents.key(envelope, digest):
            return
        if self._identity.peer_id in await self._contents.readers(envelope, digest):
            self._sealed_here[envelope.object_id].add(digest)
            return
        namespace = namespace_of(envelope.object_id)
        path = self._path(envelope, digest)
        if presence.exists(path):
            await self._contents.adopt(envelope, digest, Secret(self._identity.open(path.read_bytes())))
        else:
            if namespace not in fetched:
                fetched[namespace] = await self._fetch(namespace)
            if (key := fetched[namespace].get(digest)) is None:
                return
            await self._contents.adopt(envelope, digest, Secret(key))
            await asyncio.to_thread(replace_file, path, seal(self._identity.peer_id, key))
        self._adopted.add(digest)


def _digests(envelope: Envelope) -> list[Digest]:
    return [Digest(digest) for digest in (envelope.resources, envelope.template) if digest]
