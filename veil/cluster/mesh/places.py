"""Finds the member that has a claim's data from its *place*, the short name that the chain has for that node."""

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Member, MeshPeers, PeerState
from veil.model.wire.steering import is_at


def member_at(mesh: MeshPeers, place: str) -> Member | None:
    """Returns the member that ``place`` names, in whatever state."""
    return next((member for member in mesh.members() if place and is_at(place, member.peer)), None)


def node_at(mesh: MeshPeers, place: str) -> PeerId | None:
    """Returns the node that ``place`` names, unless it is dead or has left."""
    member = member_at(mesh, place)
    return member.peer if member is not None and member.state in (PeerState.ALIVE, PeerState.SUSPECT) else None
