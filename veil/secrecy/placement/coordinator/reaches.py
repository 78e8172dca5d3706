"""Chooses each attempt's *reach*: the owner's nodes, those that no limit applies to, or all (:mod:`.placement.rules.reach`).

Where the policy says so, ``BinPack`` begins with the owner's nodes, and goes on to all. An attempt that meets a limit goes on
with fewer nodes, to which that limit does not apply. If these accept nothing either, the user is told of the limit.
"""

from collections.abc import Sequence

from veil.base.types import PeerId
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import Backlog, BacklogEntry
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes
from veil.secrecy.placement.rules.reach import RoundReach, nodes_beyond

LIMITS = (reasons.HOURLY_LIMIT, reasons.FEW_CANDIDATES)

SAME_FOR_ALL_NODES = (
    reasons.COMMITTEE_BUSY,
    reasons.DEMAND_NOT_IN_EPOCH,
    reasons.EPOCH_MISSING,
    reasons.HELD_ELSEWHERE,
    reasons.NAMESPACE_LIMIT,
    reasons.POLICY_UNREADABLE,
    reasons.QUORUM_MISSING,
)
"""Asking other nodes does not help against these."""

_NARROWER = {RoundReach.ALL: (RoundReach.PERMITTED, RoundReach.OWN), RoundReach.PERMITTED: (RoundReach.OWN,), RoundReach.OWN: ()}


class Reaches:
    """Moves the replicas of a backlog from one reach to the next."""

    def __init__(self, local: Local, backlog: Backlog) -> None:
        self.local = local
        self._backlog = backlog

    def begin(self, group: Sequence[BacklogEntry], workload: AnchoredWorkload) -> None:
        """Sets the reach of replicas whose attempt begins.

        If the owner's nodes come first, their figures are rounded in favour of fitting, so that one decision is enough to find
        them full.
        """
        is_own_first = self.first_reach(group, workload) is RoundReach.OWN
        for entry in group:
            entry.reach = RoundReach.OWN if is_own_first else RoundReach.ALL
            entry.optimistic = entry.optimistic or is_own_first
            entry.began_at_home = is_own_first

    def first_reach(self, group: Sequence[BacklogEntry], workload: AnchoredWorkload) -> RoundReach:
        """Returns the reach that :meth:`begin` sets."""
        is_own_first = self._wants_own_first(group, workload) and self._narrows(workload, RoundReach.ALL, RoundReach.OWN)
        return RoundReach.OWN if is_own_first else RoundReach.ALL

    def take_back(self, group: Sequence[BacklogEntry]) -> None:
        """Undoes :meth:`begin` while the round waits for its turn, so that replicas which are wanted meanwhile join it."""
        for entry in group:
            entry.reach = None
            entry.optimistic = entry.optimistic and not entry.began_at_home

    def try_other_reach(self, group: Sequence[BacklogEntry], workload: AnchoredWorkload, failure: RoundFailure) -> bool:
        """Makes ``group`` due at once with another reach, and returns True, if that may end differently."""
        reach = group[0].reach
        limit = group[0].limit
        if reach is RoundReach.OWN and limit is None and failure.reason not in SAME_FOR_ALL_NODES:
            self._backlog.change_reach(group, RoundReach.ALL, None)
            return True
        if reach is None or failure.reason not in LIMITS:
            return False
        narrower = next((other for other in _NARROWER[reach] if self._narrows(workload, reach, other)), None)
        if narrower is None or (
            group[0].began_at_home and self._nodes_within(workload, narrower) == self._nodes_within(workload, RoundReach.OWN)
        ):
            return False
        self._backlog.change_reach(group, narrower, limit or failure)
        return True

    def _wants_own_first(self, group: Sequence[BacklogEntry], workload: AnchoredWorkload) -> bool:
        """True if the owner's nodes are asked first. Not so if rules or data choose the node, or the replicas waited for room."""
        envelope = workload.envelope
        steering = workload.envelope.steering
        if not self.local.view.policy().own_nodes_first or envelope.policy != "BinPack" or group[0].optimistic:
            return False
        return not (envelope.apart or steering.every_node or all(steering.place(entry.wanted.replica) for entry in group))

    def _narrows(self, workload: AnchoredWorkload, wider: RoundReach, narrower: RoundReach) -> bool:
        """True if ``narrower`` has some of the live nodes of ``wider``."""
        local = self.local
        remaining = self._nodes_within(workload, narrower)
        return remaining != self._nodes_within(workload, wider) and not all(map(local.is_gone, remaining))

    def _nodes_within(self, workload: AnchoredWorkload, reach: RoundReach) -> set[PeerId]:
        return eligible_nodes(self.local.view, workload.envelope) - nodes_beyond(self.local.view, workload.object_id, reach)
