"""Says which of a namespace's home nodes sign updates now, as this node sees the chain and the mesh."""

from collections.abc import Callable

from veil.channel.authority import Authority, Seat, majority, organisation_seats
from veil.mesh.aside import standing_aside
from veil.mesh.ports import Mesh, PeerState
from veil.store.projection import Projection
from veil.types import NamespaceId, PeerId, namespace_object_id
from veil.wire.objects import KINDS
from veil.wire.policy import has_standby_channel

PLACED = (KINDS["Workload"],)
"""Whoever may write these may write every kind."""


class Members:
    """Of the present moment."""

    def __init__(self, mesh: Mesh, projection: Projection, stands: Callable[[], bool]) -> None:
        self._mesh = mesh
        self._projection = projection
        self.own = mesh.peer_id
        self.stands = stands
        """True while this node sees the chain stand."""

    @property
    def is_standby(self) -> bool:
        """True if the policy keeps the channel on standby (:mod:`veil.channel.standby`)."""
        return has_standby_channel(self._projection.policy())

    def signs_at(self, block: int) -> bool:
        """True if an update that was written at ``block`` may be signed now."""
        return not self.is_standby or (self.stands() and block == self.block)

    def series(self, namespace: NamespaceId) -> int:
        """Returns what the next update's number begins with."""
        return self.block if self.is_standby else self.generation(namespace)

    def organisations(self) -> tuple[Seat, ...]:
        """Returns the nodes that sign on standby."""
        return organisation_seats(self._projection)

    def reachable_organisations(self) -> list[Seat]:
        """Returns those that are alive; all, if those are too few: a busy member is suspected, and still answers."""
        seats, alive = self.organisations(), self.alive()
        return [seat for seat in seats if seat.peer in alive] if self.hears_majority() else list(seats)

    def hears_majority(self) -> bool:
        """True if a majority of the organisations is alive."""
        seats, alive = self.organisations(), self.alive()
        return sum(seat.peer in alive for seat in seats) >= majority(seats)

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
        """Returns the nodes that sign, in the registry's order."""
        return self.organisations() if self.is_standby else Authority(self._projection, self.block).seats(namespace)

    def alive(self) -> list[PeerId]:
        """All members that answer, this node first."""
        others = self._mesh.members()
        return [self.own, *(one.peer for one in others if one.state is PeerState.ALIVE and one.peer != self.own)]

    @property
    def are_unknown(self) -> bool:
        """Whether there are others of which nobody can say yet whether they are alive."""
        return any(one.state is PeerState.SUSPECT and not one.is_small for one in self._mesh.members())

    def settler(self, namespace: NamespaceId) -> PeerId | None:
        """Who writes to the chain what a channel leaves: the first that is alive and may, home nodes before others."""
        standing, alive = Authority(self._projection, self.block), set(self.alive()) - standing_aside(self._mesh.members())
        homes = [seat.peer for seat in standing.seats(namespace) if seat.peer in alive]
        for peer in (*homes, *sorted(alive)):
            row = self._projection.node(peer)
            operator = row.confirmed_operator if row is not None else None
            if operator is not None and standing.may_write(namespace, operator, PLACED):
                return peer
        return None
