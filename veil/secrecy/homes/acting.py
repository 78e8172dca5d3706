"""One home node acts for a namespace, so that two do not overwrite each other: the first in ``homePeers`` that is alive.

Each node decides this alone, and nodes of all releases prefer the same order. A home node is alive while the registry has it as a
member and SWIM has not found it dead or gone. So a suspect keeps its work, and a node that starts takes nothing over. A node
that stands aside (:mod:`veil.cluster.mesh.aside`) comes last.

This is no lock. Two nodes may act for a moment, and the registry then accepts one write for each generation.

Some work narrows the choice and keeps the order. Demands and resealing need a node that holds the key, and certificates a node
that the namespace's owner operates. The state channel has its own rule, because members that are no home nodes also settle it.
"""

from collections.abc import Callable, Iterable
from typing import NamedTuple

from veil.base.types import Clock, NamespaceId, Obj, PeerId, namespace_of
from veil.cluster.mesh.aside import standing_aside
from veil.cluster.mesh.ports import Member, Mesh, PeerState
from veil.model.manifest.withheld import withheld_from
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS, namespace_id


class _Acting(NamedTuple):
    peer: PeerId | None
    since_s: float


class ActingHome:
    """Answers which home node acts for a namespace, and since when. A node has one, and :meth:`sync` is level-triggered.

    ``on_change`` is called when this node acts for other namespaces than before.
    """

    def __init__(self, mesh: Mesh, projection: Projection, clock: Clock, on_change: Callable[[], None] = lambda: None) -> None:
        self._mesh = mesh
        self._projection = projection
        self._clock = clock
        self._on_change = on_change
        self._seen: dict[NamespaceId, _Acting] = {}
        """What the last :meth:`sync` found, by namespace."""
        self._members: tuple[list[Member], dict[PeerId, Member]] = [], {}
        """Caches the mesh's last list of members, and the same by peer, because loops ask once for each of their objects."""
        self._aside: set[PeerId] = set()

    def of(self, namespace: NamespaceId) -> PeerId | None:
        """Returns the home node that acts now; None while none is alive."""
        return self.among(self._projection.namespace(namespace).homes)

    def among(self, homes: Iterable[PeerId]) -> PeerId | None:
        """Returns the node that acts where only ``homes`` can, such as those that hold a key."""
        if (members := self._mesh.members()) != self._members[0]:
            self._members = members, {member.peer: member for member in members}
            self._aside = standing_aside(members)
        for peer in sorted(homes, key=lambda home: home in self._aside):
            member = self._members[1].get(peer) or Member(peer=peer, state=PeerState.SUSPECT, incarnation=0)
            if self._is_alive(member):
                return peer
        return None

    def since_s(self, namespace: NamespaceId) -> float | None:
        """Returns when :meth:`sync` first saw the present acting node act, by the monotonic clock; None until it has."""
        record = self._seen.get(namespace)
        peer = self.of(namespace)
        return record.since_s if record is not None and peer is not None and record.peer == peer else None

    def acts(self, name: str) -> bool:
        """True if this node acts now for the namespace that is called ``name``."""
        return self.of(namespace_id(name)) == self._mesh.peer_id

    def acts_on(self, obj: Obj) -> bool:
        """True if this node can read ``obj``, acts for its namespace, and has called ``on_change`` since it began to.

        So a watch that is filtered by this lists again before it gets any change of the namespace.
        """
        name = obj["metadata"].get("namespace", "")
        return not withheld_from(obj) and self.acts(name) and self.since_s(namespace_id(name)) is not None

    async def sync(self) -> None:
        """Notes which nodes act. The projection must have caught up with the chain."""
        now_s = self._clock.monotonic_s()
        own_before = self._own_namespaces()
        acting = {
            namespace_of(row.object_id): self.of(namespace_of(row.object_id))
            for row in self._projection.objects(KINDS["Namespace"])
        }
        unchanged = {namespace: record for namespace, record in self._seen.items() if record.peer == acting.get(namespace)}
        self._seen = {namespace: unchanged.get(namespace, _Acting(peer, now_s)) for namespace, peer in acting.items()}
        if self._own_namespaces() != own_before:
            self._on_change()

    def _own_namespaces(self) -> set[NamespaceId]:
        return {namespace for namespace, record in self._seen.items() if record.peer == self._mesh.peer_id}

    def _is_alive(self, member: Member) -> bool:
        row = self._projection.node(member.peer)
        return row is not None and row.is_member and member.state in (PeerState.ALIVE, PeerState.SUSPECT)
