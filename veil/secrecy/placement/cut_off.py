"""Finds out whether this node is *cut off*: the committee may be deciding on the other side of a partition, and not here.

A majority of the committee decides a placement, so at most one side can. Only members that answer count: SWIM needs other nodes'
reports to declare a node dead, and an isolated node gets none.
"""

from collections.abc import Callable

from veil.base.types import Clock, PeerId
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.swim.roster import accusers_for_death
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.home import knows_work_at_home

ASKED_EVERY_S = 0.5
"""How long the answer is cached, because every tick asks for it."""


class CutOff:
    """Says, when called, whether this node is cut off.

    ``patience_s``: how long a member may be silent before it counts, so that a busy moment is no partition.

    While the chain's key epoch is not known here, any other node may be a committee member. While the chain has none, home
    nodes still place: the other side is then one with enough members to declare this node dead.
    """

    def __init__(
        self, mesh: Mesh, view: ClusterView, clock: Clock, *, patience_s: float, has_read_chain: Callable[[], bool] = lambda: True
    ) -> None:
        self._has_read_chain = has_read_chain
        self._mesh = mesh
        self._view = view
        self._clock = clock
        self._patience_s = patience_s
        self._silent_since_s: dict[PeerId, float] = {}
        self._asked_s = float("-inf")
        self._answer = True

    def __call__(self) -> bool:
        if (now := self._clock.monotonic_s()) - self._asked_s >= ASKED_EVERY_S:
            self._answer = self._is_cut_off(now)
            self._asked_s = now
        return self._answer

    def is_left_alone(self) -> bool:
        """True if the cluster's only other node is silent, and can decide nothing without this one. SWIM never calls it dead."""
        if self() or len(self._silent_since_s) != 1 or self._asked_s - min(self._silent_since_s.values()) < self._patience_s:
            return False
        return {member.peer for member in self._mesh.members()} == {self._mesh.peer_id, *self._silent_since_s}

    def _is_cut_off(self, now: float) -> bool:
        epoch = self._view.key_epoch()
        members = self._mesh.members()
        if epoch is not None:
            deciding = set(map(PeerId, epoch.committee))
            needed = epoch.threshold
        elif self._has_read_chain() and knows_work_at_home(self._view) and self._view.active_epoch() is None:
            deciding = {member.peer for member in members if not member.is_small}
            needed = accusers_for_death(len(deciding))
        else:
            return any(member.peer != self._mesh.peer_id for member in members)
        silent = deciding - {member.peer for member in members if member.state is PeerState.ALIVE}
        self._silent_since_s = {peer: self._silent_since_s.get(peer, now) for peer in silent}
        return sum(now - since_s >= self._patience_s for since_s in self._silent_since_s.values()) >= needed
