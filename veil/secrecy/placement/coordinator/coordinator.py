"""The coordinator looks after all replicas that this node is to place: their rounds, appends and leases.

Nothing here is durable. Whatever it knows it can learn again: from the log, from one lease of listening, from the Instance
objects. The log's sequence numbers keep two coordinators from placing one replica twice. This module only makes sure that each
append was decided with knowledge of all appends before it.
"""

import logging
from collections.abc import Collection, Sequence

from veil.base.types import ObjectId, PeerId, ReplicaKey, RoundId, Shard, namespace_of
from veil.model.wire.objects import DemandEnvelope
from veil.model.wire.placement.admission import RoundAdmission
from veil.model.wire.placement.groups import PlacesHeld
from veil.model.wire.placement.holders import HeldElsewhere
from veil.model.wire.placement.marks import MarkAnswer, SealedRelease
from veil.model.wire.placement.rounds import (
    REPLICAS_PER_ROUND_MAX,
    Accept,
    AnyBound,
    Commit,
    Countersignature,
    Decline,
    Partial,
    Renew,
    RenewReply,
    Withheld,
)
from veil.model.wire.placement.silence import Silent
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted
from veil.model.wire.signed import Signed
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.appends import Appended, ShardAppends, WaitingLeaf
from veil.secrecy.placement.coordinator.attempts import advance_search, condition_after, explain_no_room, try_again
from veil.secrecy.placement.coordinator.backlog import Backlog, BacklogEntry
from veil.secrecy.placement.coordinator.conditions import Conditions
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.groups.searches import NO_ROOM, GroupSearches, SearchHost
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.narrowing import NO_ROOM_APART, has_data
from veil.secrecy.placement.coordinator.notes import RoundHistory
from veil.secrecy.placement.coordinator.openings import NO_NODE_LACKS, TOO_FEW_TOGETHER, RoundObstacle, RoundOpenings
from veil.secrecy.placement.coordinator.outcome import Accepted, RoundFailure
from veil.secrecy.placement.coordinator.pace import RoundPace
from veil.secrecy.placement.coordinator.quorum import MemberOrder
from veil.secrecy.placement.coordinator.reaches import SAME_FOR_ALL_NODES, Reaches
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.coordinator.signatures import Countersignatures
from veil.secrecy.placement.coordinator.takeovers.offers import TakeoverOffers
from veil.secrecy.placement.coordinator.takeovers.pools import WantedPools
from veil.secrecy.placement.coordinator.unappended import UnappendedLeaves
from veil.secrecy.placement.coordinator.waiting.admission import CommitteeQueue
from veil.secrecy.placement.coordinator.waiting.handover import Handover
from veil.secrecy.placement.coordinator.waiting.search import NODES_WATCHED_MAX
from veil.secrecy.placement.coordinator.winners import Winners
from veil.secrecy.placement.effects import Append, Effects, KeepLeaf, ReplicaGone, TakeTurn
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.ports import EpochParts, WantedReplica
from veil.secrecy.placement.rules.apart import NO_RULES, Tally
from veil.secrecy.placement.rules.company import has_company, permissions_of, strangers_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, eligible_nodes, find_demand, find_workload
from veil.secrecy.placement.rules.groups import group_size, places_with
from veil.secrecy.placement.rules.numbers import is_above, may_stay_above
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.site_refusals import SiteRefusals
from veil.secrecy.placement.trials import TrialAnswers
from veil.secrecy.placement.turns import Turns

log = logging.getLogger(__name__)


class Coordinator:
    """Coordinates all shards of one node."""

    def __init__(self, local: Local, leases: LeaseTable, countersigner: Countersigner, trials: TrialAnswers) -> None:
        self.local = local
        self.leases = leases
        self.shards = Shards(local)
        leases.knows_for = self.shards.knows_for
        self.backlog = Backlog(local)
        leases.on_unheld = self.backlog.lost_holder
        self.pace = RoundPace(local)
        self.queue = CommitteeQueue(local)
        self.notes = RoundHistory()
        self._turns: Turns[bytes] = Turns()
        """Whose turn it is among the namespaces."""
        self._rounds: dict[RoundId, Round] = {}
        self._deferred_effects: Effects = []
        """The last messages of rounds that ended in a method that returns no effects. The next tick sends them."""
        self._appends: dict[Shard, ShardAppends] = {}
        self._countersigner = countersigner
        self._signatures = Countersignatures(local, countersigner)
        self._unappended = UnappendedLeaves(local, leases, self.shards)
        self._switch_s = 0.0
        self._winners = Winners(local, leases)
        self._members = MemberOrder(local)
        self._conditions = Conditions(local, leases)
        self._sites = SiteRefusals(local)
        self._openings = RoundOpenings(local, self._sites)
        self._reaches = Reaches(local, self.backlog)
        host = SearchHost(
            backlog=self.backlog,
            leases=leases,
            shards=self.shards,
            conditions=self._conditions,
            circumstances=self._circumstances,
            withdraw=self._withdraw,
            appending=self._appending,
            append=self._append,
        )
        self.groups = GroupSearches(local, host, trials)
        self.handover = Handover(local, self.backlog, self._conditions, self._circumstances)
        self.takeovers = TakeoverOffers(local, self.shards, self._conditions, self._takeover_candidates)
        self._pools = WantedPools(local)
        self._wanted: list[WantedReplica] = []
        """The replicas that have an Instance object."""
        self._is_queue_stale = False
        """True if there may be workloads in the queue that are not shown so."""

    # input from this node

    def set_wanted(self, wanted: list[WantedReplica], ending: Collection[ReplicaKey] = ()) -> None:
        """Sets the replicas that have an Instance object here.

        In the shards that this node coordinates, it retires the replicas that have left the list. It also retires those that are
        ``ending``, whose objects stay until no node holds them.
        """
        pooled = self._pools.wanted_replicas()
        self._wanted = wanted
        wanted = [*wanted, *pooled]
        self._is_queue_stale = True
        for key in self.backlog.set_wanted(wanted):
            self._conditions.forget(key)
            self._forget(key)
            if self.shards.is_acting(shard_of(key.object_id)):
                self._retire(key)
        for replica in wanted:
            self.leases.want(replica.key)
        for key in ending:
            if self.shards.is_acting(shard_of(key.object_id)):
                self._forget(key)
                self._retire(key)

    def _retire(self, key: ReplicaKey) -> None:
        self.takeovers.places.note_retired(key, self.leases.get(key))
        self.leases.retire(key)

    def view_changed(self) -> Effects:
        """Follows the chain after it has moved."""
        for shard in self.shards.view_changed():
            log.info("another node appended in shard %d: waiting for renewals before placing anything again", shard)
            self._void_stale_rounds(shard)
        effects = self.handover.view_changed()
        for shard, appends in self._appends.items():
            effects += self._finish_append(shard, appends.settle())
        effects += self._switch_leaves()
        for entry in self.backlog.unheld():
            if entry.circumstances is not None:
                self.backlog.reconsider(entry, self._circumstances(entry.wanted.key))
        return effects + self.tick()

    def tick(self) -> Effects:
        """Lets time pass: ends leases, advances rounds and appends, and opens new rounds."""
        self.shards.tick()
        if self._pools.tick():
            self.set_wanted(self._wanted)
        effects = [*self._deferred_effects, *self.handover.tick(), *self._call_roll()]
        self._deferred_effects = []
        for key in self.leases.drop_expired():
            if self.shards.is_acting(shard_of(key.object_id)):  # a node that does not act may simply get no renewals
                effects += self._conditions.show(key, reasons.NODE_LOST, "the node that ran it has stopped reporting")
        for round in list(self._rounds.values()):
            effects += round.tick() + self._collect_results(round)
        effects += self.groups.tick()
        self._append(self._signatures.take_overdue())
        if self.local.now() >= self._switch_s and self.local.view.policy().has_channel:
            effects += self._switch_leaves()
        for shard, appends in self._appends.items():
            if (sequence := appends.give_up()) is not None:
                self.shards.own.pop((shard, sequence), None)
            if self.shards.is_acting(shard) and appends.wants_turn():
                log.info("other coordinators keep appending first in shard %d: asking for a turn", shard)
                effects.append(TakeTurn(shard))
            effects += self._append_next(shard)
        return effects + self._winners.notify_again(self.shards.is_acting) + self._report_gone() + self._open_rounds()

    def _call_roll(self) -> Effects:
        """Asks all nodes what they hold, in the shards where this node still listens and a replica is wanted, held or to end."""
        if not (listening := set(self.shards.listening)):
            return []
        keys = [*(entry.wanted.key for entry in self.backlog.entries()), *self.leases.all(), *self.leases.retiring_keys()]
        return self.shards.call_roll(sorted(listening.intersection(shard_of(key.object_id) for key in keys)))

    # messages from other nodes

    def on_commit(self, signer: PeerId, commit: Commit, signed: Signed) -> Effects:
        round = self._rounds.get(RoundId(commit.round))
        return round.on_commit(signer, commit, signed) + self._collect_results(round) if round else []

    def on_release(self, signer: PeerId, signed: Signed, partial: Partial, result: bytes) -> Effects:
        round = self._rounds.get(RoundId(partial.round))
        return (
            round.on_release(signer, signed, partial, result) + self._collect_results(round) + self._open_rounds()
            if round
            else []
        )

    def on_sealed_release(self, signer: PeerId, partial: Partial, release: SealedRelease) -> Effects:
        round = self._rounds.get(RoundId(partial.round))
        return (
            round.on_sealed_release(signer, partial, release) + self._collect_results(round) + self._open_rounds()
            if round
            else []
        )

    def on_mark(self, signer: PeerId, answer: MarkAnswer) -> Effects:
        round = self._rounds.get(RoundId(answer.round))
        return round.on_mark(signer, answer) + self._collect_results(round) if round else []

    def on_withheld(self, signer: PeerId, withheld: Withheld, signed: Signed) -> Effects:
        round = self._rounds.get(RoundId(withheld.round))
        return round.on_withheld(signer, withheld, signed) + self._collect_results(round) + self._open_rounds() if round else []

    def on_held_elsewhere(self, signer: PeerId, held: HeldElsewhere) -> None:
        if round := self._rounds.get(RoundId(held.round)):
            round.on_held_elsewhere(signer, held)

    def on_silent(self, signer: PeerId, statement: Silent, signed: Signed) -> Effects:
        round = self._rounds.get(RoundId(statement.round))
        return round.on_silent(signer, statement, signed) + self._collect_results(round) + self._open_rounds() if round else []

    def on_admission(self, signer: PeerId, answer: RoundAdmission) -> Effects:
        was_deferred = self.queue.is_deferred
        self.queue.on_admission(signer, answer)
        self._is_queue_stale |= self.queue.is_deferred and not was_deferred
        return self._open_rounds()

    def on_accept(self, signer: PeerId, accept: Accept, signed: Signed) -> Effects:
        round = self._rounds.get(RoundId(accept.round))
        if round:
            self._sites.note_answer(round.open, signer)
            return round.on_accept(signer, accept, signed) + self._collect_results(round)
        leaves, effects = self.takeovers.on_accept(signer, accept)
        return effects + self._bind_accepted(shard_of(leaves[0].key.object_id), leaves) if leaves else []

    def on_offered_places(self, signer: PeerId, offered: OfferedPlaces) -> Effects:
        if self.shards.is_acting(shard_of(ObjectId(offered.object_id))):
            self.takeovers.places.on_offered(signer, offered)
        return self.takeovers.tick()

    def on_pool_wanted(self, signer: PeerId, request: PoolWanted) -> Effects:
        if self.shards.is_acting(shard_of(ObjectId(request.object_id))) and self._pools.on_wanted(signer, request):
            self.set_wanted(self._wanted)
        return self._open_rounds()

    def on_places_held(self, signer: PeerId, answer: PlacesHeld) -> Effects:
        return self.groups.on_held(signer, answer) + self._append_next(shard_of(ObjectId(answer.places.object_id)))

    def on_countersignature(self, signer: PeerId, statement: Countersignature, signed: Signed) -> Effects:
        """Binds the leaves that another coordinator has signed, unless a third has appended since they were decided."""
        shard = Shard(statement.shard)
        leaves = self._signatures.on_countersignature(signer, statement, signed)
        fresh = [
            leaf for leaf in leaves if self.shards.is_acting(shard) and leaf.waiting.base == self.shards.foreign_appends(shard)
        ]
        return [
            effect for leaf in fresh for effect in (KeepLeaf(leaf.bound), *self._begin_lease(leaf.bound, leaf.waiting.accepted))
        ]

    def on_decline(self, signer: PeerId, decline: Decline, signed: Signed) -> Effects:
        """Handles a node's refusal of an offer or, later, of the binding itself."""
        round = self._rounds.get(RoundId(decline.round))
        if round:
            self._sites.note_answer(round.open, signer, decline.reason)
            return round.on_decline(signer, decline, signed) + self._collect_results(round)
        self.takeovers.on_decline(signer, decline)
        for key in self.leases.drop_declined(signer, decline) if decline.reason == reasons.RELEASED else ():
            log.info("a winner no longer holds its reservation: its replica is placed again")
            self._winners.forget(key)
        return []

    def on_renew(self, sender: PeerId, renew: Renew) -> RenewReply:
        """Answers a renewal: a round for that replica ends, and its leaf is taken back unless it is being appended.

        A replica whose holder wants to be replaced is placed as one that no node holds, and handed over
        (:mod:`veil.secrecy.placement.coordinator.leases`).
        """
        key = key_of(renew.bound.leaf)
        shard = shard_of(key.object_id)
        acting = self.shards.is_acting(shard)
        appends = self._appends.get(shard)
        if appends is not None and appends.supersedes(renew.bound):
            return RenewReply(keep=False, reason=reasons.SUPERSEDED)
        before = self.leases.get(key)
        is_news = before is not None and before.status != renew.status
        if is_accepted := self.leases.record_renewal(sender, renew):
            self._countersigner.note_renewal(renew.bound.leaf)
        if is_accepted and acting:
            self._forget(key, moving=renew.moving)
            self._conditions.note_status(key, renew.status)
            if renew.status.reason != reasons.WAITING_FOR_KEY:
                self._winners.forget(key)
            if not renew.moving:
                self.backlog.note_placed(key)
            if is_news:
                self.takeovers.places.note_status(renew)
            if renew.status.reason == reasons.STOPPED and self._pools.remove_place(key):
                self.set_wanted(self._wanted)
        return self.leases.reply(renew, acting=acting, informed=self.shards.may_place(shard, 0), heard=is_accepted)

    def on_append(self, shard: Shard, sequence: int, outcome: str) -> Effects:
        """Handles an append's outcome: ``appended``, ``conflict``, ``unknown``, or ``unwritten`` (this disk took no data)."""
        appends = self._appends.get(shard)
        if appends is None:
            return []
        blocked = [] if outcome != "unwritten" else appends.keys
        message = "the node that places it cannot write to its disk"
        effects = [effect for key in blocked for effect in self._conditions.show(key, reasons.STORAGE_UNAVAILABLE, message)]
        return effects + self._finish_append(shard, appends.on_answer(sequence, outcome))

    def on_turn(self, shard: Shard, at_s: int, refused: int) -> Effects:
        """Notes when this node's turn begins (Unix time), or when the turn ends that made the append ``refused`` fail."""
        self._appends_of(shard).on_turn(at_s, refused)
        return []

    # rounds

    def _open_rounds(self) -> Effects:
        """Opens as many rounds as the committee admits: namespaces in turn, and in each the workload that is due longest."""
        effects = self.takeovers.tick()
        if self.queue.is_waiting and not self._is_queue_stale:
            return effects + self.queue.report(self._undecided_rounds(), None)
        self._is_queue_stale = False
        due = self.backlog.due(self._is_unheld, self._under_way() | self.takeovers.awaiting)
        joining = [group for group in due if self._may_join_pool(group[0])]
        due = [group for group in due if not self._may_join_pool(group[0])]
        waiting: list[list[BacklogEntry]] = []
        due.sort(key=lambda group: group[0].wanted.object_id not in self._pools)  # others of its namespace wait for a pool
        for group in self._turns.order(due, lambda group: namespace_of(group[0].wanted.object_id)):
            opening = None if waiting or not self._has_room() else self._try_to_open(group)
            if opening is None:
                waiting.append(group)
            else:
                effects += opening
        effects += self.queue.report(self._undecided_rounds(), len(waiting) if self._has_room() else 0)
        queued = [[entry.wanted.key for entry in group] for group in (*waiting, *joining)]
        is_certain = self.queue.is_deferred or not self._has_room() or bool(joining)
        return effects + self._conditions.show_queue(queued, self.queue, at_once=is_certain)

    def _may_join_pool(self, entry: BacklogEntry) -> bool:
        """True for a moment, if the replica is new and its namespace gathers a pool: the home node has to hear of it first."""
        object_id = entry.wanted.object_id
        is_new = self.local.now() < entry.since_s + self.local.settings.offer_s / 2
        return is_new and namespace_of(object_id) in self.takeovers.pooling and object_id not in self._pools

    def _undecided_rounds(self) -> list[RoundId]:
        return [round.id for round in self._rounds.values() if round.undecided]

    def _has_room(self) -> bool:
        return self.pace.allows(len(self._undecided_rounds()))

    def _try_to_open(self, group: list[BacklogEntry]) -> Effects | None:
        """Tries to open one round for all of ``group``, which are replicas of one workload.

        Returns None if the round lacks only the committee's admission.
        """
        object_id, generation, _ = group[0].wanted.key
        shard = shard_of(object_id)
        workload = find_workload(self.local.view, object_id)
        if not self.shards.is_acting(shard) or workload is None or workload.generation != generation:
            return []
        if any(round.open.object_id == object_id for round in self._rounds.values()):
            return []
        if lost := self._show_scaled_down(group, workload):
            return lost
        if self._awaits_more_replicas(group, workload):
            return []
        under_way = self._under_way()
        group = [entry for entry in group if self._is_unheld(entry.wanted.key) and entry.wanted.key not in under_way]
        group = [entry for entry in group if entry.wanted.replica < workload.envelope.replicas]
        group = [entry for entry in group if not self._conditions.has_ended(entry.wanted.key)]
        group = sorted(group, key=lambda entry: (not has_data(workload, entry), entry.wanted.replica))
        group = [entry for entry in group if has_data(workload, entry) == has_data(workload, group[0])]
        group = [entry for entry in group if self._is_held(entry) == self._is_held(group[0])][:REPLICAS_PER_ROUND_MAX]
        if not group:
            return []
        if not self._is_held(group[0]) and (hindrance := self.groups.hindrance(workload)) is not None:
            return self._show_all(group, *hindrance) if hindrance[0] else []
        if obstacle := self._signatures.obstacle(workload, [entry.wanted.key for entry in group]):
            return self._show_all(group, reasons.CHAIN_STANDS, obstacle)
        if self._appends_of(shard).is_closed and not self.local.standby.stands:
            return self._show_all(
                group, reasons.APPENDING, "other coordinators keep appending first: waiting for a turn in the log"
            )
        if not self.shards.may_place(shard, workload.block):
            return self._show_all(group, reasons.LISTENING, "waiting for one lease, in case another node runs it")
        if may_stay_above(workload):
            if (room := workload.envelope.replicas - len(self.leases.staying_replicas(workload))) <= 0:
                return self._show_all(group, reasons.PLACING, "as many replicas as the workload asks for have a node")
            group = group[:room]
        parts = self.local.epoch
        if parts is None:
            return self._postpone(group, reasons.EPOCH_MISSING, "the cluster has no key epoch that this node can use")
        demand = find_demand(self.local.view, object_id, parts.key_epoch.epoch)
        if demand is None or demand.resources != workload.envelope.resources:
            return self._postpone(group, reasons.DEMAND_NOT_IN_EPOCH, "its demand is not encrypted for the current key epoch")
        return self._open(group, parts, workload, demand)

    def _takeover_candidates(self, workload: AnchoredWorkload) -> list[ReplicaKey]:
        """Returns the workload's replicas that may take over a place now, also those that pause."""
        shard = shard_of(workload.object_id)
        keys = [entry.wanted.key for entry in self.backlog.of_template(workload.object_id, workload.generation)]
        unheld = [key for key in keys if self.leases.get(key) is None and key.replica < workload.envelope.replicas]
        unheld = [key for key in unheld if not self._conditions.has_ended(key)]
        if not unheld or not self.shards.may_place(shard, workload.block) or self._appends_of(shard).is_closed:
            return []
        waiting = sorted(set(unheld) - self._under_way())
        room = workload.envelope.replicas - len(self.leases.staying_replicas(workload)) - (len(unheld) - len(waiting))
        return waiting[: max(0, room)] if may_stay_above(workload) else waiting

    def _show_scaled_down(self, group: list[BacklogEntry], workload: AnchoredWorkload) -> Effects:
        """Shows that no node holds replicas whose numbers cannot be placed. The controller then replaces them."""
        if not may_stay_above(workload) or not self.shards.may_place(shard_of(workload.object_id), workload.block):
            return []
        lost = [entry for entry in group if is_above(workload, entry.wanted.key) and not self._is_held(entry)]
        return self._show_all(lost, reasons.SCALED_DOWN, "the workload has fewer replicas now")

    def _awaits_more_replicas(self, group: list[BacklogEntry], workload: AnchoredWorkload) -> bool:
        """True if replicas of the workload may still be on their way here, so that one round can place them with these."""
        wanted_count = self.backlog.count(workload.object_id, workload.generation)
        newest_s = max(entry.since_s for entry in group)
        return wanted_count < workload.envelope.replicas and self.local.now() < newest_s + self.local.settings.gather_s

    def _open(
        self, group: list[BacklogEntry], parts: EpochParts, workload: AnchoredWorkload, demand: DemandEnvelope
    ) -> Effects | None:
        members = self._members.in_order(parts, workload.object_id)
        if not self.local.view.reads_policy():
            return self._postpone(group, reasons.POLICY_UNREADABLE, "this node cannot read the cluster's policy")
        if len(members) < parts.key_epoch.threshold:
            return self._postpone(group, reasons.QUORUM_MISSING, "too few key holders are alive")
        if begins := group[0].reach is None:
            self._reaches.begin(group, workload)
        plan = self._openings.plan(group, parts.key_epoch, workload, self._holders(workload))
        if plan is NO_NODE_LACKS and group[0].limit is None:  # looking costs no round, and a node may be back soon
            self.backlog.reset_backoff(workload.object_id, workload.generation)
        if isinstance(plan, RoundObstacle):
            return self._postpone(group, *plan)
        if self.queue.is_unanswered:
            return self._postpone(plan.group, reasons.QUORUM_MISSING, "committee members did not answer in time")
        if not self.queue.is_admitted:
            if begins:
                self._reaches.take_back(group)
            return None
        opened, search_slice = self._openings.make(plan, demand)
        if not self._openings.keeps_company(plan, opened):
            return self._postpone(plan.group, *TOO_FEW_TOGETHER)
        base = self.shards.foreign_appends(Shard(opened.shard))
        is_held = self._is_held(group[0])
        self._turns.take(namespace_of(workload.object_id))
        self.queue.use_admission()
        exclusions = plan.nodes.exclusions
        handout = plan.handout
        round = Round(self.local, parts, opened, base=base, members=members, handout=handout, exclusions=exclusions, held=is_held)
        self._rounds[round.id] = round
        round.slice = search_slice
        self.notes.keep(round.summary)
        if not is_held:
            self.groups.note_round(workload, opened, handout.marks)
        return [*self._show_all(plan.group, reasons.PLACING, "a round is open"), *round.start()]

    def _collect_results(self, round: Round) -> Effects:
        """Binds the leaves that nodes have accepted since the last call, and removes the round if it is over."""
        appends = self._appends_of(round.shard)
        effects = self._bind_accepted(
            round.shard, [WaitingLeaf(accepted, round.base, round.held) for accepted in round.take_accepted()]
        )
        if round.over and self._rounds.pop(round.id, None) is not None:
            self._members.note_end(round.open.epoch, silent=round.silent, liars=round.liars)
            self.pace.note_end(decided=round.decided, failed=round.failure)
            effects += self._handle_unplaced(round) + self.groups.tick()
            effects += self._append_next(round.shard) if appends.has_group else []
        return effects

    def _bind_accepted(self, shard: Shard, leaves: Sequence[WaitingLeaf]) -> Effects:
        """Begins to bind the leaves whose replicas still need a node."""
        effects: Effects = []
        appends = self._appends_of(shard)
        by_winner = dict[bytes, list[WaitingLeaf]]()
        for waiting in leaves:
            key = waiting.key
            lease = self.leases.get(waiting.key)
            is_free = (
                (lease is None or (waiting.held and lease.moving)) and key not in appends and key not in self._signatures.keys
            )
            if key in self.backlog and is_free and not self.groups.hold(waiting):
                by_winner.setdefault(waiting.accepted.leaf.peer, []).append(waiting)
                effects += self._conditions.show(key, reasons.APPENDING, "a node has accepted it")
        for group in by_winner.values():
            effects += self._bind(shard, group)
        return effects + self._append_next(shard)

    def _bind(self, shard: Shard, group: list[WaitingLeaf]) -> Effects:
        """Binds the leaves by a second coordinator's signature while a state channel is in use, and else by the log."""
        requests = self._signatures.ask(shard, self.shards.last_sequence(shard), group)
        if not requests:
            for waiting in group:
                self._appends_of(shard).add(waiting)
        return requests

    def _handle_unplaced(self, round: Round) -> Effects:
        """Decides what becomes of the replicas that a round which is over has not placed."""
        failure = round.failure
        group = [entry for key in round.keys if self._may_place(key) and (entry := self.backlog.get(key)) is not None]
        if failure is None or not group:
            return []
        log.info("round %s: %s", round.name, failure.reason)
        for entry in group:
            entry.decisions = entry.decisions + round.decided if len(group) == len(round.keys) else 0
        if advance_search(self.backlog, group, self._similar_entries(group[0]), round):
            return []
        held = [entry for entry in group if entry.wanted.replica in round.held_elsewhere]
        if held and failure.reason == reasons.HELD_ELSEWHERE:
            effects: Effects = []
            for key in round.keys:
                if key.replica in round.single_run_ends:
                    effects += self._conditions.show_end(key, has_succeeded=round.single_run_ends[key.replica])
            return effects + self._postpone(held, *condition_after(failure))  # the others stay due
        if failure.turned_away:
            return self._show_all(group, failure.reason, failure.message)
        if try_again(self.backlog, group, round.parts.key_epoch, round.open, failure):
            return []
        goes_on = round.handout.tally.rules or any(key in self.groups.holders for key in round.keys)
        if goes_on and failure.reason == reasons.CAPACITY_SHORT and len(group) < len(round.keys):
            return []  # its offers ran out before the room did, and an epoch with open marks has no follow-up decisions
        return self._postpone(group, *condition_after(failure), round.handout.tally)

    def _similar_entries(self, entry: BacklogEntry) -> list[BacklogEntry]:
        """Returns the template's replicas that are due and can go to the same nodes, which those with data cannot."""
        object_id, generation, _ = entry.wanted.key
        workload = find_workload(self.local.view, object_id)
        entries = (
            self.backlog.of_template(object_id, generation) if workload and not workload.envelope.steering.leaves_data else []
        )
        return [other for other in entries if other.due_s <= self.local.now() and self._is_unheld(other.wanted.key)]

    def _is_free(self, key: ReplicaKey) -> bool:
        """True if no node holds the replica, and nothing is under way for it."""
        return self.leases.get(key) is None and self._may_place(key)

    def _may_place(self, key: ReplicaKey) -> bool:
        """True if no node holds the replica and wants to keep it, and nothing is under way for it."""
        return self._is_unheld(key) and key not in self._under_way()

    def _is_unheld(self, key: ReplicaKey) -> bool:
        """True if no node holds the replica and wants to keep it."""
        lease = self.leases.get(key)
        return lease is None or lease.moving

    def _under_way(self) -> set[ReplicaKey]:
        """Returns the replicas that are in a round, a takeover, a group's search or an append."""
        return self._appending().union(self.groups.holders, self.takeovers.keys, *(round.keys for round in self._rounds.values()))

    def _appending(self) -> set[ReplicaKey]:
        """Returns the replicas whose leaves wait for a signature or an append."""
        return self._signatures.keys.union(*(appends.keys for appends in self._appends.values()))

    def _holders(self, workload: AnchoredWorkload) -> dict[int, PeerId]:
        """Returns the node of each replica that has one or is about to, for a workload that keeps its replicas apart."""
        if not workload.envelope.apart and not workload.envelope.steering.every_node:
            return {}
        ends = () if workload.envelope.steering.every_node else ("Succeeded", "Failed")  # there, a node has had its replica
        waiting = [*self._appends_of(shard_of(workload.object_id)).waiting, *self._signatures.waiting]
        running = (lease for lease in self.leases.all().values() if lease.status.phase not in ends)
        leaves = [*(lease.bound.leaf for lease in running), *(pending.accepted.leaf for pending in waiting)]
        own = (leaf for leaf in leaves if (leaf.object_id, leaf.generation) == (workload.object_id, workload.generation))
        held = {
            key.replica: peer for key, peer in self.groups.holders.items() if key[:2] == (workload.object_id, workload.generation)
        }
        holders = {leaf.replica: PeerId(leaf.peer) for leaf in own} | held
        above = self.leases.staying_replicas(workload) if may_stay_above(workload) else ()
        return {replica: peer for replica, peer in holders.items() if replica < workload.envelope.replicas or replica in above}

    def _is_held(self, entry: BacklogEntry) -> bool:
        return self.leases.get(entry.wanted.key) is not None

    def _forget(self, key: ReplicaKey, *, moving: bool = False) -> None:
        """Takes a replica out of rounds, and its leaf back if that is not under way.

        With ``moving``, the rounds and leaves that are to replace its holder stay.
        """
        self._withdraw(key, but_held=moving)
        self.groups.forget(key)
        self._signatures.take_back(key, but_held=moving)
        if appends := self._appends.get(shard_of(key.object_id)):
            appends.take_back(key, but_held=moving)

    def _withdraw(self, key: ReplicaKey, *, but_held: bool = False) -> None:
        for round in [round for round in self._rounds.values() if key in round.keys and not (but_held and round.held)]:
            self._deferred_effects += round.withdraw(key)
            if round.over:
                self._rounds.pop(round.id, None)

    def _void_stale_rounds(self, shard: Shard) -> None:
        """Voids the rounds that were opened before another node appended."""
        news = self.shards.foreign_appends(shard)
        appends = self._appends_of(shard)
        appends.foreign_appends = news
        void = [round for round in self._rounds.values() if round.shard == shard and round.base != news]
        hindered = self.shards.is_hindered(shard) and not appends.is_closed
        if void or (hindered and any(map(self._is_unheld, self.backlog.keys_in(shard)))):
            appends.losses += 1
        for round in void:
            self._deferred_effects += round.end()
            del self._rounds[round.id]

    # appends

    def _appends_of(self, shard: Shard) -> ShardAppends:
        if shard not in self._appends:
            self._appends[shard] = ShardAppends(self.local, shard, self.shards.foreign_appends(shard))
        return self._appends[shard]

    def _append(self, leaves: Sequence[WaitingLeaf]) -> None:
        for waiting in leaves:
            self._appends_of(shard_of(waiting.key.object_id)).add(waiting)

    def _append_next(self, shard: Shard) -> Effects:
        if not self.shards.is_acting(shard) or (self.local.standby.stands and self.local.standby.signs()):
            return []
        if self._appends_of(shard).is_about_to_append:
            self._add_signed(shard)
        effects = self._appends_of(shard).next(self.shards.last_sequence(shard))
        for effect in effects:
            if isinstance(effect, Append):
                self.shards.own[shard, effect.sequence] = effect.root
        return effects

    def _switch_leaves(self) -> Effects:
        """While the chain stands, has the waiting leaves countersigned. Otherwise queues overdue signed leaves for the log."""
        self._switch_s = self.local.now() + self.local.settings.bound_retry_s
        if self.local.standby.stands and self.local.standby.signs():
            return [effect for shard in self._appends for effect in self._sign_instead(shard)]
        for shard in self._unappended.overdue_shards():
            self._add_signed(shard)
        return []

    def _sign_instead(self, shard: Shard) -> Effects:
        """Has a shard's waiting leaves countersigned instead of appended.

        An append that was sent may land after the standstill, and then counts as another node's.
        """
        leaves, sequence = self._appends_of(shard).recall()
        if sequence is not None:
            self.shards.own.pop((shard, sequence), None)
        by_winner: dict[tuple[bytes, bytes], list[WaitingLeaf]] = {}
        for waiting in leaves:
            if not waiting.together and waiting.key in self.backlog and self._is_unheld(waiting.key):
                by_winner.setdefault((waiting.accepted.leaf.round, waiting.accepted.leaf.peer), []).append(waiting)
        return [effect for group in by_winner.values() for effect in self._bind(shard, group)]

    def _add_signed(self, shard: Shard) -> None:
        for waiting in self._unappended.leaves_of(shard, self._under_way()):
            self._appends_of(shard).add(waiting)

    def _finish_append(self, shard: Shard, appended: Appended | None) -> Effects:
        """Tells the winners, and begins the next append."""
        if appended is None:
            return []
        effects: Effects = []
        for bound, accepted in zip(appended.bounds, appended.accepted, strict=True):
            log.info("round %s appended", bound.leaf.round.hex()[:8])
            records = [KeepLeaf(proof) for proof in (accepted.signed, bound) if proof is not None]
            effects += [*records, *self._begin_lease(bound, accepted)]
        if self.local.standby.log_may_lack() and any(accepted.signed is None for accepted in appended.accepted):
            self.shards.listen(shard)  # two others may have signed for another node, which the log does not show
        return effects + self._append_next(shard)

    def _begin_lease(self, bound: AnyBound, accepted: Accepted) -> Effects:
        """Tells the winner that its leaf counts."""
        key = key_of(bound.leaf)
        self.leases.begin(bound)
        self.backlog.note_placed(key)
        return self._winners.notify(key, bound, accepted)

    # conditions

    def waiting_reason(self, key: ReplicaKey) -> str:
        """Returns the reason that is shown for a replica which this node is to place; empty if it has a node."""
        waits = key in self.backlog and self.leases.get(key) is None and self.shards.is_acting(shard_of(key.object_id))
        return self._conditions.last_shown(key)[0] if waits else ""

    def _report_gone(self) -> Effects:
        """Reports the retired replicas that no node holds, as far as one lease of listening can tell."""
        effects: Effects = []
        for key in self.leases.retiring_keys():
            if self._is_free(key) and self.shards.may_place(shard_of(key.object_id), 0):
                self.leases.note_gone(key)
                effects.append(ReplicaGone(key))
        return effects

    def _postpone(self, group: list[BacklogEntry], reason: str, message: str, tally: Tally = NO_RULES) -> Effects:
        """Backs off after an attempt that left ``group`` unplaced, unless other nodes can be asked at once.

        They can if a preferred rule of ``tally`` left them out, or with another reach
        (:mod:`veil.secrecy.placement.rules.reach`).
        """
        if reason == reasons.NO_NODE_FITS and tally.left_out != tally.strict.left_out:
            self.backlog.relax(group)
            return []
        workload = find_workload(self.local.view, group[0].wanted.object_id)
        if workload is not None and self._reaches.try_other_reach(group, workload, RoundFailure(reason, message)):
            return []
        if (limit := group[0].limit) is not None and reason not in SAME_FOR_ALL_NODES:
            reason = limit.reason
            message = limit.message
        no_room = reason in (reasons.NO_NODE_FITS, reasons.CAPACITY_SHORT) and group[0].decisions and not group[0].refusal
        if reason == reasons.NO_NODE_FITS:
            reason, message = explain_no_room(group[0], message)
        if reason == reasons.NO_NODE_FITS and tally.barred_nodes({}, {}):
            reason, message = NO_ROOM_APART
        if reason in NO_ROOM and workload is not None:
            reason, message = self._sites.explain(workload, group[0].wanted.replica) or (reason, message)
        key = group[0].wanted.key
        if (effects := self.groups.postpone(group, reason, message)) is None:
            (self.backlog.wait_for_room if no_room else self.backlog.back_off)(group, self._circumstances(key))
            effects = self._show_all(group, reason, message)
        self.backlog.hasten(key.object_id, key.generation, self._sites.next_check_s(key.object_id, key.generation))
        return effects

    def _circumstances(self, key: ReplicaKey) -> tuple[object, ...]:
        """Returns what the outcome of an attempt depends on, beside capacities: when it changes, trying again makes sense."""
        parts = self.local.epoch
        workload = find_workload(self.local.view, key.object_id)
        demand = find_demand(self.local.view, key.object_id, parts.key_epoch.epoch) if parts else None
        eligible_peers = frozenset(eligible_nodes(self.local.view, workload.envelope)) if workload else frozenset()
        watched = (
            permissions_of(self.local.view, workload, eligible_peers)
            if workload and len(eligible_peers) <= NODES_WATCHED_MAX
            else None
        )
        company = workload is not None and has_company(self.local.view, key.object_id, workload.envelope)
        strangers = strangers_of(self.local.view, key.object_id) if workload is not None and workload.envelope.apart else None
        limit = self.local.view.decision_limit(key.object_id)
        size = group_size(workload.envelope) if workload is not None and workload.envelope.together else 0
        sites = self._sites.rule_revisions(workload) if workload is not None else None
        place = places_with(workload, key.replica) if workload is not None else ()
        return parts.key_epoch.epoch if parts else 0, demand, watched, company, strangers, limit, size, sites, place

    def _show_all(self, group: list[BacklogEntry], reason: str, message: str) -> Effects:
        return [effect for entry in group for effect in self._conditions.show(entry.wanted.key, reason, message)]
