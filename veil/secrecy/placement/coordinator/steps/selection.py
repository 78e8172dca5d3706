"""Picks the replicas of a workload that one round or one takeover can place now, or says why they have to wait."""

from veil.base.types import ReplicaKey
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.coordinator.narrowing import has_data
from veil.secrecy.placement.coordinator.steps.pending_leaves import PendingLeaves
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload
from veil.secrecy.placement.rules.numbers import is_above, may_stay_above
from veil.secrecy.placement.rules.ranking import shard_of


class ReplicaSelection:
    """Answers questions about the replicas of one workload. It shows nothing and sends nothing."""

    def __init__(
        self, state: CoordinatorState, *, under_way: ReplicasUnderWay, pending: PendingLeaves, groups: GroupSearches
    ) -> None:
        self.local = state.local
        self._shards = state.shards
        self._leases = state.leases
        self._backlog = state.backlog
        self._conditions = state.conditions
        self._under_way = under_way
        self._pending = pending
        self._groups = groups

    def scaled_down(self, due: list[BacklogEntry], workload: AnchoredWorkload) -> list[BacklogEntry]:
        """Returns the replicas that no node holds, and whose numbers are too high to be placed. The controller replaces them."""
        if not may_stay_above(workload) or not self._shards.may_place(shard_of(workload.object_id), workload.block):
            return []
        above = [entry for entry in due if is_above(workload, entry.wanted.key)]
        return [entry for entry in above if not self._leases.has_holder(entry.wanted.key)]

    def for_round(self, due: list[BacklogEntry], workload: AnchoredWorkload) -> list[BacklogEntry]:
        """Returns those of ``due`` that the next round is about. Replicas that have data come first, then the lowest numbers.

        One round does not mix replicas with and without data, nor those that move with those that have no node.
        """
        if self._awaits_more_replicas(due, workload):
            return []
        under_way = self._under_way.all()
        idle = [entry for entry in due if self._leases.needs_node(entry.wanted.key) and entry.wanted.key not in under_way]
        placeable = [entry for entry in idle if self._is_to_run(entry.wanted.key, workload)]
        if not placeable:
            return []
        placeable.sort(key=lambda entry: (not has_data(workload, entry), entry.wanted.replica))

        def case_of(entry: BacklogEntry) -> tuple[bool, bool]:
            return has_data(workload, entry), self._leases.has_holder(entry.wanted.key)

        return [entry for entry in placeable if case_of(entry) == case_of(placeable[0])][:REPLICAS_PER_ROUND_MAX]

    def hindrance(self, group: list[BacklogEntry], workload: AnchoredWorkload) -> tuple[str, str] | None:
        """Returns the reason and the message why no round may be opened for ``group`` now. An empty reason is not shown."""
        shard = shard_of(workload.object_id)
        is_moving = self._leases.has_holder(group[0].wanted.key)
        if not is_moving and (hindrance := self._groups.hindrance(workload)) is not None:
            return hindrance
        if obstacle := self._pending.signatures.obstacle(workload, [entry.wanted.key for entry in group]):
            return reasons.CHAIN_STANDS, obstacle
        if self._pending.appends_of(shard).is_closed and not self.local.standby.stands:
            return reasons.APPENDING, "other coordinators keep appending first: waiting for a turn in the log"
        if not self._shards.may_place(shard, workload.block):
            return reasons.LISTENING, "waiting for one lease, in case another node runs it"
        if may_stay_above(workload) and self._missing_count(workload) <= 0:
            return reasons.PLACING, "as many replicas as the workload asks for have a node"
        return None

    def at_most_missing(self, group: list[BacklogEntry], workload: AnchoredWorkload) -> list[BacklogEntry]:
        """Returns as many of ``group`` as the workload lacks. That is fewer where replicas with higher numbers stay."""
        return group[: self._missing_count(workload)] if may_stay_above(workload) else group

    def for_takeover(self, workload: AnchoredWorkload) -> list[ReplicaKey]:
        """Returns the workload's replicas that may take over a place now, also those that pause."""
        shard = shard_of(workload.object_id)
        keys = [entry.wanted.key for entry in self._backlog.of_template(workload.object_id, workload.generation)]
        without_node = [key for key in keys if not self._leases.has_holder(key) and self._is_to_run(key, workload)]
        if not without_node or not self._shards.may_place(shard, workload.block) or self._pending.appends_of(shard).is_closed:
            return []
        idle = sorted(set(without_node) - self._under_way.all())
        if not may_stay_above(workload):
            return idle
        under_way_count = len(without_node) - len(idle)
        return idle[: max(0, self._missing_count(workload) - under_way_count)]

    def _is_to_run(self, key: ReplicaKey, workload: AnchoredWorkload) -> bool:
        """True if the workload asks for a replica of this number, and neither the work nor the replica's only run is over."""
        return key.replica < workload.envelope.replicas and not workload.has_ended and not self._conditions.has_ended(key)

    def _missing_count(self, workload: AnchoredWorkload) -> int:
        return workload.envelope.replicas - len(self._leases.staying_replicas(workload))

    def _awaits_more_replicas(self, due: list[BacklogEntry], workload: AnchoredWorkload) -> bool:
        """True if replicas of the workload may still be on their way here, so that one round can place them with these."""
        wanted_count = self._backlog.count(workload.object_id, workload.generation)
        newest_s = max(entry.since_s for entry in due)
        return wanted_count < workload.envelope.replicas and self.local.now() < newest_s + self.local.settings.gather_s
