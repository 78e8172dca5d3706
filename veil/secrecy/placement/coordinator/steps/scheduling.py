"""Picks the workload that gets the next round: namespaces in turn, and in each the workload that is due longest."""

from veil.base.types import PeerId, namespace_of
from veil.model.wire.placement.admission import RoundAdmission
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.steps.home import HomePlacer
from veil.secrecy.placement.coordinator.steps.open_rounds import OpenRounds
from veil.secrecy.placement.coordinator.steps.opening import RoundOpener
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.coordinator.takeovers.pools import WantedPools
from veil.secrecy.placement.coordinator.waiting.admission import CommitteeQueue
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.turns import Turns


class RoundScheduler:
    """Opens as many rounds as the committee admits, and shows the other workloads their place in the queue."""

    def __init__(
        self,
        state: CoordinatorState,
        *,
        home: HomePlacer,
        opener: RoundOpener,
        rounds: OpenRounds,
        under_way: ReplicasUnderWay,
        queue: CommitteeQueue,
        turns: Turns[bytes],
        pools: WantedPools,
    ) -> None:
        self.local = state.local
        self._state = state
        self._home = home
        self._opener = opener
        self._rounds = rounds
        self._under_way = under_way
        self._queue = queue
        self._turns = turns
        self._takeovers = under_way.takeovers
        self._pools = pools
        self._is_queue_stale = False
        """True if there may be workloads in the queue that are not shown so."""

    def note_wanted_changed(self) -> None:
        self._is_queue_stale = True

    def on_admission(self, signer: PeerId, answer: RoundAdmission) -> Effects:
        was_deferred = self._queue.is_deferred
        self._queue.on_admission(signer, answer)
        self._is_queue_stale |= self._queue.is_deferred and not was_deferred
        return self.open_rounds()

    def open_rounds(self) -> Effects:
        """Makes the takeovers and home offers, which need no round, and then opens rounds for the rest that is due."""
        effects = self._takeovers.tick()
        self._is_queue_stale |= self._home.note_refusals()
        if self._queue.is_waiting and not self._is_queue_stale:
            return effects + self._queue.report(self._rounds.undecided(), None)
        self._is_queue_stale = False

        due = []
        for group in self._state.backlog.due(self._state.leases.needs_node, self._under_way.all() | self._takeovers.awaiting):
            if (offers := self._home.try_to_offer(group)) is None:
                due.append(group)
            else:
                effects += offers
                self._is_queue_stale = True  # they may be due again at once, which must not wait for the committee
        joining_pools = [group for group in due if self._may_join_pool(group[0])]
        needing_rounds = [group for group in due if not self._may_join_pool(group[0])]
        # A pool comes first, because other workloads of its namespace wait for its places.
        needing_rounds.sort(key=lambda group: group[0].wanted.object_id not in self._pools)

        waiting: list[list[BacklogEntry]] = []
        for group in self._turns.order(needing_rounds, lambda group: namespace_of(group[0].wanted.object_id)):
            opening = None if waiting or not self._rounds.has_room() else self._opener.try_to_open(group)
            if opening is None:
                waiting.append(group)
            else:
                effects += opening
        effects += self._queue.report(self._rounds.undecided(), len(waiting) if self._rounds.has_room() else 0)
        return effects + self._show_queue(waiting, joining_pools)

    def _may_join_pool(self, entry: BacklogEntry) -> bool:
        """True while a new replica waits to join the pool that its namespace gathers. Its home node needs a moment for that."""
        object_id = entry.wanted.object_id
        is_new = self.local.now() < entry.since_s + self.local.settings.offer_s / 2
        return is_new and namespace_of(object_id) in self._takeovers.pooling and object_id not in self._pools

    def _show_queue(self, waiting: list[list[BacklogEntry]], joining_pools: list[list[BacklogEntry]]) -> Effects:
        queued = [[entry.wanted.key for entry in group] for group in (*waiting, *joining_pools)]
        is_wait_certain = self._queue.is_deferred or not self._rounds.has_room() or bool(joining_pools)
        return self._state.conditions.show_queue(queued, self._queue, at_once=is_wait_certain)
