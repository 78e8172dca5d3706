"""Says which of a namespace's home nodes sign updates now, as this node sees the chain and the mesh."""

from collections.abc import Callable

from veil.base.types import NamespaceId, PeerId, namespace_object_id
from veil.cluster.channel.authority import Authority, Seat, majority, organisation_seats
from veil.cluster.mesh.aside import standing_aside
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS
from veil.model.wire.policy import has_standby_channel

PLACED = (KINDS["Workload"],)
"""An account that may write these kinds may write every kind."""


class Members:
    """Answers questions about members and home nodes as of now."""

    def __init__(self, mesh: Mesh, projection: Projection, stands: Callable[[], bool]) -> None:
        self._mesh = mesh
        self._projection = projection
        self.own = mesh.peer_id
        self.stands = stands
        """True while this node sees the chain stand."""

    @property
    def is_standby(self) -> bool:
        """True if the policy keeps the channel on standby (:mod:`veil.cluster.channel.standby`)."""
        return has_standby_channel(self._projection.policy())

    def signs_at(self, block: int) -> bool:
        """True if an update that was written at ``block`` may be signed now."""
        return not self.is_standby or (self.stands() and block == self.block)

    def series(self, namespace: NamespaceId) -> int:
        """Returns the series of the next update's number: the last block on standby, and else the Namespace's generation."""
        return self.block if self.is_standby else self.generation(namespace)

    def organisations(self) -> tuple[Seat, ...]:
        """Returns the nodes that sign on standby."""
        return organisation_seats(self._projection)

    def reachable_organisations(self) -> list[Seat]:
        """Returns the seats that are alive, or all if those are no majority: a busy member is suspected, and still answers."""
        seats = self.organisations()
        alive = self.alive()
        return [seat for seat in seats if seat.peer in alive] if self.hears_majority() else list(seats)

    def hears_majority(self) -> bool:
        """True if a majority of the organisations is alive."""
        seats = self.organisations()
        alive = self.alive()
        return sum(seat.peer in alive for seat in seats) >= majority(seats)

    @property
    def block(self) -> int:
        """Returns the number of the newest block that this node has."""
        tip = self._projection.tip()
        return tip.number if tip else 0

    def generation(self, namespace: NamespaceId) -> int:
        """Returns the Namespace's generation on the chain; 0 if it does not exist."""
        row = self._projection.object(KINDS["Namespace"], namespace_object_id(namespace))
        return row.generation if row else 0

    def seats(self, namespace: NamespaceId) -> tuple[Seat, ...]:
        """Returns the nodes that sign, in the registry's order."""
        return self.organisations() if self.is_standby else Authority(self._projection, self.block).seats(namespace)

    def alive(self) -> list[PeerId]:
        """Returns all members that are alive, this node first."""
        others = self._mesh.members()
        return [self.own, *(member.peer for member in others if member.state is PeerState.ALIVE and member.peer != self.own)]

    @property
    def are_unknown(self) -> bool:
        """True if some member that is not small is suspected, so that it is not known yet whether it is alive."""
        return any(member.state is PeerState.SUSPECT and not member.is_small for member in self._mesh.members())

    def settler(self, namespace: NamespaceId) -> PeerId | None:
        """Returns the node that writes a channel's objects to the chain: the first that is alive and may, home nodes first."""
        authority = Authority(self._projection, self.block)
        alive = set(self.alive()) - standing_aside(self._mesh.members())
        homes = [seat.peer for seat in authority.seats(namespace) if seat.peer in alive]
        for peer in (*homes, *sorted(alive)):
            row = self._projection.node(peer)
            operator = row.confirmed_operator if row is not None else None
            if operator is not None and authority.may_write(namespace, operator, PLACED):
                return peer
        return None
