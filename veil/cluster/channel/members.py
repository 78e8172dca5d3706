"""Says which of a namespace's home nodes sign updates now, as this node sees the chain and the mesh."""

from collections.abc import Callable, Iterable

from veil.base.types import NamespaceId, PeerId, namespace_object_id
from veil.cluster.channel.authority import Authority, Seat, majority, organisation_seats
from veil.cluster.mesh.aside import standing_aside
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.model.store.projection import Projection
from veil.model.wire.compatibility import ONE_WRITER
from veil.model.wire.objects import KINDS
from veil.model.wire.policy import has_standby_channel
from veil.model.wire.presence import knows, read_presence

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

    def organisations(self) -> tuple[Seat, ...]:
        """Returns the nodes that keep copies on standby, one for each organisation."""
        return organisation_seats(self._projection)

    def other_organisations(self, peer: PeerId | None = None) -> list[PeerId]:
        """Returns the nodes of :meth:`organisations`, without that of ``peer``'s organisation, by default this node's."""
        nodes = self._projection.members()
        node = nodes.get(peer or self.own)
        return [seat.peer for seat in self.organisations() if node is None or nodes[seat.peer].organisation != node.organisation]

    def own_homes(self, namespace: NamespaceId) -> tuple[PeerId, ...]:
        """Returns the namespace's home nodes that belong to its owner. On standby the first is its writer."""
        return self.of_owner(namespace, self._projection.namespace(namespace).homes)

    def of_owner(self, namespace: NamespaceId, peers: Iterable[PeerId], kind: int = PLACED[0]) -> tuple[PeerId, ...]:
        """Returns those of ``peers`` that are members, belong to the namespace's owner, and may write ``kind`` there."""
        authority = Authority(self._projection, self.block)
        nodes = self._projection.members()
        return tuple(peer for peer in peers if peer in nodes and authority.writes_for_owner(namespace, nodes[peer], kind))

    def has_no_writer(self, peer: PeerId) -> bool:
        """True if a member has said that it runs a release whose standby channel has no writer."""
        for member in self._mesh.members():
            if member.peer == peer and read_presence(member.metadata) is not None:
                return not knows(ONE_WRITER, member.metadata)
        return False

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

    @property
    def events(self) -> int:
        """Returns how many of the registry's events this node has read. Unlike :attr:`block` it is equal on idle nodes."""
        return self._projection.head()[0]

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

    def settler(self, namespace: NamespaceId, may_record: Callable[[PeerId], bool] = lambda peer: True) -> PeerId | None:
        """Returns the node that writes a channel's objects to the chain: the first that is alive and may, home nodes first."""
        authority = Authority(self._projection, self.block)
        alive = set(self.alive()) - standing_aside(self._mesh.members())
        homes = [seat.peer for seat in authority.seats(namespace) if seat.peer in alive]
        for peer in (*homes, *sorted(alive)):
            row = self._projection.node(peer)
            operator = row.confirmed_operator if row is not None else None
            if operator is not None and authority.may_write(namespace, operator, PLACED) and may_record(peer):
                return peer
        return None
