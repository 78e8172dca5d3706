"""A candidate of rounds says what is free, in a ciphertext made for one round, and answers offers.

The digest goes to the coordinator first; the ciphertext goes to the committee only once the coordinator has fixed all
digests, so that nobody can copy what is not yet out. An offer is answered after the exact resources were opened and the
capacity reserved, and the promise is in the journal before the answer leaves.
"""

import logging
from collections import Counter, OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from veil.errors import FheUnavailable, SignatureInvalid, StorageUnavailable, WireInvalid
from veil.placement import reasons
from veil.placement.effects import Effects, FetchContent, Send
from veil.placement.local import Local
from veil.placement.log.takeovers import read_takeover, transcript_of
from veil.placement.messages import COVER_ROUND, read_commits, read_opening
from veil.placement.ports import CapacityPort, CounterTable, EpochParts
from veil.placement.rules.apart import NodeShare
from veil.placement.rules.company import may_be_asked_alone
from veil.placement.rules.eligibility import Anchored, anchored, anchored_in, circuit_of, eligible, marks_asked
from veil.placement.rules.groups import is_group
from veil.placement.rules.mark_counts import share_of
from veil.placement.rules.numbers import is_above, may_stay_above
from veil.placement.rules.policies import NEVER, CandidateState, forbids, score
from veil.placement.rules.ranking import shard_of
from veil.placement.rules.rooms import Room, Rooms
from veil.placement.settings import ROUNDS_HELD_MAX
from veil.placement.winner.holdings import Holdings
from veil.placement.winner.holds import Holds
from veil.placement.winner.marks import OwnMarks
from veil.placement.winner.name_reuse import EnteredLives
from veil.placement.winner.opening import is_asked_for, is_member, open_with
from veil.placement.winner.own_rules import OwnRules
from veil.placement.winner.owner_news import OwnerNews
from veil.placement.winner.pads import OwnPads, RoundTelemetry
from veil.placement.winner.recent_offers import RecentOffers
from veil.placement.winner.vacancies import Vacancies
from veil.store.journal import Binding
from veil.types import Digest, Figures, ObjectId, PeerId, ReplicaKey, RoundId, Shard, Term
from veil.wire.codec import decode, encode
from veil.wire.objects import Resources, SealedPart
from veil.wire.placement.marks import MarkBoxes
from veil.wire.placement.rounds import Accept, Bound, Commit, ContentKeyShare, Decline, Inputs, Leaf, Offer, Open, Telemetry
from veil.wire.placement.takeovers import TakeoverKeyRequest
from veil.wire.signed import Signed
from veil.wire.steering import is_at

log = logging.getLogger(__name__)

TAKEN = "last-taken-s-"
"""With an owner's account, this names the counter with the Unix second at which this node last took a replica of that owner.

Whose turn it is goes by that, not by others' replicas: nobody is to learn from the order how busy a node is.
"""


EVICTED = "evicted-until-s-"
"""With a workload's id, this names the counter with the Unix second until which none of its replicas is taken."""

EVICTED_FOR_S = 3600
"""How long an evicted workload is kept off: enough for others to have taken it, and it comes back where no other node can."""


@dataclass(slots=True)
class _Answered:
    """A round whose opening was answered with a commitment."""

    opened: Signed
    coordinator: PeerId
    told: RoundTelemetry
    commit: Send


@dataclass(slots=True)
class _Offered:
    """An offer that waits for the key of the exact resources, or was answered."""

    offer: Offer
    open: Open
    coordinator: PeerId
    found: Anchored
    deadline_s: float
    part: SealedPart | None = None
    shares: dict[int, bytes] = field(default_factory=dict)
    answer: Send | None = None
    places: dict[int, Bound] = field(default_factory=dict)
    """The place that each replica takes over; none in a round."""


class Candidate:
    """Answers Open, Inputs, MarkBoxes, Offer, Takeover; what comes after an acceptance is :class:`Holdings`'."""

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
        self._recent = RecentOffers(local)
        self._rules = OwnRules(local)
        self._rounds: OrderedDict[RoundId, _Answered] = OrderedDict()
        self._offers: OrderedDict[tuple[RoundId, tuple[int, ...]], _Offered] = OrderedDict()
        """Offers by round and replicas: a second offer in one round is of replicas that another node refused."""
        self._early: OrderedDict[RoundId, dict[int, ContentKeyShare]] = OrderedDict()
        """Key shares that came before their offer."""
        self._unseen: OrderedDict[RoundId, tuple[PeerId, Open, Signed]] = OrderedDict()
        """Openings of workloads that are not in this view yet, or that came before this node's first pads."""
        self._marks = OwnMarks(local)
        self._cover_s = 0.0

    @property
    def waits_for_chain(self) -> bool:
        """True if an opening could not be answered yet."""
        return bool(self._unseen)

    def room_freed(self, workload: ObjectId) -> None:
        """Has those told who can use the room that a workload has left."""
        if self.rooms.is_in_own_part(workload):
            self._owner_news.room_freed()
        else:
            self._freed()

    # telemetry

    def on_open(self, sender: PeerId, opened: Open, signed: Signed) -> Effects:
        """Answers an opening with a commitment to fresh telemetry; the same opening gets the same one again.

        What it says depends on the workload's policy: an opening whose workload is not in this view yet waits for it.
        """
        parts, round = self.local.parts_of(opened.epoch), RoundId(opened.round)
        if known := self._rounds.get(round):
            return [known.commit] if (known.opened.signer, known.opened.body) == (signed.signer, signed.body) else []
        if parts is None or not self._is_for_us(sender, opened):
            return []
        found = anchored(self.local.view, ObjectId(opened.object_id))
        if found is None or found.generation < opened.generation:
            self._unseen[round] = (sender, opened, signed)
            _trim(self._unseen)
            return []
        try:
            free, wanted = self.vacancies.free_for(opened.object_id), self._score(parts, found, opened, sender)
            told = self._pads.tell(parts, free, wanted, optimistic=opened.optimistic)
        except FheUnavailable as error:
            log.warning("no telemetry: %s", error.message)
            return []
        if told is None:
            self._unseen[round] = (sender, opened, signed)
            _trim(self._unseen)
            return []
        commit = self.local.send(sender, Commit(round=round, telemetry=told.digest))
        self._rounds[round] = _Answered(signed, sender, told, commit)
        _trim(self._rounds)
        self.local.traits.answered(found.object_id)
        self._owner_news.asked(opened)
        return [commit]

    def on_passed_open(self, by: PeerId, opened: Open, signed: Signed) -> Effects:
        """Answers an opening that a member passed on because the coordinator lacks the commitment; both get the answer."""
        answer = self.on_open(PeerId(signed.signer), opened, signed)
        return answer + [Send(by, effect.message) for effect in answer if isinstance(effect, Send)]

    def on_inputs(self, sender: PeerId, inputs: Inputs) -> Effects:
        """Sends the telemetry to every committee member, once the inputs have its commitment."""
        answered = self._rounds.get(RoundId(inputs.round))
        if answered is None or answered.coordinator != sender:
            return []
        try:
            opened = read_opening(answered.opened, self.local.cluster)
            commits = read_commits(self.local, opened, inputs)
        except (SignatureInvalid, WireInvalid):
            return []
        parts = self.local.parts_of(opened.epoch)
        if commits.get(self.local.peer) != answered.told.digest or parts is None:
            return []
        return self._to_committee(parts, RoundId(inputs.round), answered.told.sent)

    def cover(self) -> Effects:
        """Sends now and then the same bytes on the wire without a round, so that being a candidate does not show."""
        parts, every = self.local.epoch, self.local.settings.cover_tick_s
        if parts is None or every <= 0 or self.local.now() < self._cover_s:
            return []
        self._cover_s = self.local.now() + every
        try:
            sent = self._pads.cover(parts)
        except FheUnavailable:
            return []
        return self._to_committee(parts, COVER_ROUND, sent)

    def _score(self, parts: EpochParts, found: Anchored, opened: Open, coordinator: PeerId) -> float | None:
        """Returns how much this node is to get one of the round's replicas, by the workload's policy."""
        room = self.rooms.of(found.object_id)
        if room.full or not any(self._may_have_data_of(found, replica) for replica in opened.replicas):
            return NEVER
        if self._recent.refuses(opened, room.free) or self._rules.has_refused(coordinator, opened, found):
            return NEVER
        share = self._share(found, opened)
        if share.is_exceeded:
            return NEVER
        left_over = parts.encryptor.left_over(room.free, room.total)
        standing = replace(self._standing(found, room, left_over), had_turn=share.is_ahead or self._recent.had_turn(opened))
        return score(found.envelope, self.local.traits, standing)

    def _share(self, found: Anchored, opened: Open) -> NodeShare:
        """Returns this node's share of the replicas outside the round. A replica that has data goes to its data instead."""
        envelope = found.envelope
        if not envelope.apart or any(envelope.steering.place(replica) for replica in opened.replicas):
            return NodeShare()
        others = {opened.key_of(replica) for replica in range(envelope.replicas) if replica not in opened.replicas}
        keys = [one.key for one in self._holdings.unfinished()]
        held = sum(key in others or (may_stay_above(found) and is_above(found, key)) for key in keys)
        return NodeShare(envelope.apart, held, len(others) // max(1, len(eligible(self.local.view, envelope))))

    def _may_have_data_of(self, found: Anchored, replica: int) -> bool:
        """True if the replica can run here as far as its data goes: that is here, or nowhere yet.

        A node that has data is asked alone, in effect, whenever its replica is placed again. So data comes only to nodes that may
        be.
        """
        if not found.envelope.steering.leaves_data:
            return True
        is_open = may_be_asked_alone(self.local.view, found.object_id, self.local.peer)
        place = found.envelope.steering.place(replica)
        return is_open and self.local.traits.keeps_data(found.object_id) and (not place or is_at(place, self.local.peer))

    def _standing(
        self, found: Anchored, room: Room, left_over: float = 0.0, *, besides: ReplicaKey | None = None
    ) -> CandidateState:
        held = [one for one in self._holdings.bindings() if one.state != "superseded" and one.key != besides]
        replicas = Counter(one.object_id for one in held)
        owned = [of for of in replicas if (its := anchored(self.local.view, of)) is not None and its.owner == found.owner]
        return CandidateState(
            left_over=left_over,
            since_last_s=self._since_last_s(found.owner),
            holds_same=any((one.object_id, one.generation) == (found.object_id, found.generation) for one in held),
            held_of_owner=sum(replicas[of] for of in owned),
            owner=found.owner,
            closed=room.closed or self._is_kept_off(found.object_id) or not self.local.traits.accepts(found.object_id),
        )

    def _is_kept_off(self, object_id: ObjectId) -> bool:
        return self._counters.value(EVICTED + object_id.hex()) > self.local.wall_s()

    def keep_off(self, object_id: ObjectId) -> None:
        """Takes no replica of a workload for EVICTED_FOR_S, also after a restart.

        One that is deleted may come back as another.
        """
        if anchored(self.local.view, object_id) is not None:
            self._counters.raise_to(EVICTED + object_id.hex(), self.local.wall_s() + EVICTED_FOR_S)

    def _since_last_s(self, owner: str) -> float:
        """Returns the seconds since this node last took a replica of ``owner``, by the wall clock: a turn outlives this
        process.
        """
        last_s = self._counters.value(TAKEN + owner)
        return max(0.0, self.local.wall_s() - last_s) if last_s else float("inf")

    def _to_committee(self, parts: EpochParts, round: RoundId, sent: bytes) -> Effects:
        epoch = parts.key_epoch
        signed = self.local.sign(Telemetry(round=round, epoch=epoch.epoch, vector=sent))
        return [Send(PeerId(peer), signed) for peer in epoch.committee]

    def _is_for_us(self, sender: PeerId, opened: Open) -> bool:
        shard = Shard(opened.shard)
        ranked = self.local.ranking.may_coordinate(sender, shard, Term(opened.term))
        is_sound = self.local.takes(opened) and opened.round != COVER_ROUND and shard == shard_of(ObjectId(opened.object_id))
        return ranked and is_sound and self.local.peer in opened.candidates

    # marks

    def on_boxes(self, sender: PeerId, boxes: MarkBoxes) -> Effects:
        """Opens this node's mark. It needs no memory of the round, so a node that restarted since its commitment answers too."""
        try:
            opened = read_opening(boxes.open, self.local.cluster, by=sender)
        except (SignatureInvalid, WireInvalid):
            return []
        parts = self.local.parts_of(opened.epoch)
        if parts is None or not parts.key_epoch.seals_marks or not self._is_for_us(sender, opened):
            return []
        return self._marks.on_boxes(parts, opened, boxes, willing=self._is_willing(parts, opened, sender))

    def _is_willing(self, parts: EpochParts, opened: Open, coordinator: PeerId) -> bool:
        """True unless this node would now answer the opening with "never"."""
        found = anchored(self.local.view, ObjectId(opened.object_id))
        return found is not None and self._score(parts, found, opened, coordinator) != NEVER

    # offers

    def on_offer(self, sender: PeerId, offer: Offer) -> Effects:
        """Waits for the key shares, unless there is a reason to decline at once; a repeated offer gets the same answer."""
        try:
            opened = read_opening(offer.open, self.local.cluster, by=sender)
        except (SignatureInvalid, WireInvalid):
            return []
        round = RoundId(opened.round)
        if not self._is_for_us(sender, opened) or not set(offer.replicas) <= set(opened.replicas):
            return []
        if known := self._offers.get((round, offer.replicas)):
            return [known.answer] if known.answer and known.offer == offer else []
        held = [key for replica in offer.replicas if self._holdings.holds(key := opened.key_of(replica))]
        again = [effect for key in held for effect in self._holdings.renew_now(key)]
        if len(held) == len(offer.replicas):
            return [self._decline(sender, offer, round, reasons.ALREADY_BOUND), *again]
        found = anchored_in(self.local.view, ObjectId(opened.object_id), opened.epoch)
        if found is None or found.generation != opened.generation or not found.envelope.resources:
            return [self._decline(sender, offer, round, reasons.STALE)]
        deadline = self.local.now() + self.local.settings.offer_s
        self._offers[round, offer.replicas] = offered = _Offered(offer, opened, sender, found, deadline)
        _trim(self._offers)
        early = self._early.pop(round, {}).values()
        offered.shares = {one.member: one.share for one in early if one.part == found.envelope.resources}
        return [FetchContent(Digest(found.envelope.resources), workload=found.object_id), *again]

    def on_takeover(self, sender: PeerId, signed: Signed) -> Effects:
        """Asks the committee for the key of the resources, if the places are still free. Raises WireInvalid."""
        takeover, opened = read_takeover(signed, self.local.cluster)
        round, parts = RoundId(opened.round), self.local.parts_of(opened.epoch)
        is_ranked = self.local.ranking.may_coordinate(sender, Shard(opened.shard), Term(opened.term))
        is_in_time = self.local.wall_s() <= opened.expires_s <= self.local.latest_end_s()
        if parts is None or not is_ranked or not is_in_time or opened.candidates != (self.local.peer,):
            return []
        known = self._offers.get((round, opened.replicas))
        if known is not None and known.answer is not None:
            return [known.answer]
        found = anchored_in(self.local.view, ObjectId(opened.object_id), opened.epoch)
        if found is None or found.generation < opened.generation:
            return []  # it comes again
        checked = all(place.leaf.checked for place in takeover.places)
        offer = Offer(open=signed, transcript=transcript_of(signed), place=0, replicas=opened.replicas, checked=checked)
        if found.generation > opened.generation or not all(self.vacancies.has(place, found) for place in takeover.places):
            return [self._decline(sender, offer, round, reasons.STALE)]
        places, deadline_s = (
            dict(zip(opened.replicas, takeover.places, strict=True)),
            self.local.now() + self.local.settings.offer_s,
        )
        self._offers[round, opened.replicas] = known or _Offered(offer, opened, sender, found, deadline_s, places=places)
        _trim(self._offers)
        request = self.local.sign(TakeoverKeyRequest(takeover=signed, piece="resources"))
        fetch = FetchContent(Digest(found.envelope.resources), workload=found.object_id)
        return [fetch, *(Send(PeerId(peer), request) for peer in parts.key_epoch.committee)]

    def on_content(self, wanted: Digest, content: bytes | None) -> Effects:
        """Takes the sealed part of an offer."""
        effects: Effects = []
        for offered in list(self._offers.values()):
            if content is None or offered.answer or offered.found.envelope.resources != wanted:
                continue
            try:
                offered.part = decode(content, SealedPart)
            except WireInvalid:
                effects.append(self._answer(offered, self._declined(offered, reasons.KEY_UNAVAILABLE)))
                continue
            effects += self._try(offered)
        return effects

    def on_key_share(self, sender: PeerId, share: ContentKeyShare) -> Effects:
        """Takes one share of the key, from the committee member whose index it names."""
        round = RoundId(share.round)
        if share.piece != "resources" or not is_member(self.local, sender, share.member):
            return []
        waiting = [offered for (of, _), offered in self._offers.items() if of == round and not offered.answer]
        if not waiting and round in self._rounds:
            self._early.setdefault(round, {})[share.member] = share
            _trim(self._early)
        effects: Effects = []
        for offered in waiting:
            if share.part == offered.found.envelope.resources:
                offered.shares[share.member] = share.share
                effects += self._try(offered)
        return effects

    def tick(self) -> Effects:
        """Looks again at what waits for the view, asks again for missing parts, and declines what never became complete."""
        unseen, self._unseen = self._unseen, OrderedDict()
        effects: Effects = [effect for waiting in unseen.values() for effect in self.on_open(*waiting)]
        for offered in self._offers.values():
            if offered.answer is not None:
                continue
            if self.local.now() >= offered.deadline_s:
                effects.append(self._answer(offered, self._declined(offered, reasons.KEY_UNAVAILABLE)))
            elif offered.part is None:
                effects.append(FetchContent(Digest(offered.found.envelope.resources), workload=offered.found.object_id))
        return effects + self.vacancies.tick() + self._owner_news.tick(self._holdings.holds) + self.cover()

    def _try(self, offered: _Offered) -> Effects:
        unsealed = open_with(offered.part, offered.shares, "resources", ObjectId(offered.open.object_id))
        if unsealed is None:
            return []
        plain, key = unsealed
        try:
            resources = decode(plain, Resources)
        except WireInvalid:
            return [self._answer(offered, self._declined(offered, reasons.KEY_UNAVAILABLE))]
        if not offered.places and not is_asked_for(self.local, offered.open, resources, key):
            log.warning("round %s asked for resources that differ from its workload's", offered.open.round.hex()[:8])
            return [self._answer(offered, self._declined(offered, reasons.DEMAND_NOT_ANCHORED))]
        if not offered.places and not self._marks.allow(offered.open, offered.offer):
            log.warning("round %s: this node showed no mark for its offer", offered.open.round.hex()[:8])
            return [self._answer(offered, self._declined(offered, reasons.KEY_UNAVAILABLE))]
        if (refusal := self._rules.refusal(offered.coordinator, offered.open, offered.found, resources.needs)) is not None:
            return [self._answer(offered, self._declined(offered, refusal.reason))]
        promised = resources.total(overhead_bytes=self.local.traits.overhead_bytes(offered.found.envelope.selected_labels))
        if not all(self.vacancies.fits(place, offered.found, promised) for place in offered.places.values()):
            self.vacancies.give_up(offered.open.object_id)
            return [self._answer(offered, self._declined(offered, reasons.OUTGROWN))]
        effects: Effects = []
        try:
            with self._holdings.together():
                effects += [effect for place in offered.places.values() for effect in self.vacancies.use(place)]
                answer = self._reserve(offered, resources, promised)
        except StorageUnavailable as error:  # the reservations end by themselves
            log.error("an offer is declined: %s", error.message)
            answer = self._declined(offered, reasons.STORAGE_UNAVAILABLE)
        return [self._answer(offered, answer), *effects]

    def _reserve(self, offered: _Offered, resources: Resources, promised: Figures) -> Send:
        """Reserves as many of the replicas as there is exactly room for: capacity, then the journal, then the promise.

        What a quota or anti-affinity forbids by now is refused in the same words as what does not fit.
        """
        taken: list[int] = []
        salts: list[bytes] = []
        expires_s, reason = self.local.wall_s() + int(self.local.settings.reserve_s), reasons.CAPACITY_SHORT
        unable, share, before = False, self._share_max(offered.open), self._holdings.accepted_in(offered.open)
        room = self.rooms.of(offered.found.object_id)
        for replica in offered.offer.replicas:
            if len(before.union(taken, [replica])) > share:
                break
            key = offered.open.key_of(replica)
            if not self.lives.may_enter(key.object_id, (one.key for one in self._holdings.bindings())):
                unable = True
                break
            if self._is_promised(offered, key) or not self._may_have_data_of(offered.found, replica):
                continue
            if forbids(offered.found.envelope, self.local.traits, self._standing(offered.found, room, besides=key)):
                break
            if not self._has_needs(key, resources) or not self._take_room(key, promised, has_place=bool(offered.places)):
                unable = True
                break
            leaf = self._leaf(offered, replica)
            binding = self._binding(offered, key, leaf, resources, expires_s)
            if not self._is_journalled(binding, offered.found, held=offered.offer.held):
                unable, reason = True, reasons.STORAGE_UNAVAILABLE
                break
            taken.append(replica)
            salts.append(leaf.salt)
        refused_with = self.rooms.of(offered.found.object_id).free if unable else None
        self._recent.answered(offered.open, took=bool(taken), refused_with=refused_with)
        if not taken:
            return self._declined(offered, reason)
        if is_group(offered.found.envelope):
            self.holds.begin(RoundId(offered.open.round), offered.coordinator)
        log.info("round %s: %d of %d accepted", offered.open.round.hex()[:8], len(taken), len(offered.offer.replicas))
        accept = Accept(
            round=offered.open.round,
            offered=offered.offer.replicas,
            replicas=tuple(taken),
            salts=tuple(salts),
            expires_s=expires_s,
        )
        return self.local.send(offered.coordinator, accept)

    def _take_room(self, key: ReplicaKey, figures: Figures, *, has_place: bool) -> bool:
        """Reserves the room, if need be that which is kept for the workload. A place is not weighed against what is free."""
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

    def _is_promised(self, offered: _Offered, key: ReplicaKey) -> bool:
        """True if the replica is bound here, or has a place in a group: its coordinator may be appending that with the others."""
        is_held = is_group(offered.found.envelope) and self._holdings.reservation(key) is not None
        return is_held or self._holdings.holds(key)

    def _has_needs(self, key: ReplicaKey, resources: Resources) -> bool:
        """True if the replica would have here what it asks of the machine, and no other one has its ports."""
        needs = resources.needs
        given = self.local.traits.gives(key.object_id, needs)
        return given and (not needs.ports or self._holdings.ports_besides(key).isdisjoint(needs.ports))

    def _is_journalled(self, binding: Binding, found: Anchored, *, held: bool) -> bool:
        """A promise that the disk does not take is none: its room is free again."""
        try:
            if not found.envelope.trial:  # a question uses up no node's turn
                self._counters.raise_to(TAKEN + found.owner, self.local.wall_s())
            self.lives.enter(found.object_id)
            self._holdings.reserved(binding, held=held)
        except StorageUnavailable as error:
            log.error("a replica is declined: %s", error.message)
            self._capacity.release(binding.key)
            return False
        return True

    def _leaf(self, offered: _Offered, replica: int) -> Leaf:
        opened = offered.open
        return Leaf(
            salt=self.local.random.bytes(32),
            object_id=opened.object_id,
            generation=opened.generation,
            replica=replica,
            round=opened.round,
            epoch=opened.epoch,
            transcript=offered.offer.transcript,
            peer=self.local.peer,
            checked=offered.offer.checked,
        )

    def _binding(self, offered: _Offered, key: ReplicaKey, leaf: Leaf, resources: Resources, expires_s: int) -> Binding:
        return Binding(
            object_id=key.object_id,
            generation=key.generation,
            replica=key.replica,
            state="reserved",
            leaf=encode(leaf),
            resources=encode(resources),
            expires_s=expires_s,
            workload=offered.found.envelope.name,
            namespace=offered.found.envelope.namespace,
        )

    def _answer(self, offered: _Offered, answer: Send) -> Send:
        offered.answer = answer
        offered.shares.clear()
        return answer

    def _declined(self, offered: _Offered, reason: str) -> Send:
        return self._decline(offered.coordinator, offered.offer, RoundId(offered.open.round), reason)

    def _decline(self, to: PeerId, offer: Offer, round: RoundId, reason: str) -> Send:
        return self.local.send(to, Decline(round=round, replicas=offer.replicas, reason=reason))


def _trim(held: OrderedDict[Any, Any]) -> None:
    while len(held) > ROUNDS_HELD_MAX:
        held.popitem(last=False)
