"""The acting home node makes its organisation's further machines home nodes, where the owner has not chosen any.

Only a node whose account owns the namespace is added. Its organisation has approved it, and it could name itself. A small member
is left out: it stands where Secrets are easily stolen, and is often away.
"""

import logging
from collections.abc import Callable

from veil.base.types import NamespaceId, PeerId
from veil.cluster.chain.ports import Registry
from veil.cluster.mesh.ports import Mesh
from veil.model.store.objects import ObjectStore
from veil.model.wire.objects import KINDS, namespace_id, object_id
from veil.node.homes.committee import alive_among
from veil.secrecy.access.access import Access
from veil.secrecy.homes.automatic import has_automatic_homes

log = logging.getLogger(__name__)

HOMES_MAX = 3
"""How many home nodes the registry accepts."""


class FurtherHomes:
    """Completes lists of home nodes. ``acts`` says whether this node is in charge of a namespace."""

    def __init__(self, chain: Registry, mesh: Mesh, store: ObjectStore, access: Access, acts: Callable[[str], bool]) -> None:
        self._chain = chain
        self._mesh = mesh
        self._store = store
        self._access = access
        self._acts = acts

    async def sync(self) -> None:
        """Adds machines that run, and drops those that have left. Level-triggered. Raises what the chain does."""
        for obj in self._store.grouped("Namespace", has_automatic_homes).of(True):
            name = obj["metadata"]["name"]
            namespace = namespace_id(name)
            if (
                self._chain.standstill
                or not self._acts(name)
                or (homes := self._wanted_homes(namespace)) == self._access.homes(namespace)
            ):
                continue
            newest = await self._chain.object_state(KINDS["Namespace"], object_id(name, ""))
            if newest.generation == obj["metadata"]["generation"]:  # or the owner may just have chosen
                await self._chain.set_home_peers(namespace, homes)
                log.info("namespace %s has %d home nodes now", name, len(homes))

    def _wanted_homes(self, namespace: NamespaceId) -> tuple[PeerId, ...]:
        access = self._access
        kept = [home for home in access.homes(namespace) if access.is_member(home)]
        if not all(access.is_own(home, namespace) for home in kept):
            return access.homes(namespace)
        small = {member.peer for member in self._mesh.members() if member.is_small}
        running = alive_among(self._mesh, [peer for peer in access.siblings(self._mesh.peer_id) if peer not in small])
        return (*kept, *(peer for peer in running if peer not in kept and access.is_own(peer, namespace)))[:HOMES_MAX]
