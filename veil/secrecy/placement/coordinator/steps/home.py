"""Offers replicas to their owner's nodes without a round: where there is no choice, or the committee makes none.

There is no choice where a round would ask a single node, and that is the owner's. The owner's nodes get offers *in turn* while
the chain has no key epoch, or once the committee has decided nothing about a replica for a lease. Such offers keep the workload's
rules, and spread or fill as its policy does. They cannot go by a node's load, cost or latency, which only a decision compares.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from veil.base.types import PeerId, RoundId
from veil.model.wire.steering import is_at
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.attempts import NO_NODE_LEFT
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.coordinator.narrowing import tally_of
from veil.secrecy.placement.coordinator.offers import Handout
from veil.secrecy.placement.coordinator.openings import no_candidates
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.coordinator.reaches import Reaches
from veil.secrecy.placement.coordinator.steps.selection import ReplicaSelection
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.coordinator.steps.unplaced import UnplacedReplicas
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.rules.apart import NO_RULES, Tally
from veil.secrecy.placement.rules.eligibility import (
    AnchoredWorkload,
    beacon_order,
    eligible_nodes,
    find_workload,
    is_guarded_at_home,
)
from veil.secrecy.placement.rules.home import knows_work_at_home, own_nodes, stays_at_home
from veil.secrecy.placement.rules.policies import manner_of
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.reach import nodes_beyond

WORKLOADS_AT_ONCE = 8
"""How many workloads may have open home offers at one coordinator: a node and its guards remember ROUNDS_HELD_MAX offers."""

_REFUSALS = {
    reasons.KEY_UNAVAILABLE: "the node did not answer in time, or no home node gave it the key",
    reasons.STORAGE_UNAVAILABLE: "the node cannot write to its disk",
    reasons.HELD_ELSEWHERE: "its home node still hears a node that runs it",
}
"""The message for each refusal that more room would not mend."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _HomePlan:
    """Holds replicas that have the same choice, and the owner's nodes that are left to ask for them."""

    group: list[BacklogEntry]
    nodes: frozenset[PeerId]
    tally: Tally
    holders: Counter[PeerId]
    is_in_turn: bool
    has_strangers: bool
    """True if a round could find a node of another organisation."""


class HomePlacer:
    """Makes the home offers of one coordinator, one step at a time for each workload."""

    def __init__(
        self,
        state: CoordinatorState,
        *,
        selection: ReplicaSelection,
        unplaced: UnplacedReplicas,
        under_way: ReplicasUnderWay,
        groups: GroupSearches,
    ) -> None:
        self.local = state.local
        self._state = state
        self._selection = selection
        self._postpone = unplaced.postpone
        self._under_way = under_way
        self._offers = under_way.takeovers
        self._groups = groups
        self._reaches = Reaches(state.local, state.backlog)

    def note_refusals(self) -> bool:
        """Notes which nodes have not accepted their offers. True if there were any."""
        refusals = self._offers.take_refusals()
        for node, keys, reason in refusals:
            group = [entry for key in keys if (entry := self._state.backlog.get(key)) is not None]
            self._state.backlog.heed_room(group)
            for entry in group:
                entry.declined_by.add(node)
                if reason in _REFUSALS:
                    entry.home_refusal = RoundFailure(reason, _REFUSALS[reason])
        return bool(refusals)

    def try_to_offer(self, due: list[BacklogEntry]) -> Effects | None:
        """Deals with ``due``, which are replicas of one template. Returns None if they are left to a round."""
        view = self.local.view
        object_id, generation, _ = due[0].wanted.key
        workload = find_workload(view, object_id) if knows_work_at_home(view) and own_nodes(view, object_id) else None
        if workload is None or workload.generation != generation or not self._may_offer(workload):
            return None
        offered = self._offers.offered_at_home()
        if object_id in offered:
            return []
        group = self._selection.for_round(due, workload)
        if not group or self._selection.hindrance(group, workload) is not None:
            return None
        plan = self._plan(self._selection.at_most_missing(group, workload), workload)
        if plan is None:
            return None
        if not plan.nodes:
            return self._give_up(plan, workload)
        return self._offer(plan, workload) if len(offered) < WORKLOADS_AT_ONCE else []

    def _may_offer(self, workload: AnchoredWorkload) -> bool:
        """True if this node coordinates the workload, knows its guards, and has no round for it."""
        has_guards = self.local.epoch is not None or is_guarded_at_home(self.local.view, workload.envelope)
        is_able = has_guards and self.local.view.reads_policy() and self._state.shards.is_acting(shard_of(workload.object_id))
        return is_able and not self._under_way.rounds.has_round_for(workload.object_id)

    def _plan(self, group: list[BacklogEntry], workload: AnchoredWorkload) -> _HomePlan | None:
        """Returns the first replicas of ``group`` that need no round."""
        view = self.local.view
        envelope = workload.envelope
        own = own_nodes(view, workload.object_id)
        live = {peer for peer in eligible_nodes(view, envelope) if not self.local.is_gone(peer)}
        counts_holders = manner_of(envelope).spread and not own.isdisjoint(live)
        holders = self._under_way.nodes_of(workload) if counts_holders else {}
        if envelope.anti_affinity:
            live.difference_update(holders.values())
        reach = group[0].reach or self._reaches.first_reach(group, workload)
        alike: dict[object, list[BacklogEntry]] = {}
        for entry in group:
            case = envelope.steering.place(entry.wanted.replica), frozenset(entry.declined_by), self._is_in_turn(entry)
            alike.setdefault(case, []).append(entry)
        for entries in alike.values():
            first = entries[0]
            is_in_turn = self._is_in_turn(first)
            place = envelope.steering.place(first.wanted.replica)
            nodes = {peer for peer in live if not place or is_at(place, peer)}
            tally = tally_of(view, workload, entries, holders) if envelope.apart and not place else NO_RULES
            if first.relaxed or (is_in_turn and (nodes & own) - first.declined_by <= tally.barred_nodes({}, {})):
                tally = tally.strict
            nodes -= tally.barred_nodes({}, {})
            asked = nodes if is_in_turn else nodes - nodes_beyond(view, workload.object_id, reach)
            has_no_choice = asked <= own and (len(asked) == 1 or (not asked and stays_at_home(view, envelope)))
            if is_in_turn or has_no_choice:
                return _HomePlan(
                    group=entries,
                    nodes=frozenset(asked & own) - first.declined_by,
                    tally=tally,
                    holders=Counter(holders.values()),
                    is_in_turn=is_in_turn,
                    has_strangers=not stays_at_home(view, envelope) and not (nodes and nodes <= own),
                )
        return None

    def _is_in_turn(self, entry: BacklogEntry) -> bool:
        return self.local.now() >= entry.in_turn_s or self.local.view.active_epoch() is None

    def _offer(self, plan: _HomePlan, workload: AnchoredWorkload) -> Effects:
        """Offers as many of the replicas as the rules allow at once. The others stay due."""
        manner = manner_of(workload.envelope)
        order: Sequence[PeerId] = sorted(plan.nodes)
        if manner.spread:
            order = sorted(beacon_order(workload.object_id, RoundId(b""), plan.nodes), key=lambda peer: plan.holders[peer])
        replicas = [entry.wanted.replica for entry in plan.group]
        is_moving = self._state.leases.has_holder(plan.group[0].wanted.key)
        if plan.group[0].reach is None and not plan.is_in_turn:
            self._reaches.begin(plan.group, workload)
        if not is_moving:
            self._groups.begin(workload)
        for node, offered in Handout(tally=plan.tally).offers_in_order(order, replicas, manner).next():
            self._offers.offer_at_home(workload, node, offered, held=is_moving)
        shown = self._state.conditions.show_all(plan.group, reasons.PLACING, "it is offered to a node of its owner")
        return shown + self._offers.send_due()

    def _give_up(self, plan: _HomePlan, workload: AnchoredWorkload) -> Effects | None:
        """Pauses replicas for which no node of the owner is left. Returns None if a round may place them, or explain more."""
        view = self.local.view
        refusal = plan.group[0].home_refusal
        lacks_key = refusal is not None and refusal.reason == reasons.KEY_UNAVAILABLE
        if (plan.is_in_turn and plan.has_strangers) or (lacks_key and not is_guarded_at_home(view, workload.envelope)):
            return None
        self._state.backlog.heed_room(plan.group)
        if not eligible_nodes(view, workload.envelope):
            obstacle = no_candidates(self._state.sites, workload, plan.group[0].wanted.replica)
            return self._postpone(plan.group, obstacle.reason, obstacle.message)
        failure = refusal or NO_NODE_LEFT
        return self._postpone(plan.group, failure.reason, failure.message, plan.tally)
