"""Probes a node that the mesh reports as gone, before a round relies on that report.

Other nodes can declare a node dead. If that alone counted, they could take the member that checks a decision out of its quorum,
or narrow a round down to one stranger. So every node probes committee members, and committee members probe every node.
"""

from dataclasses import dataclass

from veil.base.types import PeerId
from veil.secrecy.placement.effects import Effects, ProbePeer
from veil.secrecy.placement.local import Local

PROBES_PER_PATIENCE = 4
"""How many probes must go unanswered, within ``commit_s``, before a node counts as gone."""


@dataclass(slots=True)
class _Accused:
    """Holds the probes of one node that the mesh calls gone. Times are monotonic."""

    due_s: float
    unanswered_since_s: float = float("inf")


class PeerProbes:
    """Says whether this node's own probes confirm that a node is gone."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._watched: set[PeerId] = set()
        self._accused: dict[PeerId, _Accused] = {}
        self._next_tick_s = float("-inf")

    def confirm(self, peer: PeerId) -> bool:
        """True if ``peer`` does not answer this node's probes, or is not among the nodes that it probes."""
        accused = self._accused.get(peer)
        if accused is None:
            return peer not in self._watched
        return self.local.now() >= accused.unanswered_since_s + self.local.settings.commit_s

    def on_answer(self, peer: PeerId) -> None:
        if peer in self._accused:
            self._accused[peer] = _Accused(self.local.now() + self.local.settings.renew_s)

    def tick(self) -> Effects:
        """Probes often until a node counts as gone, and then at the cadence of renewals."""
        now = self.local.now()
        settings = self.local.settings
        if now < self._next_tick_s:
            return []
        self._next_tick_s = now + settings.commit_s / PROBES_PER_PATIENCE
        members = self.local.committee()
        nodes = self.local.view.nodes().members.keys()
        self._watched = (nodes if self.local.peer in members else nodes & members) - {self.local.peer}
        gone = sorted(filter(self.local.liveness.is_gone, self._watched))
        self._accused = {peer: self._accused.get(peer) or _Accused(now) for peer in gone}
        due = [peer for peer in gone if now >= self._accused[peer].due_s]
        for peer in due:
            accused = self._accused[peer]
            accused.unanswered_since_s = min(accused.unanswered_since_s, now)
            accused.due_s = now + settings.renew_s if self.confirm(peer) else now
        return [ProbePeer(peer) for peer in due]
