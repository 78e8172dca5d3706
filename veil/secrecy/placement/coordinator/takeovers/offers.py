"""Offers waiting replicas to the nodes that have places for them, and makes leaves of what they accept.

Whatever goes wrong, the replica is left to an ordinary round. Home offers travel the same way, and
:mod:`veil.secrecy.placement.coordinator.steps.home` says to which nodes, and what follows a refusal.
"""

import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from veil.base.bounded_dict import BoundedDict
from veil.base.monitoring import metrics
from veil.base.types import ObjectId, PeerId, ReplicaKey, RoundId, Shard
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.placement.holders import HeldElsewhere
from veil.model.wire.placement.home import HomeOffer
from veil.model.wire.placement.rounds import REPLICAS_PER_ROUND_MAX, Accept, Bound, Decline, Leaf, Open
from veil.model.wire.placement.takeovers import Takeover
from veil.model.wire.signed import Signed
from veil.model.wire.steering import is_at
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.appends import WaitingLeaf
from veil.secrecy.placement.coordinator.conditions import Conditions
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.coordinator.proofs import TakeoverProof
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.coordinator.takeovers.places import KnownPlaces
from veil.secrecy.placement.effects import Effects, KeepTakeover, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.takeovers import POOL_MAX_S, are_allowed, can_take_over, places_of, read_takeover, transcript_of
from veil.secrecy.placement.rules.eligibility import (
    AnchoredWorkload,
    eligible_nodes,
    find_demand,
    find_workload,
    guarding_homes,
    is_guarded_at_home,
)
from veil.secrecy.placement.rules.home import NO_EPOCH
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX

log = logging.getLogger(__name__)

SENT_MAX = 4
"""How often a takeover is sent within ``offer_s``: the node and the members may not have read the new template yet."""


@dataclass(slots=True)
class _OpenTakeover:
    """Holds a takeover that waits for its answer. Times are monotonic."""

    signed: Signed
    open: Open
    checked: bool
    members: tuple[int, ...]
    base: int
    """The count of other nodes' appends when it was made."""
    until_s: float
    has_places: bool
    held: bool
    """True if other nodes still run its replicas."""
    again_s: float = 0.0
    withdrawn: set[int] = field(default_factory=set)

    @property
    def node(self) -> PeerId:
        return PeerId(self.open.candidates[0])

    @property
    def keys(self) -> list[ReplicaKey]:
        return [self.open.key_of(replica) for replica in self.open.replicas if replica not in self.withdrawn]


class HomeRefusal(NamedTuple):
    """Says which replicas of a home offer its node has not accepted, and why."""

    node: PeerId
    keys: list[ReplicaKey]
    reason: str


class TakeoverOffers:
    """Runs the takeovers of one coordinator. ``waiting`` returns the replicas of a workload that may be given a node now."""

    def __init__(
        self, local: Local, shards: Shards, conditions: Conditions, waiting: Callable[[AnchoredWorkload], list[ReplicaKey]]
    ) -> None:
        self.local = local
        self.places = KnownPlaces(local)
        self.awaiting: set[ReplicaKey] = set()
        """The replicas that need no round, because a place is about to fall vacant."""
        self.pooling: set[bytes] = set()
        """The namespaces in which a workload waits for a pool."""
        self._shards = shards
        self._conditions = conditions
        self._waiting = waiting
        self._open: dict[RoundId, _OpenTakeover] = {}
        self._refusals: list[HomeRefusal] = []
        self._outgrown = BoundedDict[ObjectId, int](ROUNDS_HELD_MAX)
        """The template of each workload that is larger than its predecessor. No further node needs to see its figures."""

    @property
    def keys(self) -> set[ReplicaKey]:
        """Returns the replicas that are offered."""
        return {key for offer in self._open.values() for key in offer.keys}

    def offered_at_home(self) -> set[bytes]:
        """Returns the workloads that have an open home offer."""
        return {offer.open.object_id for offer in self._open.values() if not offer.has_places}

    def opening_of(self, signer: PeerId, round: bytes) -> Open | None:
        """Returns the open takeover that ``signer`` answers, as an opening."""
        offer = self._open.get(RoundId(round))
        return offer.open if offer is not None and offer.node == signer else None

    def take_refusals(self) -> list[HomeRefusal]:
        """Returns the home offers that have left replicas since the last call."""
        refusals = self._refusals
        self._refusals = []
        return refusals

    def withdraw(self, key: ReplicaKey) -> None:
        """Takes a replica out of its offers; an acceptance of it that still comes is not used."""
        for offer in self._open.values():
            if key in offer.keys:
                offer.withdrawn.add(key.replica)

    def tick(self) -> Effects:
        """Ends the takeovers that got no answer, makes new ones, and sends those that are due."""
        now = self.local.now()
        parts = self.local.epoch
        self.awaiting = set()
        self.pooling = set()
        for round in [round for round, offer in self._open.items() if now >= offer.until_s]:
            self._note_refusal(self._open.pop(round), reasons.KEY_UNAVAILABLE)
        for heir in self.places.heirs():
            workload = find_workload(self.local.view, heir)
            if workload is not None and parts is not None and self._may_take_over(workload, parts.key_epoch):
                self._offer(workload, parts.key_epoch)
        return self.send_due()

    def send_due(self) -> Effects:
        """Sends the offers that are new, or have had no answer for a while."""
        now = self.local.now()
        due = [offer for offer in self._open.values() if now >= offer.again_s]
        for offer in due:
            offer.again_s = now + self.local.settings.offer_s / SENT_MAX
        return [Send(offer.node, offer.signed) for offer in due]

    def _may_take_over(self, workload: AnchoredWorkload, epoch: KeyEpoch) -> bool:
        """True if the workload may take over places now. It needs its demand in this epoch, which brings its key shares."""
        is_sealed = find_demand(self.local.view, workload.object_id, epoch.epoch) is not None
        is_outgrown = self._outgrown.get(workload.object_id) == workload.generation
        can_be_appended = are_allowed(self.local.view) and not self.local.standby.stands
        return is_sealed and not is_outgrown and can_be_appended and can_take_over(workload.envelope)

    def _offer(self, workload: AnchoredWorkload, epoch: KeyEpoch) -> None:
        waiting = self._waiting(workload)
        heir = workload.object_id
        vacant = self.places.vacant(heir) if waiting else []
        eligible_peers = eligible_nodes(self.local.view, workload.envelope) if vacant else set()
        by_node: dict[PeerId, dict[int, Bound]] = {}
        for place in vacant:
            node = PeerId(place.leaf.peer)
            key = _first_for(workload, waiting, node) if node in eligible_peers and not self.local.is_gone(node) else None
            if key is not None and len(by_node.get(node, ())) < REPLICAS_PER_ROUND_MAX:
                by_node.setdefault(node, {})[key.replica] = place
                waiting.remove(key)
                self.places.use(heir, place)
        for places in by_node.values():
            self._begin(workload, epoch, dict(sorted(places.items())))
        self.awaiting.update(waiting[: self.places.ending_count(heir)])
        if self.places.awaits_pool(heir):  # only what queued anyway, and once: no home node holds a replica back for good
            queued = [key for key in waiting if self._conditions.queued_for_s(key) < POOL_MAX_S]
            self.awaiting.update(queued)
            self.pooling.update(key.namespace_id for key in queued)

    def _begin(self, workload: AnchoredWorkload, epoch: KeyEpoch, places: dict[int, Bound]) -> None:
        settings = self.local.settings
        takeover = Takeover(
            term=self.local.ranking.term(),
            object_id=workload.object_id,
            generation=workload.generation,
            replicas=tuple(places),
            epoch=epoch.epoch,
            places=tuple(places.values()),
            expires_s=self.local.wall_s() + int(settings.round_s),
        )
        self._add(takeover, members=len(epoch.committee))

    def offer_at_home(self, workload: AnchoredWorkload, node: PeerId, replicas: tuple[int, ...], *, held: bool) -> None:
        """Makes a home offer, for :meth:`send_due`. The workload's guards must be known: its home nodes, or a committee."""
        parts = None if is_guarded_at_home(self.local.view, workload.envelope) else self.local.epoch
        offer = HomeOffer(
            term=self.local.ranking.term(),
            object_id=workload.object_id,
            generation=workload.generation,
            replicas=replicas,
            epoch=parts.key_epoch.epoch if parts else NO_EPOCH,
            node=node,
            held=held,
            expires_s=self.local.wall_s() + int(self.local.settings.round_s),
            nonce=self.local.random.bytes(16),
        )
        self._add(offer, members=len(parts.key_epoch.committee) if parts else 0)

    def _add(self, takeover: Takeover | HomeOffer, *, members: int) -> None:
        signed = self.local.sign(takeover)
        opened = read_takeover(signed, self.local.cluster)[1]
        places = places_of(takeover).values()
        self._open[RoundId(opened.round)] = _OpenTakeover(
            signed=signed,
            open=opened,
            checked=all(place.leaf.checked for place in places),
            members=tuple(range(1, members + 1)),
            base=self._shards.foreign_appends(Shard(opened.shard)),
            until_s=self.local.now() + self.local.settings.offer_s,
            has_places=bool(places),
            held=isinstance(takeover, HomeOffer) and takeover.held,
        )
        log.info("%s %s of %d replicas", "takeover" if places else "home offer", opened.round.hex()[:8], len(opened.replicas))

    def on_accept(self, signer: PeerId, accept: Accept) -> tuple[list[WaitingLeaf], Effects]:
        """Returns the leaves of what a node has accepted."""
        offer = self._take_answered(signer, accept.round, "Placed")
        if offer is None:
            return [], []
        if not set(accept.replicas) <= set(offer.open.replicas) or len(accept.salts) != len(accept.replicas):
            self._note_refusal(offer, reasons.CAPACITY_SHORT)
            return [], []
        proof = TakeoverProof(offer.signed, offer.members, offer.has_places)
        accepted = zip(accept.replicas, accept.salts, strict=True)
        leaves = [_make_leaf(offer, replica, salt) for replica, salt in accepted if replica not in offer.withdrawn]
        offer.withdrawn.update(accept.replicas)
        self._note_refusal(offer, reasons.CAPACITY_SHORT)
        waiting = [WaitingLeaf(Accepted(leaf, accept.expires_s, proof), offer.base, offer.held) for leaf in leaves]
        return waiting, [KeepTakeover(RoundId(accept.round), offer.signed)]

    def on_decline(self, signer: PeerId, decline: Decline) -> None:
        offer = self._take_answered(signer, decline.round, "Declined")
        if offer is None:
            return
        self._note_refusal(offer, decline.reason)
        if decline.reason == reasons.OUTGROWN:
            self._outgrown[ObjectId(offer.open.object_id)] = offer.open.generation

    def on_held_elsewhere(self, signer: PeerId, held: HeldElsewhere) -> Effects:
        """Ends an offer for which a guarding home node gives no key, and shows the ends of replicas that run at most once."""
        offer = self._open.get(RoundId(held.round))
        if offer is None or signer not in guarding_homes(self.local.view, offer.open.object_id):
            return []
        del self._open[RoundId(held.round)]
        offer.withdrawn.update(set(offer.open.replicas) - set(held.replicas))
        self._note_refusal(offer, reasons.HELD_ELSEWHERE)
        ends = dict(held.ended)
        effects: Effects = []
        for key in offer.keys:
            if key.replica in ends:
                effects += self._conditions.show_end(key, has_succeeded=ends[key.replica])
        return effects

    def _note_refusal(self, offer: _OpenTakeover, reason: str) -> None:
        if not offer.has_places and offer.keys:
            self._refusals.append(HomeRefusal(offer.node, offer.keys, reason))

    def _take_answered(self, signer: PeerId, round: bytes, outcome: str) -> _OpenTakeover | None:
        offer = self._open.get(RoundId(round))
        if offer is None or offer.node != signer:
            return None
        metrics.ROUNDS.labels("takeover" if offer.has_places else "home", outcome).inc()
        return self._open.pop(RoundId(round))


def _first_for(workload: AnchoredWorkload, waiting: list[ReplicaKey], node: PeerId) -> ReplicaKey | None:
    """Returns the replica that gets a place on ``node``: one whose data is there, else one without data."""
    places = [(key, workload.envelope.steering.place(key.replica)) for key in waiting]
    with_data = (key for key, place in places if place and is_at(place, node))
    return next(with_data, None) or next((key for key, place in places if not place), None)


def _make_leaf(offer: _OpenTakeover, replica: int, salt: bytes) -> Leaf:
    opened = offer.open
    return Leaf(
        salt=salt,
        object_id=opened.object_id,
        generation=opened.generation,
        replica=replica,
        round=opened.round,
        epoch=opened.epoch,
        transcript=transcript_of(offer.signed),
        peer=offer.node,
        checked=offer.checked,
    )
