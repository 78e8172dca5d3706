"""Writes a name key into its Namespace, sealed to the present home nodes. Makes a new key if the old one was lost."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Collection

from veil.base.concurrency.retries import retrying
from veil.base.types import NamespaceId, Obj, ObjectId, PeerId, namespace_of
from veil.cluster.chain.ports import Registry
from veil.cluster.channel.remarks import remark
from veil.errors import MeshUnavailable, NotFound, VeilError
from veil.model.store.objects import ObjectStore
from veil.model.store.projection import Projection
from veil.model.wire.aliases import NameKey
from veil.model.wire.objects import KINDS, Envelope, namespace_id
from veil.secrecy.access.access import Access
from veil.secrecy.objects.metadata.sharing import NotedEnvelope
from veil.secrecy.objects.names.hiding import with_key
from veil.secrecy.objects.names.keys import NameKeys, seal_key
from veil.secrecy.objects.sealing import Homes

log = logging.getLogger(__name__)

LAG_MAX_S = 15.0
"""How long a write waits for a node to read a block."""


class KeyAnchoring:
    """Acts on the owner's nodes, since only they may change a Namespace. ``write`` anchors a stored object's next envelope."""

    def __init__(
        self,
        *,
        peer: PeerId,
        chain: Registry,
        projection: Projection,
        store: ObjectStore,
        keys: NameKeys,
        write: Callable[[Obj, NotedEnvelope], Awaitable[Obj]],
    ) -> None:
        self._peer = peer
        self._chain = chain
        self._projection = projection
        self._names = projection.names
        self._store = store
        self._access = Access(projection)
        self._keys = keys
        self._write = write
        self._replacing = asyncio.Lock()
        self._checked: dict[NamespaceId, tuple[bytes, Homes]] = {}
        """For each namespace, the sealed key and the home nodes that were last found able to open it."""

    async def require(self, name: str) -> NameKey | None:
        """Returns a namespace's key for a write; None if its names are public. Raises Forbidden, NotFound, Unavailable."""
        namespace = namespace_id(name)
        if (space := self._names.namespace_envelope(namespace)) is None:
            # The chain may have the namespace already, with hidden names, and a write in clear would then reveal one.
            raise NotFound(f"the namespace {name} does not exist", hint=f"create it first: `kubectl create namespace {name}`")
        try:
            return self._names.key(namespace) or (await self._fetch(namespace) if space.name_key else None)
        except NotFound:
            if not self._access.is_own(self._peer, namespace):
                raise
        async with self._replacing:
            if self._names.namespace_envelope(namespace) == space:
                await self._anchor(self._store.get("Namespace", "", name), space, self._keys.create(namespace))
                remark(
                    f"the key to the names in {name} was lost with its home nodes, so it has a new one. Earlier objects and "
                    "their data stay under their aliases: see docs/how-to/hide-names.md"
                )
        return await self._keys.get(namespace)

    async def _fetch(self, namespace: NamespaceId) -> NameKey:
        """Fetches the key. If the right to it is new, waits until this node and the others have read that from the chain."""
        if not self._access.knows_names(self._peer, namespace):
            head = await self._chain.head()
            await self._projection.wait_until(lambda: self._projection.head()[0] >= head.rv, LAG_MAX_S)
        return await retrying(MeshUnavailable, within_s=LAG_MAX_S, most_s=1.0)(self._keys.get, namespace)

    async def sync(self, among: Collection[ObjectId] | None = None) -> set[ObjectId]:
        """Calls :meth:`seal_to_homes` for these Namespaces (None: all). Returns those that have to be checked again."""
        unfinished = set()
        for row in self._projection.objects_among(KINDS["Namespace"], among):
            if (unchecked := self._find_unchecked(namespace_of(row.object_id))) is not None:
                unfinished.add(row.object_id)
                if (live := self._store.find("Namespace", "", unchecked[0].name)) is not None:
                    await self.seal_to_homes(live)
        return unfinished

    def _find_unchecked(self, namespace: NamespaceId) -> tuple[Envelope, NameKey] | None:
        """Returns a Namespace and its key, if this node can seal the key and does not know that all home nodes can open it."""
        space = self._names.namespace_envelope(namespace)
        key = self._names.key(namespace)
        homes = self._homes(namespace)
        if space is None or key is None or not homes.peers or not self._access.is_own(self._peer, namespace):
            return None
        return None if self._checked.get(namespace) == (space.steering.sealed_key, homes) else (space, key)

    async def seal_to_homes(self, live: Obj) -> Obj:
        """Seals a Namespace's key again unless all its home nodes can open it, and returns the Namespace."""
        namespace = namespace_id(live["metadata"]["name"])
        if (unchecked := self._find_unchecked(namespace)) is None:
            return live
        space, key = unchecked
        homes = self._homes(namespace)
        if await self._keys.is_sealed_to(homes, space, key):
            self._checked[namespace] = space.steering.sealed_key, homes
            return live
        try:
            return await self._anchor(live, space, key)
        except VeilError as error:
            log.info("the name key of %s is not sealed to a new home node yet: %s", space.name, error.message)
            return live

    async def _anchor(self, live: Obj, space: Envelope, key: NameKey) -> Obj:
        namespace = namespace_of(space.object_id)
        sealed = seal_key(key, namespace, self._homes(namespace))
        return await self._write(live, NotedEnvelope(with_key(space, key, sealed), content=sealed))

    def _homes(self, namespace: NamespaceId) -> Homes:
        return Homes(self._access.homes(namespace), self._projection.life(namespace).name)
