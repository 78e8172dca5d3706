"""Says which of a namespace's home nodes sign updates now, as this node sees the chain and the mesh."""

from veil.channel.authority import Authority, Seat
from veil.mesh.ports import Mesh, PeerState
from veil.store.projection import Projection
from veil.types import NamespaceId, PeerId, namespace_object_id
from veil.wire.objects import KINDS

PLACED = (KINDS["Workload"],)
"""Whoever may write these may write every kind."""


class Members:
    """Of the present moment."""

    def __init__(self, mesh: Mesh, projection: Projection) -> None:
        self._mesh = mesh
        self._projection = projection
        self.own = mesh.peer_id

    @property
    def block(self) -> int:
        """The newest one here."""
        tip = self._projection.tip()
        return tip.number if tip else 0

    def generation(self, namespace: NamespaceId) -> int:
        """That of the Namespace on the chain; 0 for none."""
        row = self._projection.object(KINDS["Namespace"], namespace_object_id(namespace))
        return row.generation if row else 0

    def seats(self, namespace: NamespaceId) -> tuple[Seat, ...]:
        """The home nodes that sign, in the registry's order."""
        return Authority(self._projection, self.block).seats(namespace)

    def alive(self) -> list[PeerId]:
        """All members that answer, this node first."""
        others = self._mesh.members()
        return [self.own, *(one.peer for one in others if one.state is PeerState.ALIVE and one.peer != self.own)]

    @property
    def are_unknown(self) -> bool:
        """Whether there are others of which nobody can say yet whether they are alive."""
        return any(one.state is PeerState.SUSPECT for one in self._mesh.members())

    def settler(self, namespace: NamespaceId) -> PeerId | None:
        """Who writes to the chain what a channel leaves: the first that is alive and may, home nodes before others."""
        standing, alive = Authority(self._projection, self.block), self.alive()
        homes = [seat.peer for seat in standing.seats(namespace) if seat.peer in alive]
        for peer in (*homes, *sorted(alive)):
            row = self._projection.node(peer)
            operator = row.confirmed_operator if row is not None else None
            if operator is not None and standing.may_write(namespace, operator, PLACED):
                return peer
        return None
