"""Picks nodes besides the winners to store an append's leaves, so that having a leaf does not reveal a winner."""

from collections.abc import Collection

from veil.mesh.ports import Mesh, PeerState
from veil.types import PeerId, Random

BYSTANDERS = 16
"""How many nodes get the leaves beside the winners: all, in a small cluster."""


def bystanders(mesh: Mesh, random: Random, winners: Collection[PeerId]) -> list[PeerId]:
    """Draws living members that have won nothing, by lot."""
    alive = [member.peer for member in mesh.members() if member.state is PeerState.ALIVE and member.peer not in winners]
    lots = {peer: random.bytes(8) for peer in alive}
    return sorted(alive, key=lambda peer: lots[peer])[:BYSTANDERS]
