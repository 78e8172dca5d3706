"""A candidate of rounds says what is free, in a ciphertext made for one round, and answers offers.

The digest goes to the coordinator first; the ciphertext goes to the committee only once the coordinator has fixed all digests, so
that no candidate can copy another's. An offer is answered after the exact resources were opened and the capacity reserved, and
the promise is in the journal before the answer leaves.
"""

import logging
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Digest, Figures, ObjectId, PeerId, ReplicaKey, RoundId, Shard, Term
from veil.errors import FheUnavailable, SignatureInvalid, StorageUnavailable, Untrusted, WireInvalid
from veil.model.store.journal import Binding
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Resources, SealedPart
from veil.model.wire.placement.home import HomeKeyRequest, HomeOffer
from veil.model.wire.placement.marks import MarkBoxes
from veil.model.wire.placement.rounds import Accept, Bound, Commit, ContentKeyShare, Decline, Inputs, Leaf, Offer, Open, Telemetry
from veil.model.wire.placement.takeovers import TakeoverKeyRequest
from veil.model.wire.signed import Signed
from veil.model.wire.steering import is_at
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import Effects, FetchContent, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.takeovers import check_own_node, places_of, read_takeover, transcript_of
from veil.secrecy.placement.messages import COVER_ROUND, read_commits, read_opening
from veil.secrecy.placement.ports import CapacityPort, CounterTable, EpochParts
from veil.secrecy.placement.rules.apart import NodeShare
from veil.secrecy.placement.rules.company import may_be_asked_alone
from veil.secrecy.placement.rules.eligibility import (
    AnchoredWorkload,
    circuit_of,
    eligible_nodes,
    find_workload,
    find_workload_in_epoch,
    guarding_homes,
    marks_asked,
)
from veil.secrecy.placement.rules.groups import is_group
from veil.secrecy.placement.rules.mark_counts import share_of
from veil.secrecy.placement.rules.numbers import is_above, may_stay_above
from veil.secrecy.placement.rules.policies import NEVER, CandidateState, forbids, score
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.rules.rooms import Room, Rooms
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX
from veil.secrecy.placement.winner.finished_work import FinishedWork
from veil.secrecy.placement.winner.holdings import Holdings
from veil.secrecy.placement.winner.holds import Holds
from veil.secrecy.placement.winner.marks import OwnMarks
from veil.secrecy.placement.winner.name_reuse import EnteredLives
from veil.secrecy.placement.winner.opening import is_asked_for, may_give, open_with
from veil.secrecy.placement.winner.own_rules import OwnRules
from veil.secrecy.placement.winner.owner_news import OwnerNews
from veil.secrecy.placement.winner.pads import OwnPads, RoundTelemetry
from veil.secrecy.placement.winner.recent_offers import RecentOffers
from veil.secrecy.placement.winner.vacancies import Vacancies

log = logging.getLogger(__name__)

TAKEN = "last-taken-s-"
"""With an owner's account, this names the counter with the Unix second at which this node last took a replica of that owner.

Round robin goes by this counter, and ignores other owners' replicas, so that the order does not reveal how busy a node is.
"""


EVICTED = "evicted-until-s-"
"""With a workload's id, this names the counter with the Unix second until which none of its replicas is taken."""

KEY_REQUESTS_MAX = 4
"""How often this node asks for a key within ``offer_s``: a guard may have been about to take another one's place."""

EVICTED_FOR_S = 3600
"""How long an evicted workload is kept off: enough for others to have taken it, and it comes back where no other node can."""


@dataclass(slots=True)
class _Commitment:
    """A round whose opening was answered with a commitment."""

    opened: Signed
    object_id: bytes
    coordinator: PeerId
    telemetry: RoundTelemetry
    commit: Send


@dataclass(slots=True)
class _PendingOffer:
    """An offer that waits for the key of the exact resources, or was answered."""

    offer: Offer
    open: Open
    coordinator: PeerId
    workload: AnchoredWorkload
    deadline_s: float
    part: SealedPart | None = None
    shares: dict[int, bytes] = field(default_factory=dict)
    answer: Send | None = None
    places: dict[int, Bound] = field(default_factory=dict)
    """The place that each replica takes over; none in a round, or of a home offer."""
    has_round: bool = True
    ask_s: float = 0.0
    """When this node next asks for the key, where that is not the coordinator's task."""


class Candidate:
    """Answers Open, Inputs, MarkBoxes, Offer and takeovers. :class:`Holdings` handles all that follows an acceptance."""

    def __init__(
        self,
        local: Local,
        capacity: CapacityPort,
        holdings: Holdings,
        counters: CounterTable,
        pads: OwnPads,
        freed: Callable[[], None] = lambda: None,
    ) -> None:
        self.local = local
        self.rooms = Rooms(local, capacity)
        self.vacancies = Vacancies(local, capacity, self.rooms, holdings, self.room_freed)
        self._owner_news = OwnerNews(local, self.rooms)
        self._freed = freed
        self._pads = pads
        self._capacity = capacity
        self._holdings = holdings
        self._counters = counters
        self.holds = Holds(local, holdings)
        self.lives = EnteredLives(local.view, counters)
        self.finished = FinishedWork(local.view, counters)
        self._recent = RecentOffers(local)
        self._rules = OwnRules(local)
        self._rounds = BoundedDict[RoundId, _Commitment](ROUNDS_HELD_MAX)
        self._offers = BoundedDict[tuple[RoundId, tuple[int, ...]], _PendingOffer](ROUNDS_HELD_MAX)
        """Offers by round and replicas: a second offer in one round is of replicas that another node refused."""
        self._early_shares = BoundedDict[RoundId, dict[int, ContentKeyShare]](ROUNDS_HELD_MAX)
        """Key shares that came before their offer."""
        self._deferred_openings = BoundedDict[RoundId, tuple[PeerId, Open, Signed]](ROUNDS_HELD_MAX)
        """Openings of workloads that are not in this view yet, or that came before this node's first pads."""
        self._deferred_takeovers = BoundedDict[RoundId, tuple[PeerId, Signed]](ROUNDS_HELD_MAX)
        """Takeovers and home offers that are ahead of what this node has seen."""
        self._marks = OwnMarks(local)
        self._cover_s = 0.0

    @property
    def waits_for_chain(self) -> bool:
        """True if an opening could not be answered yet."""
        return bool(self._deferred_openings or self._deferred_takeovers)

    def room_freed(self, workload: ObjectId) -> None:
        """Announces the room that a workload has left to the coordinators that can use it."""
        if self.rooms.is_in_own_part(workload):
            self._owner_news.room_freed()
        else:
            self._freed()

    # telemetry

    def on_open(self, sender: PeerId, opened: Open, signed: Signed) -> Effects:
        """Answers an opening with a commitment to fresh telemetry; the same opening gets the same one again.

        What it says depends on the workload's policy: an opening whose workload is not in this view yet waits for it.
        """
        parts = self.local.parts_of(opened.epoch)
        round = RoundId(opened.round)
        if previous := self._rounds.get(round):
            return [previous.commit] if (previous.opened.signer, previous.opened.body) == (signed.signer, signed.body) else []
        if parts is None or not self._is_for_us(sender, opened):
            return []
        workload = find_workload(self.local.view, ObjectId(opened.object_id))
        if workload is None or workload.generation < opened.generation:
            self._deferred_openings[round] = (sender, opened, signed)
            return []
        try:
            free = self.vacancies.free_for(opened.object_id)
            own_score = self._score(parts, workload, opened, sender)
            telemetry = self._pads.make_telemetry(parts, free, own_score, optimistic=opened.optimistic)
        except FheUnavailable as error:
            log.warning("no telemetry: %s", error.message)
            return []
        if telemetry is None:
            self._deferred_openings[round] = (sender, opened, signed)
            return []
        commit = self.local.send(sender, Commit(round=round, telemetry=telemetry.digest))
        self._rounds[round] = _Commitment(signed, opened.object_id, sender, telemetry, commit)
        self.local.traits.answered(workload.object_id)
        self._owner_news.note_round(opened)
        return [commit]

    def on_passed_open(self, forwarder: PeerId, opened: Open, signed: Signed) -> Effects:
        """Answers an opening that a member passed on because the coordinator lacks the commitment; both get the answer."""
        answer = self.on_open(PeerId(signed.signer), opened, signed)
        return answer + [Send(forwarder, effect.message) for effect in answer if isinstance(effect, Send)]

    def on_inputs(self, sender: PeerId, inputs: Inputs) -> Effects:
        """Sends the telemetry to every committee member, once the inputs have its commitment."""
        commitment = self._rounds.get(RoundId(inputs.round))
        if commitment is None or commitment.coordinator != sender:
            return []
        try:
            opened = read_opening(commitment.opened, self.local.cluster)
            commits = read_commits(self.local, opened, inputs)
        except SignatureInvalid, WireInvalid:
            return []
        parts = self.local.parts_of(opened.epoch)
        if commits.get(self.local.peer) != commitment.telemetry.digest or parts is None:
            return []
        return self._to_committee(parts, RoundId(inputs.round), commitment.telemetry.sent)

    def cover(self) -> Effects:
        """Sends dummy telemetry every ``cover_tick_s``, so that an observer cannot tell when this node is a candidate."""
        parts = self.local.epoch
        every_s = self.local.settings.cover_tick_s
        if parts is None or every_s <= 0 or self.local.now() < self._cover_s:
            return []
        self._cover_s = self.local.now() + every_s
        try:
            payload = self._pads.cover(parts)
        except FheUnavailable:
            return []
        return self._to_committee(parts, COVER_ROUND, payload)

    def _score(self, parts: EpochParts, workload: AnchoredWorkload, opened: Open, coordinator: PeerId) -> float | None:
        """Returns this node's score for the round, by the workload's policy. A lower one is preferred."""
        room = self.rooms.of_workload(workload.object_id)
        if room.full or not any(self._may_have_data_of(workload, replica) for replica in opened.replicas):
            return NEVER
        if self._recent.refuses(opened, room.free) or self._rules.has_refused(coordinator, opened, workload):
            return NEVER
        share = self._share(workload, opened)
        if share.is_exceeded:
            return NEVER
        left_over = parts.encryptor.left_over(room.free, room.total)
        state = replace(self._own_state(workload, room, left_over), had_turn=share.is_ahead or self._recent.had_turn(opened))
        return score(workload.envelope, self.local.traits, state)

    def _share(self, workload: AnchoredWorkload, opened: Open) -> NodeShare:
        """Returns this node's share of the replicas outside the round. A replica that has data goes to its data instead."""
        envelope = workload.envelope
        if not envelope.apart or any(envelope.steering.place(replica) for replica in opened.replicas):
            return NodeShare()
        others = {opened.key_of(replica) for replica in range(envelope.replicas) if replica not in opened.replicas}
        keys = [binding.key for binding in self._holdings.unfinished()]
        held = sum(key in others or (may_stay_above(workload) and is_above(workload, key)) for key in keys)
        return NodeShare(envelope.apart, held, len(others) // max(1, len(eligible_nodes(self.local.view, envelope))))

    def _may_have_data_of(self, workload: AnchoredWorkload, replica: int) -> bool:
        """True if the replica can run here as far as its data goes: that is here, or nowhere yet.

        A node that has data is asked alone, in effect, whenever its replica is placed again. So only nodes that may be asked
        alone accept data.
        """
        if not workload.envelope.steering.leaves_data:
            return True
        is_open = may_be_asked_alone(self.local.view, workload.object_id, self.local.peer)
        place = workload.envelope.steering.place(replica)
        return is_open and self.local.traits.keeps_data(workload.object_id) and (not place or is_at(place, self.local.peer))

    def _own_state(
        self, workload: AnchoredWorkload, room: Room, left_over: float = 0.0, *, besides: ReplicaKey | None = None
    ) -> CandidateState:
        held = [binding for binding in self._holdings.bindings() if binding.state != "superseded" and binding.key != besides]
        replicas = Counter(binding.object_id for binding in held)
        traits = self.local.traits
        existing = [object_id for object_id in replicas if traits.quota and find_workload(self.local.view, object_id)]
        owned = [object_id for object_id in existing if traits.borrower(object_id) == traits.borrower(workload.object_id)]
        return CandidateState(
            left_over=left_over,
            since_last_s=self._since_last_s(workload.owner),
            holds_same=any(
                (binding.object_id, binding.generation) == (workload.object_id, workload.generation) for binding in held
            )
            or (workload.envelope.steering.once and self.finished.has(workload)),  # the committee still counts that replica
            held_of_owner=sum(replicas[object_id] for object_id in owned),
            closed=room.closed or self._is_kept_off(workload.object_id) or not self.local.traits.accepts(workload.object_id),
        )

    def _is_kept_off(self, object_id: ObjectId) -> bool:
        return self._counters.value(EVICTED + object_id.hex()) > self.local.wall_s()

    def keep_off(self, object_id: ObjectId) -> None:
        """Takes no replica of a workload for EVICTED_FOR_S, also after a restart.

        A deleted workload is not kept off, because a new one may get its name.
        """
        if find_workload(self.local.view, object_id) is not None:
            self._counters.raise_to(EVICTED + object_id.hex(), self.local.wall_s() + EVICTED_FOR_S)

    def _since_last_s(self, owner: str) -> float:
        """Returns the seconds since this node last took a replica of ``owner``, by the wall clock, so that restarts do not
        matter.
        """
        last_s = self._counters.value(TAKEN + owner)
        return max(0.0, self.local.wall_s() - last_s) if last_s else float("inf")

    def _to_committee(self, parts: EpochParts, round: RoundId, payload: bytes) -> Effects:
        epoch = parts.key_epoch
        signed = self.local.sign(Telemetry(round=round, epoch=epoch.epoch, vector=payload))
        return [Send(PeerId(peer), signed) for peer in epoch.committee]

    def _is_for_us(self, sender: PeerId, opened: Open) -> bool:
        shard = Shard(opened.shard)
        is_ranked = self.local.ranking.may_coordinate(sender, shard, Term(opened.term))
        is_sound = (
            self.local.accepts_opening(opened) and opened.round != COVER_ROUND and shard == shard_of(ObjectId(opened.object_id))
        )
        return is_ranked and is_sound and self.local.peer in opened.candidates

    # marks

    def on_boxes(self, sender: PeerId, boxes: MarkBoxes) -> Effects:
        """Opens this node's mark. It needs no memory of the round, so a node that restarted since its commitment answers too."""
        try:
            opened = read_opening(boxes.open, self.local.cluster, by=sender)
        except SignatureInvalid, WireInvalid:
            return []
        parts = self.local.parts_of(opened.epoch)
        if parts is None or not parts.key_epoch.seals_marks or not self._is_for_us(sender, opened):
            return []
        return self._marks.on_boxes(parts, opened, boxes, willing=self._is_willing(parts, opened, sender))

    def _is_willing(self, parts: EpochParts, opened: Open, coordinator: PeerId) -> bool:
        """True unless this node would now answer the opening with "never"."""
        workload = find_workload(self.local.view, ObjectId(opened.object_id))
        return workload is not None and self._score(parts, workload, opened, coordinator) != NEVER

    # offers

    def on_offer(self, sender: PeerId, offer: Offer) -> Effects:
        """Waits for the key shares, unless there is a reason to decline at once; a repeated offer gets the same answer."""
        try:
            opened = read_opening(offer.open, self.local.cluster, by=sender)
        except SignatureInvalid, WireInvalid:
            return []
        round = RoundId(opened.round)
        if not self._is_for_us(sender, opened) or not set(offer.replicas) <= set(opened.replicas):
            return []
        if previous := self._offers.get((round, offer.replicas)):
            return [previous.answer] if previous.answer and previous.offer == offer else []
        held = [key for replica in offer.replicas if self._holdings.holds(key := opened.key_of(replica))]
        renewals = [effect for key in held for effect in self._holdings.renew_now(key)]
        if len(held) == len(offer.replicas):
            return [self._decline(sender, offer, round, reasons.ALREADY_BOUND), *renewals]
        workload = find_workload_in_epoch(self.local.view, ObjectId(opened.object_id), opened.epoch)
        if workload is None or workload.generation != opened.generation or not workload.envelope.resources:
            return [self._decline(sender, offer, round, reasons.STALE)]
        deadline_s = self.local.now() + self.local.settings.offer_s
        pending = _PendingOffer(offer, opened, sender, workload, deadline_s)
        self._offers[round, offer.replicas] = pending
        early = self._early_shares.pop(round, {}).values()
        pending.shares = {share.member: share.share for share in early if share.part == workload.envelope.resources}
        fetch = FetchContent(Digest(workload.envelope.resources), workload=workload.object_id)
        return [fetch, *self._ask_for_key(pending), *renewals]

    def on_takeover(self, sender: PeerId, signed: Signed) -> Effects:
        """Asks for the key of the resources, if the places are still free or this node is the owner's. Raises WireInvalid."""
        takeover, opened = read_takeover(signed, self.local.cluster)
        round = RoundId(opened.round)
        is_ranked = self.local.ranking.may_coordinate(sender, Shard(opened.shard), Term(opened.term))
        is_in_time = self.local.wall_s() <= opened.expires_s <= self.local.latest_end_s()
        if not is_ranked or not is_in_time or opened.candidates != (self.local.peer,):
            return []
        if (previous := self._offers.get((round, opened.replicas))) is not None:
            return [previous.answer] if previous.answer is not None else []
        workload = find_workload_in_epoch(self.local.view, ObjectId(opened.object_id), opened.epoch)
        if workload is None or workload.generation < opened.generation:
            self._deferred_takeovers[round] = sender, signed
            return []
        places = places_of(takeover)
        term = Term(opened.term)
        if not places and not (self.local.serves_term(term) and self.local.may_act(sender, Shard(opened.shard), term)):
            self._deferred_takeovers[round] = sender, signed  # this node may not have noticed yet that a higher rank is gone
            return []
        offer = Offer(
            open=signed,
            transcript=transcript_of(signed),
            place=0,
            replicas=opened.replicas,
            checked=all(place.leaf.checked for place in places.values()),
            held=isinstance(takeover, HomeOffer) and takeover.held,
        )
        if workload.generation > opened.generation or not all(self.vacancies.has(place, workload) for place in places.values()):
            return [self._decline(sender, offer, round, reasons.STALE)]
        if not places and (refusal := self._refuse_home_offer(sender, offer, opened, workload)):
            return refusal
        deadline_s = self.local.now() + self.local.settings.offer_s
        pending = _PendingOffer(offer, opened, sender, workload, deadline_s, places=places, has_round=False)
        self._offers[round, opened.replicas] = pending
        return [FetchContent(Digest(workload.envelope.resources), workload=workload.object_id), *self._ask_for_key(pending)]

    def _refuse_home_offer(self, sender: PeerId, offer: Offer, opened: Open, workload: AnchoredWorkload) -> Effects:
        """Declines a home offer that needs no key to be answered. Another owner's gets an answer that says nothing of room."""
        round = RoundId(opened.round)
        try:
            check_own_node(self.local.view, self.local.peer, workload, opened.replicas)
        except Untrusted as error:
            log.info("a home offer of %s is declined: %s", sender.hex()[:16], error.message)
            return [self._decline(sender, offer, round, reasons.STALE)]
        self._owner_news.note_round(opened)
        if held := [key for key in map(opened.key_of, opened.replicas) if self._holdings.holds(key)]:
            renewals = [effect for key in held for effect in self._holdings.renew_now(key)]
            return [*renewals, self._decline(sender, offer, round, reasons.ALREADY_BOUND)]
        if self._share(workload, opened).is_exceeded:
            return [self._decline(sender, offer, round, reasons.CAPACITY_SHORT)]
        return []

    def _ask_for_key(self, pending: _PendingOffer) -> Effects:
        """Asks the workload's guards for the key of the resources. In a round the coordinator asks the committee."""
        opened = pending.open
        pending.ask_s = self.local.now() + self.local.settings.offer_s / KEY_REQUESTS_MAX
        if homes := guarding_homes(self.local.view, opened.object_id):
            request = HomeKeyRequest(
                round=opened.round,
                object_id=opened.object_id,
                generation=opened.generation,
                replicas=pending.offer.replicas,
                coordinator=pending.coordinator,
            )
            return [self.local.send(home, request) for home in homes]
        parts = self.local.parts_of(opened.epoch)
        if pending.has_round or parts is None:
            return []
        signed = self.local.sign(TakeoverKeyRequest(takeover=pending.offer.open, piece="resources"))
        return [Send(PeerId(peer), signed) for peer in parts.key_epoch.committee]

    def on_content(self, digest: Digest, content: bytes | None) -> Effects:
        """Takes the sealed part of an offer."""
        effects: Effects = []
        for pending in list(self._offers.values()):
            if content is None or pending.answer or pending.workload.envelope.resources != digest:
                continue
            try:
                pending.part = decode(content, SealedPart)
            except WireInvalid:
                effects.append(self._answer(pending, self._decline_pending(pending, reasons.KEY_UNAVAILABLE)))
                continue
            effects += self._try_to_answer(pending)
        return effects

    def on_key_share(self, sender: PeerId, share: ContentKeyShare) -> Effects:
        """Takes one share of the key, from a guard of the workload."""
        round = RoundId(share.round)
        if share.piece != "resources":
            return []
        waiting = [pending for (offer_round, _), pending in self._offers.items() if offer_round == round and not pending.answer]
        commitment = self._rounds.get(round)
        if not waiting and commitment is not None and may_give(self.local, sender, share, commitment.object_id):
            self._early_shares.setdefault(round, {})[share.member] = share
        effects: Effects = []
        for pending in waiting:
            if share.part == pending.workload.envelope.resources and may_give(self.local, sender, share, pending.open.object_id):
                pending.shares[share.member] = share.share
                effects += self._try_to_answer(pending)
        return effects

    def tick(self) -> Effects:
        """Looks again at what waits for the view, asks again for missing parts, and declines what never became complete."""
        deferred = self._deferred_openings
        self._deferred_openings = BoundedDict(ROUNDS_HELD_MAX)
        effects: Effects = [effect for opening in deferred.values() for effect in self.on_open(*opening)]
        takeovers = self._deferred_takeovers
        self._deferred_takeovers = BoundedDict(ROUNDS_HELD_MAX)
        effects += [effect for takeover in takeovers.values() for effect in self.on_takeover(*takeover)]
        for pending in self._offers.values():
            if pending.answer is not None:
                continue
            if pending.ask_s <= self.local.now() < pending.deadline_s:
                effects += self._ask_for_key(pending)
            if self.local.now() >= pending.deadline_s:
                effects.append(self._answer(pending, self._decline_pending(pending, reasons.KEY_UNAVAILABLE)))
            elif pending.part is None:
                effects.append(FetchContent(Digest(pending.workload.envelope.resources), workload=pending.workload.object_id))
        return effects + self.vacancies.tick() + self._owner_news.tick(self._holdings.holds) + self.cover()

    def _try_to_answer(self, pending: _PendingOffer) -> Effects:
        """Accepts or declines an offer, once there are enough key shares to open its resources."""
        unsealed = open_with(pending.part, pending.shares, "resources", ObjectId(pending.open.object_id))
        if unsealed is None:
            return []
        plaintext, key = unsealed
        try:
            resources = decode(plaintext, Resources)
        except WireInvalid:
            return [self._answer(pending, self._decline_pending(pending, reasons.KEY_UNAVAILABLE))]
        if pending.has_round and not is_asked_for(self.local, pending.open, resources, key):
            log.warning("round %s asked for resources that differ from its workload's", pending.open.round.hex()[:8])
            return [self._answer(pending, self._decline_pending(pending, reasons.DEMAND_NOT_ANCHORED))]
        if pending.has_round and not self._marks.allow(pending.open, pending.offer):
            log.warning("round %s: this node showed no mark for its offer", pending.open.round.hex()[:8])
            return [self._answer(pending, self._decline_pending(pending, reasons.KEY_UNAVAILABLE))]
        if (refusal := self._rules.refusal(pending.coordinator, pending.open, pending.workload, resources.needs)) is not None:
            return [self._answer(pending, self._decline_pending(pending, refusal.reason))]
        figures = resources.total(overhead_bytes=self.local.traits.overhead_bytes(pending.workload.envelope.selected_labels))
        if not all(self.vacancies.fits(place, pending.workload, figures) for place in pending.places.values()):
            self.vacancies.give_up(pending.open.object_id)
            return [self._answer(pending, self._decline_pending(pending, reasons.OUTGROWN))]
        effects: Effects = []
        try:
            with self._holdings.together():
                effects += [effect for place in pending.places.values() for effect in self.vacancies.use(place)]
                answer = self._reserve(pending, resources, figures)
        except StorageUnavailable as error:  # the reservations end by themselves
            log.error("an offer is declined: %s", error.message)
            answer = self._decline_pending(pending, reasons.STORAGE_UNAVAILABLE)
        return [self._answer(pending, answer), *effects]

    def _reserve(self, pending: _PendingOffer, resources: Resources, figures: Figures) -> Send:
        """Reserves as many of the replicas as there is exactly room for: capacity, then the journal, then the promise.

        What a quota or anti-affinity forbids by now is refused in the same words as what does not fit.
        """
        accepted: list[int] = []
        salts: list[bytes] = []
        expires_s = self.local.wall_s() + int(self.local.settings.reserve_s)
        reason = reasons.CAPACITY_SHORT
        unable = False
        share = self._share_max(pending.open)
        before = self._holdings.accepted_in(pending.open)
        room = self.rooms.of_workload(pending.workload.object_id)
        for replica in pending.offer.replicas:
            if len(before.union(accepted, [replica])) > share:
                break
            key = pending.open.key_of(replica)
            if not self.lives.may_enter(key.object_id, (other.key for other in self._holdings.bindings())):
                unable = True
                break
            if self._is_promised(pending, key) or not self._may_have_data_of(pending.workload, replica):
                continue
            if forbids(pending.workload.envelope, self.local.traits, self._own_state(pending.workload, room, besides=key)):
                break
            if not self._has_needs(key, resources) or not self._take_room(key, figures, has_place=bool(pending.places)):
                unable = True
                break
            leaf = self._make_leaf(pending, replica)
            binding = self._make_binding(pending, key, leaf, resources, expires_s)
            if not self._try_to_journal(binding, pending.workload, held=pending.offer.held):
                unable = True
                reason = reasons.STORAGE_UNAVAILABLE
                break
            accepted.append(replica)
            salts.append(leaf.salt)
        refused_with = self.rooms.of_workload(pending.workload.object_id).free if unable else None
        self._recent.note_answer(pending.open, took=bool(accepted), refused_with=refused_with)
        if not accepted:
            return self._decline_pending(pending, reason)
        if is_group(pending.workload.envelope):
            self.holds.begin(RoundId(pending.open.round), pending.coordinator)
        log.info("round %s: %d of %d accepted", pending.open.round.hex()[:8], len(accepted), len(pending.offer.replicas))
        accept = Accept(
            round=pending.open.round,
            offered=pending.offer.replicas,
            replicas=tuple(accepted),
            salts=tuple(salts),
            expires_s=expires_s,
        )
        return self.local.send(pending.coordinator, accept)

    def _take_room(self, key: ReplicaKey, figures: Figures, *, has_place: bool) -> bool:
        """Reserves room for a replica. If too little is free, it also uses the room that is kept for the workload's successors.

        With ``has_place`` the replica takes over a place, and gets its room whatever is free.
        """
        if has_place:
            self._capacity.restore(key, figures, self.local.settings.reserve_s)
            return True
        reserve = partial(self.rooms.reserve, key, figures, self.local.settings.reserve_s)
        return reserve() or (self.vacancies.give_up(key.object_id) and reserve())

    def _share_max(self, opened: Open) -> int:
        """Returns how many replicas this node accepts in the round, over all offers: more would tell how much room it has."""
        parts = self.local.parts_of(opened.epoch)
        circuit = circuit_of(parts.key_epoch, opened.circuit) if parts and parts.key_epoch.seals_marks else None
        return share_of(len(opened.replicas), marks_asked(circuit, len(opened.candidates)) if circuit else 1)

    def _is_promised(self, pending: _PendingOffer, key: ReplicaKey) -> bool:
        """True if the replica is bound here, or has a place in a group: its coordinator may be appending that with the others."""
        is_held = is_group(pending.workload.envelope) and self._holdings.reservation(key) is not None
        return is_held or self._holdings.holds(key)

    def _has_needs(self, key: ReplicaKey, resources: Resources) -> bool:
        """True if the replica would have here what it asks of the machine, and no other one has its ports."""
        needs = resources.needs
        if resources.total().gpu_count and not self.local.traits.has_gpus(key, resources):
            return False
        is_provided = self.local.traits.gives(key.object_id, needs)
        return is_provided and (not needs.ports or self._holdings.ports_besides(key).isdisjoint(needs.ports))

    def _try_to_journal(self, binding: Binding, workload: AnchoredWorkload, *, held: bool) -> bool:
        """Writes a reservation to the journal. If the disk refuses, it frees the room and returns False."""
        try:
            if not workload.envelope.trial:  # a trial uses up no node's turn
                self._counters.raise_to(TAKEN + workload.owner, self.local.wall_s())
            self.lives.enter(workload.object_id)
            self._holdings.add_reservation(binding, held=held)
        except StorageUnavailable as error:
            log.error("a replica is declined: %s", error.message)
            self._capacity.release(binding.key)
            return False
        return True

    def _make_leaf(self, pending: _PendingOffer, replica: int) -> Leaf:
        opened = pending.open
        return Leaf(
            salt=self.local.random.bytes(32),
            object_id=opened.object_id,
            generation=opened.generation,
            replica=replica,
            round=opened.round,
            epoch=opened.epoch,
            transcript=pending.offer.transcript,
            peer=self.local.peer,
            checked=pending.offer.checked,
        )

    def _make_binding(self, pending: _PendingOffer, key: ReplicaKey, leaf: Leaf, resources: Resources, expires_s: int) -> Binding:
        return Binding(
            object_id=key.object_id,
            generation=key.generation,
            replica=key.replica,
            state="reserved",
            leaf=encode(leaf),
            resources=encode(resources),
            expires_s=expires_s,
            workload=pending.workload.envelope.name,
            namespace=pending.workload.envelope.namespace,
        )

    def _answer(self, pending: _PendingOffer, answer: Send) -> Send:
        pending.answer = answer
        pending.shares.clear()
        return answer

    def _decline_pending(self, pending: _PendingOffer, reason: str) -> Send:
        return self._decline(pending.coordinator, pending.offer, RoundId(pending.open.round), reason)

    def _decline(self, coordinator: PeerId, offer: Offer, round: RoundId, reason: str) -> Send:
        return self.local.send(coordinator, Decline(round=round, replicas=offer.replicas, reason=reason))
