"""The coordinator looks after all replicas that this node is to place: their rounds, appends and leases.

Nothing here is durable. Whatever it knows it can learn again: from the log, from one lease of listening, from the Instance
objects. The log's sequence numbers keep two coordinators from placing one replica twice. The coordinator only makes sure that
each append was decided with knowledge of all appends before it.

This module composes the steps (:mod:`veil.secrecy.placement.coordinator.steps`), and hands each event to those that it concerns.
"""

import functools
import logging
from collections.abc import Collection

from veil.base.types import ObjectId, PeerId, ReplicaKey, Shard
from veil.model.wire.placement.admission import RoundAdmission
from veil.model.wire.placement.groups import PlacesHeld
from veil.model.wire.placement.holders import HeldElsewhere
from veil.model.wire.placement.marks import MarkAnswer, SealedRelease
from veil.model.wire.placement.rounds import (
    Accept,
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
from veil.secrecy.placement.coordinator.appends import WaitingLeaf
from veil.secrecy.placement.coordinator.backlog import Backlog
from veil.secrecy.placement.coordinator.conditions import Conditions
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches, SearchHost
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.round import Round
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.coordinator.steps.binding import Binder
from veil.secrecy.placement.coordinator.steps.home import HomePlacer
from veil.secrecy.placement.coordinator.steps.open_rounds import OpenRounds
from veil.secrecy.placement.coordinator.steps.opening import RoundOpener
from veil.secrecy.placement.coordinator.steps.pending_leaves import PendingLeaves
from veil.secrecy.placement.coordinator.steps.scheduling import RoundScheduler
from veil.secrecy.placement.coordinator.steps.selection import ReplicaSelection
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.coordinator.steps.unplaced import UnplacedReplicas
from veil.secrecy.placement.coordinator.takeovers.offers import TakeoverOffers
from veil.secrecy.placement.coordinator.takeovers.pools import WantedPools
from veil.secrecy.placement.coordinator.waiting.admission import CommitteeQueue
from veil.secrecy.placement.coordinator.waiting.circumstances import circumstances_of
from veil.secrecy.placement.coordinator.waiting.handover import Handover
from veil.secrecy.placement.coordinator.winners import Winners
from veil.secrecy.placement.effects import Effects, ReplicaGone
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.ports import WantedReplica
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, is_over, keeps_finished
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
        self.backlog = Backlog(local)
        leases.knows_for = self.shards.knows_for
        leases.on_unheld = self.backlog.lost_holder
        self._conditions = Conditions(local, leases)
        self._sites = SiteRefusals(local)
        self._circumstances = functools.partial(circumstances_of, local, self._sites)
        self._countersigner = countersigner
        self._forget_s = 0.0
        self._winners = Winners(local, leases)
        self._pools = WantedPools(local)
        self._wanted: dict[ObjectId, list[WantedReplica]] = {}
        """The replicas that have an Instance object."""
        self.queue = CommitteeQueue(local)
        self.handover = Handover(local, self.backlog, self._conditions, self._circumstances)

        # where a replica can be on its way to a node
        self.rounds = OpenRounds(local)
        self._pending = PendingLeaves(local, self.shards, countersigner)
        self.groups = GroupSearches(local, self._search_host(), trials)
        self.takeovers = TakeoverOffers(local, self.shards, self._conditions, self._takeover_candidates)
        self._under_way = ReplicasUnderWay(
            leases=leases, rounds=self.rounds, pending=self._pending, groups=self.groups, takeovers=self.takeovers
        )

        # the steps that move it
        state = CoordinatorState(
            local=local, shards=self.shards, leases=leases, backlog=self.backlog, conditions=self._conditions, sites=self._sites
        )
        self._selection = ReplicaSelection(state, under_way=self._under_way, pending=self._pending, groups=self.groups)
        self._unplaced = UnplacedReplicas(state, under_way=self._under_way, groups=self.groups)
        self._scheduler = self._make_scheduler(state)
        self._binder = Binder(state, pending=self._pending, under_way=self._under_way, groups=self.groups, winners=self._winners)

    def _search_host(self) -> SearchHost:
        return SearchHost(
            backlog=self.backlog,
            leases=self.leases,
            shards=self.shards,
            conditions=self._conditions,
            circumstances=self._circumstances,
            withdraw=self._withdraw,
            appending=self._pending.replicas,
            append=self._pending.queue_for_log,
        )

    def _withdraw(self, key: ReplicaKey) -> None:
        self.rounds.withdraw(key)
        self.takeovers.withdraw(key)

    def _takeover_candidates(self, workload: AnchoredWorkload) -> list[ReplicaKey]:
        return self._selection.for_takeover(workload)

    def _make_scheduler(self, state: CoordinatorState) -> RoundScheduler:
        turns = Turns[bytes]()
        opener = RoundOpener(
            state,
            selection=self._selection,
            unplaced=self._unplaced,
            rounds=self.rounds,
            under_way=self._under_way,
            groups=self.groups,
            queue=self.queue,
            turns=turns,
        )
        home = HomePlacer(
            state, selection=self._selection, unplaced=self._unplaced, under_way=self._under_way, groups=self.groups
        )
        return RoundScheduler(
            state,
            home=home,
            opener=opener,
            rounds=self.rounds,
            under_way=self._under_way,
            queue=self.queue,
            turns=turns,
            pools=self._pools,
        )

    # the replicas that are wanted

    def set_wanted(
        self, wanted: list[WantedReplica], ending: Collection[ReplicaKey] = (), among: Collection[ObjectId] | None = None
    ) -> bool:
        """Sets the replicas that have an Instance object here, of the workloads ``among`` or of all. True if they have changed.

        In the shards that this node coordinates, it retires the replicas that have left the list. It also retires those that are
        ``ending``, whose objects stay until no node holds them.
        """
        workloads = list(self._wanted) if among is None else among
        before = {workload: self._wanted.pop(workload) for workload in workloads if workload in self._wanted}
        after: dict[ObjectId, list[WantedReplica]] = {}
        for replica in wanted:
            after.setdefault(replica.object_id, []).append(replica)
        self._wanted |= after
        places = (place for place in self._pools.wanted_replicas() if among is None or place.object_id in among)
        with_pools = [*wanted, *places]
        self._scheduler.note_wanted_changed()
        for key in self.backlog.set_wanted(with_pools, among):
            self._conditions.forget(key)
            self._stop_placing(key)
            if self.shards.is_acting(shard_of(key.object_id)):
                self._retire(key)
        for replica in with_pools:
            self.leases.want(replica.key)
        for key in ending:
            if self.shards.is_acting(shard_of(key.object_id)):
                self._stop_placing(key)
                self._retire(key)
        return after != before

    def _follow_pools(self) -> None:
        self.set_wanted([replica for replicas in self._wanted.values() for replica in replicas])

    def _retire(self, key: ReplicaKey) -> None:
        self.takeovers.places.note_retired(key, self.leases.get(key))
        if not self.leases.is_retired(key):
            self._winners.note_retired(key)
        self.leases.retire(key)

    def _stop_placing(self, key: ReplicaKey, *, moving: bool = False) -> None:
        """Takes a replica out of rounds and searches, and its leaf back unless its append was sent.

        With ``moving``, the rounds and leaves that are to replace its holder stay.
        """
        self.rounds.withdraw(key, but_held=moving)
        self.groups.forget(key)
        self._pending.take_back(key, but_held=moving)

    def waiting_reason(self, key: ReplicaKey) -> str:
        """Returns the reason that is shown for a replica which this node is to place; empty if it has a node."""
        waits = key in self.backlog and not self.leases.has_holder(key) and self.shards.is_acting(shard_of(key.object_id))
        return self._conditions.last_shown(key)[0] if waits else ""

    # the chain and the clock

    def view_changed(self) -> Effects:
        """Follows the chain after it has moved."""
        for shard in self.shards.view_changed():
            log.info("another node appended in shard %d: waiting for renewals before placing anything again", shard)
            self._void_stale_rounds(shard)
        effects = self.handover.view_changed()
        effects += self._binder.view_changed()
        for entry in self.backlog.unheld():
            if entry.circumstances is not None:
                self.backlog.reconsider(entry, self._circumstances(entry.wanted.key))
        return effects + self.tick()

    def _void_stale_rounds(self, shard: Shard) -> None:
        """Voids what was decided before another node appended. If that delays a replica, it counts towards asking for a turn."""
        appends = self._pending.appends_of(shard)
        appends.foreign_appends = self.shards.foreign_appends(shard)
        has_lost_rounds = self.rounds.end_stale(shard, appends.foreign_appends)
        is_hindered = self.shards.is_hindered(shard) and not appends.is_closed
        if has_lost_rounds or (is_hindered and any(map(self.leases.needs_node, self.backlog.keys_in(shard)))):
            appends.losses += 1

    def tick(self) -> Effects:
        """Lets time pass: ends leases, advances rounds and appends, and opens new rounds."""
        self.shards.tick()
        if self._pools.tick():
            self._follow_pools()
        effects = self.rounds.take_last_messages()
        effects += self.handover.tick()
        effects += self._call_roll()
        effects += self._end_expired_leases()
        for round in self.rounds:
            effects += round.tick() + self._collect_results(round)
        effects += self.groups.tick()
        effects += self._binder.tick()
        effects += self._winners.prompt_retired()
        effects += self._report_gone()
        self._forget_outdated()
        return effects + self._scheduler.open_rounds()

    def _call_roll(self) -> Effects:
        """Asks all nodes what they hold, in the shards where this node still listens and a replica is wanted, held or to end."""
        if not (listening := set(self.shards.listening)):
            return []
        keys = [*(entry.wanted.key for entry in self.backlog.entries()), *self.leases.all(), *self.leases.retiring_keys()]
        return self.shards.call_roll(sorted(listening.intersection(shard_of(key.object_id) for key in keys)))

    def _end_expired_leases(self) -> Effects:
        effects: Effects = []
        for key in self.leases.drop_expired():
            is_acting = self.shards.is_acting(shard_of(key.object_id))  # a node that does not act may simply get no renewals
            if is_acting and not is_over(self.local.view, key.object_id):
                effects += self._conditions.show(key, reasons.NODE_LOST, "the node that ran it has stopped reporting")
        return effects

    def _forget_outdated(self) -> None:
        if self.local.now() >= self._forget_s:
            self._forget_s = self.local.now() + self.local.settings.lease_s
            self.leases.forget_deleted()
            self.leases.forget_retired(self.shards.is_acting)
            self._conditions.forget_deleted(self.backlog)
            self._winners.forget_unheld()

    def _report_gone(self) -> Effects:
        """Reports the retired replicas that no node holds, as far as one lease of listening can tell."""
        effects: Effects = []
        for key in self.leases.retiring_keys():
            has_no_node = not self.leases.has_holder(key) and key not in self._under_way
            if has_no_node and self.shards.may_place(shard_of(key.object_id), 0):
                self.leases.note_gone(key)
                effects.append(ReplicaGone(key))
        return effects

    # messages about a round

    def on_commit(self, signer: PeerId, commit: Commit, signed: Signed) -> Effects:
        round = self.rounds.get(commit.round)
        return round.on_commit(signer, commit, signed) + self._collect_results(round) if round else []

    def on_release(self, signer: PeerId, signed: Signed, partial: Partial, result: bytes) -> Effects:
        round = self.rounds.get(partial.round)
        return round.on_release(signer, signed, partial, result) + self._after_member_answer(round) if round else []

    def on_sealed_release(self, signer: PeerId, partial: Partial, release: SealedRelease) -> Effects:
        round = self.rounds.get(partial.round)
        return round.on_sealed_release(signer, partial, release) + self._after_member_answer(round) if round else []

    def on_withheld(self, signer: PeerId, withheld: Withheld, signed: Signed) -> Effects:
        round = self.rounds.get(withheld.round)
        return round.on_withheld(signer, withheld, signed) + self._after_member_answer(round) if round else []

    def on_silent(self, signer: PeerId, statement: Silent, signed: Signed) -> Effects:
        round = self.rounds.get(statement.round)
        return round.on_silent(signer, statement, signed) + self._after_member_answer(round) if round else []

    def on_held_elsewhere(self, signer: PeerId, held: HeldElsewhere) -> Effects:
        if round := self.rounds.get(held.round):
            round.on_held_elsewhere(signer, held)
        return self.takeovers.on_held_elsewhere(signer, held)

    def on_mark(self, signer: PeerId, answer: MarkAnswer) -> Effects:
        round = self.rounds.get(answer.round)
        return round.on_mark(signer, answer) + self._collect_results(round) if round else []

    def on_accept(self, signer: PeerId, accept: Accept, signed: Signed) -> Effects:
        """Handles a node's acceptance of a round's offer, or of a takeover."""
        if round := self.rounds.get(accept.round):
            self._sites.note_answer(round.open, signer)
            return round.on_accept(signer, accept, signed) + self._collect_results(round)
        if opened := self.takeovers.opening_of(signer, accept.round):
            self._sites.note_answer(opened, signer)
        leaves, effects = self.takeovers.on_accept(signer, accept)
        if not leaves:
            return []
        return effects + self._binder.bind_accepted(shard_of(leaves[0].key.object_id), leaves)

    def on_decline(self, signer: PeerId, decline: Decline, signed: Signed) -> Effects:
        """Handles a node's refusal of an offer or, later, of the binding itself."""
        if round := self.rounds.get(decline.round):
            self._sites.note_answer(round.open, signer, decline.reason)
            return round.on_decline(signer, decline, signed) + self._collect_results(round)
        if opened := self.takeovers.opening_of(signer, decline.round):
            self._sites.note_answer(opened, signer, decline.reason)
        self.takeovers.on_decline(signer, decline)
        if decline.reason == reasons.RELEASED:
            for key in self.leases.drop_declined(signer, decline):
                log.info("a winner no longer holds its reservation: its replica is placed again")
                self._winners.forget(key)
        return []

    def _after_member_answer(self, round: Round) -> Effects:
        """Collects the results, and opens further rounds: the answer may have ended the committee's work on this one."""
        return self._collect_results(round) + self._scheduler.open_rounds()

    def _collect_results(self, round: Round) -> Effects:
        """Binds the leaves that nodes have accepted since the last call. If the round is over, it handles the other replicas."""
        leaves = [WaitingLeaf(accepted, round.base, round.held) for accepted in round.take_accepted()]
        effects = self._binder.bind_accepted(round.shard, leaves)
        if self.rounds.remove_if_over(round):
            effects += self._unplaced.after_round(round)
            effects += self.groups.tick()
            if self._pending.appends_of(round.shard).has_group:
                effects += self._binder.append_next(round.shard)
        return effects

    # other messages, and the registry's answers

    def on_admission(self, signer: PeerId, answer: RoundAdmission) -> Effects:
        return self._scheduler.on_admission(signer, answer)

    def on_offered_places(self, signer: PeerId, offered: OfferedPlaces) -> Effects:
        if self.shards.is_acting(shard_of(ObjectId(offered.object_id))):
            self.takeovers.places.on_offered(signer, offered)
        return self.takeovers.tick()

    def on_pool_wanted(self, signer: PeerId, request: PoolWanted) -> Effects:
        if self.shards.is_acting(shard_of(ObjectId(request.object_id))) and self._pools.on_wanted(signer, request):
            self._follow_pools()
        return self._scheduler.open_rounds()

    def on_places_held(self, signer: PeerId, answer: PlacesHeld) -> Effects:
        return self.groups.on_held(signer, answer) + self._binder.append_next(shard_of(ObjectId(answer.places.object_id)))

    def on_countersignature(self, signer: PeerId, statement: Countersignature, signed: Signed) -> Effects:
        return self._binder.on_countersignature(signer, statement, signed)

    def on_renew(self, sender: PeerId, renew: Renew, *, is_proven: bool = False) -> RenewReply:
        """Answers a renewal: a round for that replica ends, and its leaf is taken back unless it is being appended.

        A replica whose holder wants to be replaced is placed as one that no node holds, and handed over
        (:mod:`veil.secrecy.placement.coordinator.leases`).
        """
        key = key_of(renew.bound.leaf)
        shard = shard_of(key.object_id)
        acting = self.shards.is_acting(shard)
        appends = self._pending.appends.get(shard)
        if appends is not None and appends.supersedes(renew.bound):
            return RenewReply(keep=False, reason=reasons.SUPERSEDED)
        before = self.leases.get(key)
        has_new_status = before is not None and before.status != renew.status
        if is_accepted := self.leases.record_renewal(sender, renew, is_proven=is_proven):
            self._countersigner.note_renewal(renew.bound.leaf)
        if is_accepted and acting:
            self._follow_renewal(key, renew, has_new_status=has_new_status)
        return self.leases.reply(renew, acting=acting, informed=self.shards.may_place(shard, 0), heard=is_accepted)

    def _follow_renewal(self, key: ReplicaKey, renew: Renew, *, has_new_status: bool) -> None:
        """Ends what this node still does to give the replica to a node, now that its holder is heard."""
        self._stop_placing(key, moving=renew.moving)
        if renew.status.has_ended and self.leases.is_retired(key) and keeps_finished(self.local.view, key):
            self.leases.want(key)  # the end of the work was on the chain before this report came
        self._conditions.note_status(key, renew.status)
        if renew.status.reason != reasons.WAITING_FOR_KEY:
            self._winners.forget(key)
        if not renew.moving:
            self.backlog.note_placed(key)
        if has_new_status:
            self.takeovers.places.note_status(renew)
        if renew.status.reason == reasons.STOPPED and self._pools.remove_place(key):
            self._follow_pools()

    def on_append(self, shard: Shard, sequence: int, outcome: str) -> Effects:
        """Handles an append's outcome: ``appended``, ``conflict``, ``unknown``, or ``unwritten`` (this disk took no data)."""
        return self._binder.on_append(shard, sequence, outcome)

    def on_turn(self, shard: Shard, at_s: int, refused: int) -> Effects:
        """Notes when this node's turn begins (Unix time), or when the turn ends that made the append ``refused`` fail."""
        self._pending.appends_of(shard).on_turn(at_s, refused)
        return []
