"""Decides what becomes of replicas that an attempt did not place: another attempt at once, or a pause with a reason."""

import logging

from veil.base.types import ObjectId
from veil.model.wire.steering import is_at
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.attempts import advance_search, condition_after, explain_no_room, try_again
from veil.secrecy.placement.coordinator.backlog import BacklogEntry
from veil.secrecy.placement.coordinator.groups.searches import NO_ROOM, GroupSearches
from veil.secrecy.placement.coordinator.narrowing import NO_ROOM_APART
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.coordinator.reaches import SAME_FOR_ALL_NODES, Reaches
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.coordinator.waiting.circumstances import circumstances_of
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.rules.apart import NO_RULES, Tally
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes, find_workload, is_guarded_at_home
from veil.secrecy.placement.rules.home import knows_work_at_home, own_nodes

log = logging.getLogger(__name__)

NO_COMMITTEE = (reasons.EPOCH_MISSING, reasons.DEMAND_NOT_IN_EPOCH, reasons.QUORUM_MISSING)
"""For these reasons no round is opened, whichever nodes it would ask."""


class UnplacedReplicas:
    """Sets the next attempt in the backlog. A replica that it leaves alone stays due, and so gets into the next round."""

    def __init__(self, state: CoordinatorState, *, under_way: ReplicasUnderWay, groups: GroupSearches) -> None:
        self.local = state.local
        self._leases = state.leases
        self._backlog = state.backlog
        self._conditions = state.conditions
        self._sites = state.sites
        self._under_way = under_way
        self._groups = groups
        self._reaches = Reaches(state.local, state.backlog)

    def after_round(self, round: Round) -> Effects:
        """Handles the replicas that a round which is over has left."""
        failure = round.failure
        group = self._left_by(round)
        if failure is None or not group:
            return []
        log.info("round %s: %s", round.name, failure.reason)
        has_placed_some = len(group) < len(round.keys)
        for entry in group:
            entry.decisions = 0 if has_placed_some else entry.decisions + round.decided
        self._note_committee(group, round, failure)
        if advance_search(self._backlog, group, self._due_alike(group[0]), round):
            return []
        held_elsewhere = [entry for entry in group if entry.wanted.replica in round.held_elsewhere]
        if held_elsewhere and failure.reason == reasons.HELD_ELSEWHERE:
            return self._show_single_run_ends(round) + self.postpone(held_elsewhere, *condition_after(failure))
        if failure.turned_away:
            return self._conditions.show_all(group, failure.reason, failure.message)
        if try_again(self._backlog, group, round.parts.key_epoch, round.open, failure):
            return []
        if has_placed_some and failure.reason == reasons.CAPACITY_SHORT and self._needs_several_rounds(round):
            # The round had no more offers to make, which does not show that the cluster is full. With sealed marks `try_again`
            # has asked for a follow-up decision. With open marks there is none, so the rest stays due for a new round.
            return []
        return self.postpone(group, *condition_after(failure), round.handout.tally)

    def _note_committee(self, group: list[BacklogEntry], round: Round, failure: RoundFailure) -> None:
        """Notes whether the committee has decided, whatever reasons its members gave.

        The demand of a workload that stays at home is blank, so a further decision would not find the node that has room.
        """
        workload = find_workload(self.local.view, ObjectId(round.open.object_id))
        if not round.decided or failure.reason == reasons.DECRYPTION_DISPUTED:
            self._lose_patience(group)
            return
        has_refusal = failure.reason == reasons.CAPACITY_SHORT or bool(failure.answers and failure.answers.refused)
        is_blank = workload is not None and is_guarded_at_home(self.local.view, workload.envelope)
        for entry in group:
            entry.in_turn_s = self.local.now() if is_blank and has_refusal else float("inf")

    def _lose_patience(self, group: list[BacklogEntry]) -> None:
        """Gives the committee one lease from its first failure, before the owner's nodes get offers in turn."""
        view = self.local.view
        if knows_work_at_home(view) and own_nodes(view, group[0].wanted.object_id):
            for entry in group:
                entry.in_turn_s = min(entry.in_turn_s, self.local.now() + self.local.settings.lease_s)

    def _left_by(self, round: Round) -> list[BacklogEntry]:
        """Returns the round's replicas that are still wanted, need a node, and are not on their way to one."""
        left = []
        for key in round.keys:
            if self._leases.needs_node(key) and key not in self._under_way and (entry := self._backlog.get(key)) is not None:
                left.append(entry)
        return left

    def _due_alike(self, entry: BacklogEntry) -> list[BacklogEntry]:
        """Returns the template's replicas that are due and can go to the same nodes. Replicas that leave data have no such."""
        object_id, generation, _ = entry.wanted.key
        workload = find_workload(self.local.view, object_id)
        if workload is None or workload.envelope.steering.leaves_data:
            return []
        entries = self._backlog.of_template(object_id, generation)
        return [other for other in entries if other.due_s <= self.local.now() and self._leases.needs_node(other.wanted.key)]

    def _show_single_run_ends(self, round: Round) -> Effects:
        effects: Effects = []
        for key in round.keys:
            if key.replica in round.single_run_ends:
                effects += self._conditions.show_end(key, has_succeeded=round.single_run_ends[key.replica])
        return effects

    def _needs_several_rounds(self, round: Round) -> bool:
        """True if the workload has rules that keep its replicas apart, or its group's search holds places from this round."""
        return bool(round.handout.tally.rules) or any(key in self._groups.holders for key in round.keys)

    def postpone(self, group: list[BacklogEntry], reason: str, message: str, tally: Tally = NO_RULES) -> Effects:
        """Pauses after an attempt that left ``group`` unplaced, unless other nodes can be asked at once.

        They can if a preferred rule of ``tally`` left them out, or with another reach
        (:mod:`veil.secrecy.placement.rules.reach`).
        """
        first = group[0]
        key = first.wanted.key
        if reason == reasons.NO_NODE_FITS and tally.left_out != tally.strict.left_out:
            self._backlog.relax(group)
            return []
        workload = find_workload(self.local.view, key.object_id)
        if workload is not None and self._reaches.try_other_reach(group, workload, RoundFailure(reason, message)):
            return []
        if reason in NO_COMMITTEE:
            self._lose_patience(group)
        if first.limit is not None and reason not in SAME_FOR_ALL_NODES:
            reason = first.limit.reason
            message = first.limit.message
        waits_for_room = reason in (reasons.NO_NODE_FITS, reasons.CAPACITY_SHORT) and first.decisions and not first.refusal
        waits_for_node = workload is not None and self._waits_for_node(group, workload, reason)
        condition = self._explain(first, workload, tally, reason, message)

        effects = self._groups.postpone(group, *condition)
        if effects is None:  # they do not start together, so each pauses by itself
            pause = self._backlog.wait_for_room if waits_for_room else self._backlog.back_off
            if waits_for_node:
                pause = self._backlog.wait_for_node
            pause(group, circumstances_of(self.local, self._sites, key))
            effects = self._conditions.show_all(group, *condition)
        if self.local.now() < first.in_turn_s < first.due_s:
            self._backlog.hasten(key.object_id, key.generation, first.in_turn_s)
        self._backlog.hasten(key.object_id, key.generation, self._sites.next_check_s(key.object_id, key.generation))
        return effects

    def _waits_for_node(self, group: list[BacklogEntry], workload: AnchoredWorkload, reason: str) -> bool:
        """True if the attempt has cost no decision, and the eligible nodes that could take ``group`` are gone.

        A node that is there and silent does not count: it may spend a pad on each round.
        """
        if reason not in (reasons.NO_CANDIDATES, reasons.NO_NODE_FITS) or any(entry.decisions for entry in group):
            return False
        place = workload.envelope.steering.place(group[0].wanted.replica)
        nodes = [peer for peer in eligible_nodes(self.local.view, workload.envelope) if not place or is_at(place, peer)]
        return bool(nodes) and all(map(self.local.is_gone, nodes))

    def _explain(
        self, entry: BacklogEntry, workload: AnchoredWorkload | None, tally: Tally, reason: str, message: str
    ) -> tuple[str, str]:
        """Returns the reason and the message for the user. Where no node fits, they name what kept nodes away."""
        if reason == reasons.NO_NODE_FITS:
            reason, message = explain_no_room(entry, message)
        if reason == reasons.NO_NODE_FITS and tally.barred_nodes({}, {}):
            reason, message = NO_ROOM_APART
        if reason in NO_ROOM and workload is not None:
            return self._sites.explain(workload, entry.wanted.replica) or (reason, message)
        return reason, message
