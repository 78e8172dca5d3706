"""Opens a round for replicas of one workload, once it has its keys, its nodes and the committee's admission."""

from dataclasses import dataclass

from veil.base.types import Shard, namespace_of
from veil.model.wire.objects import DemandEnvelope
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.coordinator.openings import NO_NODE_LACKS, TOO_FEW_TOGETHER, RoundObstacle, RoundOpenings, RoundPlan
from veil.secrecy.placement.coordinator.reaches import Reaches
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.coordinator.steps.open_rounds import OpenRounds
from veil.secrecy.placement.coordinator.steps.selection import ReplicaSelection
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.coordinator.steps.unplaced import UnplacedReplicas
from veil.secrecy.placement.coordinator.waiting.admission import CommitteeQueue
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, find_demand, find_workload, is_guarded_at_home
from veil.secrecy.placement.rules.home import stays_at_home
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.turns import Turns


@dataclass(frozen=True, slots=True)
class _RoundKeys:
    """Holds what the committee needs to decide a round. ``members`` are in the order in which they are asked."""

    parts: EpochParts
    demand: DemandEnvelope
    members: list[int]


class RoundOpener:
    """Opens one round at a time for a workload. Each uses an admission of ``queue``, and a turn of its namespace in ``turns``."""

    def __init__(
        self,
        state: CoordinatorState,
        *,
        selection: ReplicaSelection,
        unplaced: UnplacedReplicas,
        rounds: OpenRounds,
        under_way: ReplicasUnderWay,
        groups: GroupSearches,
        queue: CommitteeQueue,
        turns: Turns[bytes],
    ) -> None:
        self.local = state.local
        self._state = state
        self._selection = selection
        self._postpone = unplaced.postpone
        self._rounds = rounds
        self._under_way = under_way
        self._groups = groups
        self._queue = queue
        self._turns = turns
        self._openings = RoundOpenings(state.local, state.sites)
        self._reaches = Reaches(state.local, state.backlog)

    def try_to_open(self, due: list[BacklogEntry]) -> Effects | None:
        """Tries to open one round for ``due``, which are replicas of one template.

        Returns None if the round lacks only the committee's admission.
        """
        object_id, generation, _ = due[0].wanted.key
        workload = find_workload(self.local.view, object_id)
        if not self._state.shards.is_acting(shard_of(object_id)) or workload is None or workload.generation != generation:
            return []
        if self._rounds.has_round_for(object_id):
            return []
        show_all = self._state.conditions.show_all
        scaled_down = self._selection.scaled_down(due, workload)
        if news := show_all(scaled_down, reasons.SCALED_DOWN, "the workload has fewer replicas now"):
            return news
        group = self._selection.for_round(due, workload)
        if not group:
            return []
        if (hindrance := self._selection.hindrance(group, workload)) is not None:
            reason, message = hindrance
            return show_all(group, reason, message) if reason else []
        return self._open_with_keys(self._selection.at_most_missing(group, workload), workload)

    def _open_with_keys(self, group: list[BacklogEntry], workload: AnchoredWorkload) -> Effects | None:
        """Goes on if the committee can decide about the workload's demand, and else postpones ``group``."""
        parts = self.local.epoch
        if parts is None:
            return self._postpone(group, reasons.EPOCH_MISSING, "the cluster has no key epoch that this node can use")
        demand = find_demand(self.local.view, workload.object_id, parts.key_epoch.epoch)
        lacks_shares = is_guarded_at_home(self.local.view, workload.envelope) and not stays_at_home(
            self.local.view, workload.envelope
        )
        if demand is None or demand.resources != workload.envelope.resources or lacks_shares:
            return self._postpone(group, reasons.DEMAND_NOT_IN_EPOCH, "its demand is not encrypted for the current key epoch")
        members = self._rounds.members.in_order(parts, workload.object_id)
        if not self.local.view.reads_policy():
            return self._postpone(group, reasons.POLICY_UNREADABLE, "this node cannot read the cluster's policy")
        if len(members) < parts.key_epoch.threshold:
            return self._postpone(group, reasons.QUORUM_MISSING, "too few key holders are alive")
        return self._open_with_nodes(group, workload, _RoundKeys(parts, demand, members))

    def _open_with_nodes(self, group: list[BacklogEntry], workload: AnchoredWorkload, keys: _RoundKeys) -> Effects | None:
        """Goes on if there are nodes to ask and the committee admits the round."""
        is_new_attempt = group[0].reach is None
        if is_new_attempt:
            self._reaches.begin(group, workload)
        if keys.parts.key_epoch.seals_marks:
            self._state.backlog.forget_refusals(group)
        plan = self._openings.plan(group, keys.parts.key_epoch, workload, self._under_way.holders(workload))
        if plan is NO_NODE_LACKS and group[0].limit is None:
            # Finding that out has cost no round, and a node may be back soon: the pause stays short.
            self._state.backlog.reset_backoff(workload.object_id, workload.generation)
        if isinstance(plan, RoundObstacle):
            return self._postpone(group, *plan)
        if self._queue.is_unanswered:
            return self._postpone(plan.group, reasons.QUORUM_MISSING, "committee members did not answer in time")
        if not self._queue.is_admitted:
            if is_new_attempt:
                self._reaches.take_back(group)
            return None
        return self._start(plan, keys, is_moving=self._state.leases.has_holder(group[0].wanted.key))

    def _start(self, plan: RoundPlan, keys: _RoundKeys, *, is_moving: bool) -> Effects:
        opened, search_slice = self._openings.make(plan, keys.demand)
        if not self._openings.keeps_company(plan, opened):
            return self._postpone(plan.group, *TOO_FEW_TOGETHER)
        self._turns.take(namespace_of(plan.workload.object_id))
        self._queue.use_admission()
        round = Round(
            self.local,
            keys.parts,
            opened,
            base=self._state.shards.foreign_appends(Shard(opened.shard)),
            members=keys.members,
            handout=plan.handout,
            exclusions=plan.nodes.exclusions,
            held=is_moving,
        )
        round.slice = search_slice
        self._rounds.add(round)
        if not is_moving:
            self._groups.note_round(plan.workload, opened, plan.handout.marks)
        return self._state.conditions.show_all(plan.group, reasons.PLACING, "a round is open") + round.start()
