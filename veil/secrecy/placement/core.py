"""Puts all roles of one node in one place: coordinator, committee member, key holder, candidate, winner.

A node that is several of them at once talks to itself through the same messages. Everything here is synchronous and takes
its time from the clock it is given; what it wants done comes back as effects. So a whole cluster of these runs in a test
in virtual time, with every message lost, repeated or reordered at will.
"""

import logging
from collections.abc import Callable, Iterable

from veil.base.types import Digest, PeerId, ReplicaKey, RoundId, Shard
from veil.errors import SignatureInvalid, StorageUnavailable, WireInvalid
from veil.model.released import sentences
from veil.model.wire.codec import Message, decode
from veil.model.wire.peers.status import HeldRecords, StatusAck, StatusEntry, StatusRecord
from veil.model.wire.placement import admission, endorsements, groups, holders, home, marks, rounds, silence, takeovers, waiting
from veil.model.wire.placement.holdings import HoldingsAnswer
from veil.model.wire.placement.rounds import InstanceStatus, PendingReason, Renew, RenewReply
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.fhe.pads.batch import OwnBatch
from veil.secrecy.placement.committee.admissions import Admissions
from veil.secrecy.placement.committee.content_keys import KeyKeeper
from veil.secrecy.placement.committee.holders import KnownHolders
from veil.secrecy.placement.committee.member import CommitteeMember
from veil.secrecy.placement.committee.pads import HeldPads, PadStore
from veil.secrecy.placement.committee.relays import Relays
from veil.secrecy.placement.coordinator.coordinator import Coordinator
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.waiting.room import RoomNews
from veil.secrecy.placement.effects import Effects, ReplicaGone, SendStatus, Show
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import leaf_of
from veil.secrecy.placement.messages import COVER_ROUND, open_any, open_passed
from veil.secrecy.placement.ports import CapacityPort, PlacementJournal, ReportPort
from veil.secrecy.placement.probes import PeerProbes
from veil.secrecy.placement.status.acknowledged import AcknowledgedRecords
from veil.secrecy.placement.status.waiting import WaitingRecords
from veil.secrecy.placement.status_reader import StatusReader
from veil.secrecy.placement.trials import TrialAnswers
from veil.secrecy.placement.winner.candidate import Candidate
from veil.secrecy.placement.winner.holdings import Holdings
from veil.secrecy.placement.winner.offered import WaitingOffers
from veil.secrecy.placement.winner.pads import OwnPads
from veil.secrecy.placement.winner.renewals import RenewalSchedule

log = logging.getLogger(__name__)


class Core:
    """Drives all roles of one node.

    Call ``receive`` with a message, ``look_again`` when time or the view has moved, and the matching ``on_…`` method when an
    effect has finished.
    """

    def __init__(
        self,
        local: Local,
        journal: PlacementJournal,
        capacity: CapacityPort,
        reports: ReportPort,
        pads: PadStore,
        changed: Callable[[], None] = lambda: None,
    ) -> None:
        self.local = local
        self._reports = reports
        self._capacity = capacity
        self.probes = PeerProbes(local)
        local.probes_confirm = self.probes.confirm
        self.renewals = RenewalSchedule(local)
        self.holdings = Holdings(local, journal.bindings, capacity, self.renewals, changed)
        self.own_pads = OwnPads(local)
        self.room: RoomNews = RoomNews(local, lambda: self.candidate.rooms.of_guests(), lambda: not self.own_pads.problem)
        self.candidate: Candidate = Candidate(
            local, capacity, self.holdings, journal.counters, self.own_pads, self.room.replica_ended
        )
        self.offers = WaitingOffers(local, self.candidate.on_offer)
        self.holders = KnownHolders(local, journal.single_runs)
        self.keys = KeyKeeper(local, self.holders)
        self.held_pads = HeldPads(local, pads)
        self.member = CommitteeMember(
            local,
            journal.rounds,
            journal.question_counts,
            self.held_pads,
            chosen=self.keys.winners_of,
            held_before=self.holders.held_before,
        )
        self.member.ended_before = self.holders.ended_before
        self.relays = Relays(local, self.member)
        self.admissions = Admissions(local, self.member.evaluation_s)
        self.trials = TrialAnswers(local, reports)
        self.leases = LeaseTable(local)
        self.countersigner = Countersigner(local, journal.signed, self.leases)
        self.coordinator = Coordinator(local, self.leases, self.countersigner, self.trials)
        self.statuses = StatusReader(self.coordinator, self.room, self.trials, reports)
        self.acknowledged = AcknowledgedRecords(local)
        self._waiting = WaitingRecords(local, self._waiting_reason)
        self._disk_full = ""
        """The error of the last failed write to the journal; empty while writes succeed."""

    # messages

    def receive(self, sender: PeerId, payload: bytes) -> Effects:
        """Handles one message of a round. What is forged or malformed is dropped and logged."""
        try:
            message, signed = open_any(sender, payload, self.local.cluster)
            return self._report_locally(self._dispatch(sender, message, signed))
        except (SignatureInvalid, WireInvalid) as error:
            log.warning("a message of %s is dropped: %s", sender.hex()[:16], error)
            return []

    def receive_all(self, sender: PeerId, payloads: Iterable[bytes]) -> Effects:
        """Handles messages that came together, with one sync of the disk for all bindings that they change.

        A message that the disk has no room for is dropped, and holds up no other.
        """
        effects: Effects = []
        with self.holdings.together():
            for payload in payloads:
                try:
                    effects += self.receive(sender, payload)
                except StorageUnavailable as error:
                    log.warning("a message of %s is dropped: %s", sender.hex()[:16], error.message)
        return effects

    def _dispatch(self, sender: PeerId, message: Message, signed: Signed) -> Effects:
        match message:
            case rounds.Open():
                self._wake_evaluator(message.epoch)
                return self.candidate.on_open(sender, message, signed)
            case rounds.Commit():
                return self.coordinator.on_commit(sender, message, signed) + self.member.on_commit(sender, message, signed)
            case rounds.MissingContents():
                return self.member.on_missing(sender, message)
            case rounds.Passed():
                return self._on_passed(sender, message)
            case rounds.Inputs():
                return self.candidate.on_inputs(sender, message)
            case rounds.Telemetry():
                if message.round != COVER_ROUND:
                    self._wake_evaluator(message.epoch)
                return self.member.on_telemetry(sender, message, signed)
            case rounds.ReleaseRequest():
                return self.member.on_release_request(sender, message)
            case rounds.Over():
                return self.member.on_over(sender, message)
            case rounds.Release():
                partial = open_signed(message.partial, self.local.cluster, rounds.Partial, by=sender)
                return self.coordinator.on_release(sender, message.partial, partial, message.result)
            case marks.SealedRelease():
                partial = open_signed(message.partial, self.local.cluster, rounds.Partial, by=sender)
                return self.coordinator.on_sealed_release(sender, partial, message)
            case marks.MarkBoxes():
                return self.candidate.on_boxes(sender, message)
            case marks.MarkAnswer():
                return self.coordinator.on_mark(sender, message)
            case rounds.Withheld():
                return self.coordinator.on_withheld(sender, message, signed)
            case rounds.Offer():
                return self.offers.on_offer(sender, message)
            case rounds.KeyRequest() | marks.MarkKeyRequest() | takeovers.TakeoverKeyRequest() | home.HomeKeyRequest():
                return self.keys.on_key_request(sender, message)
            case rounds.ContentKeyShare():
                return self.candidate.on_key_share(sender, message) + self.holdings.on_key_share(sender, message)
            case rounds.Accept():
                return self.coordinator.on_accept(sender, message, signed)
            case rounds.Decline():
                return self.coordinator.on_decline(sender, message, signed)
            case rounds.Countersign() | marks.MarkCountersign() | home.HomeCountersign():
                return self.countersigner.on_countersign(sender, message)
            case rounds.Countersignature():
                return self.coordinator.on_countersignature(sender, message, signed)
            case rounds.Bound() | rounds.Countersigned():
                return self.holdings.on_bound(sender, message)
        return self._dispatch_places(sender, message, signed)

    def _dispatch_places(self, sender: PeerId, message: Message, signed: Signed) -> Effects:
        """Handles the messages about places that are endorsed, held for a group, or kept for a successor."""
        match message:
            case endorsements.EndorsedLeaves():
                return self.holdings.on_endorsed(sender, message)
            case holders.HolderQuestion():
                return self.holders.on_question(sender, message)
            case holders.HolderConfirmed():
                self.statuses.gate.contests.on_confirmed(sender, message)
                return []
            case takeovers.Takeover() | home.HomeOffer():
                return self.candidate.on_takeover(sender, signed)
            case takeovers.OfferedPlaces():
                return self.coordinator.on_offered_places(sender, message)
            case takeovers.PoolWanted():
                return self.coordinator.on_pool_wanted(sender, message)
            case groups.KeepPlaces():
                return self.candidate.holds.on_keep(sender, message)
            case groups.GiveBack():
                return self.candidate.holds.on_give_back(sender, message)
            case groups.PlacesHeld():
                return self.coordinator.on_places_held(sender, message)
            case groups.TrialAnswer():
                return self.trials.on_answer(sender, message)
        return self._dispatch_delays(sender, message, signed)

    def _dispatch_delays(self, sender: PeerId, message: Message, signed: Signed) -> Effects:
        """Handles the messages about silent members and waiting replicas."""
        match message:
            case admission.RoundQueue():
                return self.admissions.on_queue(sender, message)
            case admission.RoundAdmission():
                return self.coordinator.on_admission(sender, message)
            case silence.UnansweredRequest():
                return self.relays.on_unanswered(sender, message)
            case silence.Answered():
                return self.relays.on_answered(sender, message)
            case silence.Silent():
                return self.coordinator.on_silent(sender, message, signed)
            case silence.Silences():
                statement = open_signed(message.statements[0], self.local.cluster, silence.Silent)
                if (parts := self.local.parts_of(statement.epoch)) is not None:
                    self.local.silent.record(self.local.cluster, parts.key_epoch, statement, message.statements)
            case holders.HeldElsewhere():
                return self.coordinator.on_held_elsewhere(sender, message)
            case waiting.TryAgain():
                self.coordinator.backlog.room_appeared()
            case waiting.RoomFor():
                self.coordinator.backlog.room_appeared(message.object_id)
            case waiting.StillWaiting():
                self.coordinator.handover.on_still_waiting(sender, message)
            case _:
                raise WireInvalid(f"a {type(message).__name__} is not expected here")
        return []

    def _wake_evaluator(self, epoch: int) -> None:
        """Lets a resting evaluator get ready while the round collects its inputs."""
        if (parts := self.local.parts_of(epoch)) is not None and parts.evaluator is not None:
            parts.evaluator.wake()

    def _on_passed(self, forwarder: PeerId, passed: rounds.Passed) -> Effects:
        message = open_passed(passed, self.local.cluster)
        signed = passed.message
        signer = PeerId(signed.signer)
        match message:
            case rounds.Open():
                return self.candidate.on_passed_open(forwarder, message, signed)
            case rounds.Commit():
                return self.coordinator.on_commit(signer, message, signed)
            case rounds.Inputs():
                return self.candidate.on_inputs(signer, message)
            case rounds.Telemetry():
                return self.member.on_telemetry(signer, message, signed)
            case rounds.ReleaseRequest():
                return self.relays.on_passed(forwarder, message, signed)
            case rounds.Release() | marks.SealedRelease() | rounds.Withheld():
                return self._dispatch(signer, message, signed)

    # statuses and holdings

    def receive_status(self, sender: PeerId, entries: Iterable[StatusEntry]) -> tuple[list[StatusAck], Effects]:
        """Acknowledges a batch of status records, and advances the coordinator once if any of them was new."""
        changes_before = self.statuses.renewals_heard - self.leases.repeats
        acks = self.statuses.read_batch(sender, entries)
        has_news = self.statuses.renewals_heard - self.leases.repeats > changes_before
        return acks, self._report_locally(self.coordinator.tick()) if has_news else []

    def receive_renewals(self, sender: PeerId, renewals: Iterable[Signed]) -> tuple[list[RenewReply], Effects]:
        """Answers the signed renewals of a node of 0.9.0. Raises SignatureInvalid, WireInvalid."""
        acks, effects = self.receive_status(sender, self._as_records(sender, renewals))
        return [ack.reply for ack in acks if ack.reply is not None], effects

    def _as_records(self, sender: PeerId, renewals: Iterable[Signed]) -> list[StatusRecord]:
        return [StatusRecord(number=0, report=self.leases.open_renewal(sender, signed)) for signed in renewals]

    def on_ack(self, sent: SendStatus, ack: StatusAck) -> Effects:
        """Handles the acknowledgement of a status record. A receiver that has lost the record gets it again at once."""
        if ack.is_kept:
            self.acknowledged.add(sent)
        elif self.acknowledged.remove(sent) and ack.reply is None:
            return [sent]
        binding = self.holdings.get(sent.key)
        report = sent.record.report
        if ack.reply is None or not isinstance(report, Renew):
            return []
        self.renewals.note_answer(sent.key, sent.peer, sent.record.number)
        is_current = binding is not None and leaf_of(binding.leaf) == report.bound.leaf
        return self._report_locally(self.holdings.on_renew_reply(sent.key, sent.peer, ack.reply)) if is_current else []

    def on_holding(self, sender: PeerId, holding: holders.Holding) -> tuple[holders.HoldingHeard, Effects]:
        """Answers a holder's announcement to the committee."""
        return self.holders.on_holding(sender, holding), self.holders.endorse()

    def on_holdings(self, sender: PeerId, answer: HoldingsAnswer | HeldRecords) -> Effects:
        """Handles a node's list of its replicas in some shards. Raises SignatureInvalid or WireInvalid."""
        for record in answer.records if isinstance(answer, HeldRecords) else self._as_records(sender, answer.renewals):
            self.statuses.read(sender, record)
        shards = self.coordinator.shards
        listening = self.coordinator.shards.listening
        shards.note_roll_answer(sender, answer.shards)
        has_ended = shards.listening != listening  # a tick looks at every replica, so not each node's answer gets one
        return self._report_locally(self.coordinator.tick()) if has_ended else []

    def receive_pending(self, sender: PeerId, payload: bytes) -> None:
        """Handles a report on a waiting replica from a coordinator of 0.9.0. Raises SignatureInvalid or WireInvalid."""
        pending = open_signed(decode(payload, Signed), self.local.cluster, PendingReason, by=sender)
        self.statuses.read(sender, StatusRecord(number=0, report=pending, is_queued=sentences.is_queued(pending.status.message)))

    # time, the chain, and finished effects

    @property
    def waits_for_chain(self) -> bool:
        """True if a message was ahead of this node's view: an opening, a request for a key, or the proof of a binding."""
        return any(role.waits_for_chain for role in (self.candidate, self.keys, self.holdings, self.holders))

    def look_again(self, *, view_changed: bool = False, faults: list[Exception] | None = None) -> Effects:
        """Advances all roles after time has passed, or the view has moved.

        With ``faults``, what a role raises is added there and the others go on: one bad round must not cost a node its leases.
        """
        view_changed |= self.local.standby.refresh()
        self.local.term_age_s()
        self.local.recent_committees()
        steps: list[Callable[[], Effects]] = [
            *(role.tick for role in (self.probes, self.holders, self.room, self.own_pads, self.held_pads, self.trials)),
            self.holders.endorse,
            lambda: self.statuses.review(view_changed=view_changed),
            self.member.look_again,
            *(role.tick for role in (self.admissions, self.relays, self.keys, self.offers, self.candidate)),
            lambda: self._advance_holdings(view_changed),
            self.coordinator.view_changed if view_changed else self.coordinator.tick,
            self._waiting.tick,
        ]
        effects: Effects = []
        for step in steps:
            try:
                effects += step()
            except Exception as fault:
                if faults is None:
                    raise
                faults.append(fault)
        return self._report_locally(effects)

    def _advance_holdings(self, view_changed: bool) -> Effects:
        """Advances this node's own replicas. A full disk delays only these, and not the node's other roles."""
        try:
            with self.holdings.together():
                effects = self.holdings.look_again(view_changed=view_changed or bool(self._disk_full))
                disk_error = ""
        except StorageUnavailable as error:
            effects = []
            disk_error = error.message
        if disk_error and disk_error != self._disk_full:
            log.error("this node's replicas have to wait: %s", disk_error)
        self._disk_full = disk_error
        return effects

    def on_content(self, digest: Digest, content: bytes | None, *, is_new: bool = False) -> Effects:
        """Hands the result of a FetchContent to the roles. ``is_new``: this node did not have the content before."""
        roles = (self.member, self.keys, self.offers, self.candidate, self.holdings)
        with self.holdings.together():
            effects = [effect for role in roles for effect in role.on_content(digest, content)]
            return self._report_locally(effects + self.held_pads.on_content(digest, content, is_new=is_new))

    def on_pads_made(self, epoch: int, batch: Digest, made: OwnBatch | None) -> Effects:
        """Handles the result of a MakePads; ``made`` is None if it failed."""
        return self.own_pads.on_made(epoch, batch, made)

    def on_pads_held(self, peer: PeerId, batch: Digest, voucher: bytes = b"") -> Effects:
        """Notes that a committee member holds a batch of this node's; openings may have waited for that."""
        self.own_pads.on_held(peer, batch, voucher)
        return self._report_locally(self.candidate.tick())

    def on_pads_checked(self, maker: PeerId, batch: Digest, pads: tuple[bytes, ...] | None) -> Effects:
        """Takes the result of a CheckPads; ``pads`` is None for a proof that does not hold."""
        return self._report_locally(self.held_pads.on_checked(maker, batch, pads) + self.member.on_pads())

    def on_evaluator_free(self, round: RoundId) -> Effects:
        """Starts the next evaluation early, before :meth:`on_evaluated` handles the result of ``round``.

        Calling it is optional.
        """
        return self._report_locally(self.member.on_evaluator_free(round))

    def on_evaluated(self, round: RoundId, result: bytes | None) -> Effects:
        return self._report_locally(self.member.on_evaluated(round, result))

    def on_append(self, shard: Shard, sequence: int, outcome: str) -> Effects:
        return self._report_locally(self.coordinator.on_append(shard, sequence, outcome))

    def on_turn(self, shard: Shard, at_s: int, *, refused: int = 0) -> Effects:
        """Notes when this node's turn begins (Unix time), or when the turn ends that made the append ``refused`` fail."""
        return self._report_locally(self.coordinator.on_turn(shard, at_s, refused))

    def status_changed(self, key: ReplicaKey, status: InstanceStatus) -> None:
        """Records the agent's status of a replica."""
        if status.phase == "Succeeded" and (binding := self.holdings.get(key)) is not None:
            try:
                self.candidate.finished.note_success(binding)
            except StorageUnavailable as error:
                log.warning("a replica's success is not in the journal: %s", error.message)
        self.renewals.status_changed(key, status)
        if key not in self.renewals.notices:  # a successor in its place would escape the deadline
            self.candidate.vacancies.status_changed(key, status)
        if status.phase in ("Succeeded", "Failed"):
            self._report_room(key)
            self.holdings.note_finished(key)

    def release(self, key: ReplicaKey) -> Effects:
        """Notes that a replica has stopped completely on this node."""
        if key not in self.renewals.notices:
            self.candidate.vacancies.note_stopped(key)
        self._report_room(key)
        return self._report_locally(self.holdings.note_stopped(key))

    def _report_room(self, key: ReplicaKey) -> None:
        """Announces a replica's freed room if this node lends a share. For other nodes the coordinator does that."""
        binding = self.holdings.get(key) if self.local.traits.share() is not None else None
        if binding is not None and binding.state != "reserved" and key in self._capacity.promised():
            self.candidate.room_freed(key.object_id)

    def evict(self, key: ReplicaKey, *, at_once: bool) -> Effects:
        """Ends a replica here, and leaves it to other nodes."""
        if self.holdings.is_ending(key, at_once=at_once):
            return []
        self.candidate.keep_off(key.object_id)
        return self._report_locally(self.holdings.evict(key, at_once=at_once))

    def _waiting_reason(self, key: ReplicaKey) -> str:
        return "" if self.trials.has(key.object_id, key.generation) else self.coordinator.waiting_reason(key)

    def _report_locally(self, effects: Effects) -> Effects:
        """Carries out the effects Show and ReplicaGone. Returns the other effects, with the status records for home nodes."""
        remaining: Effects = []
        for effect in effects:
            if isinstance(effect, Show) and self.trials.has(effect.key.object_id, effect.key.generation):
                continue
            if isinstance(effect, Show):
                self.statuses.show(effect)
                remaining += self._waiting.change(effect)
            elif isinstance(effect, ReplicaGone):
                self._reports.on_gone(*effect.key)
            else:
                remaining.append(effect)
        return remaining
