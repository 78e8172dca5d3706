"""Tells placement which nodes are gone and which abstain from decisions, as the mesh reports it."""

from veil.base.types import Clock, PeerId
from veil.cluster.mesh.aside import standing_aside
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.model.wire.presence import PresenceOfOneWhoAbstains, read_presence

MEMBERS_AGE_S = 0.02
"""How long the mesh's list of members is cached."""


class MeshLiveness:
    """Says which nodes are gone, as SWIM sees it."""

    def __init__(self, mesh: Mesh, clock: Clock) -> None:
        self._mesh = mesh
        self._clock = clock
        self._refreshed_s = float("-inf")
        self._present: set[PeerId] = set()
        self._aside: set[PeerId] = set()

    def is_gone(self, peer: PeerId) -> bool:
        self._refresh()
        return peer not in self._present

    def stands_aside(self, peer: PeerId) -> bool:
        self._refresh()
        return peer in self._aside

    def _refresh(self) -> None:
        if (now := self._clock.monotonic_s()) - self._refreshed_s > MEMBERS_AGE_S:
            members = self._mesh.members()
            self._refreshed_s = now
            self._present = {member.peer for member in members if member.state not in (PeerState.DEAD, PeerState.LEFT)}
            self._aside = standing_aside(members)

    def abstains(self, peer: PeerId) -> int:
        """Returns the key epoch in which ``peer`` says itself that it can check no decision; 0 for none."""
        presences = (read_presence(member.metadata) for member in self._mesh.members() if member.peer == peer)
        return next((presence.abstains for presence in presences if isinstance(presence, PresenceOfOneWhoAbstains)), 0)
