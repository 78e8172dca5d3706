"""A committee member holds shares of content keys, and lets a sealed part be opened by the node that a round chose.

It asks nobody whom the round chose: it combines the partials itself. Each of them is signed by a committee member that
checked the round, and names the transcript of exactly this opening and these inputs, so that a coordinator cannot show the
decision of one workload's round to get at another's resources. Where marks are sealed, it is shown the parts of that one
node's mark. Any number of nodes may be marked, so it counts those that it serves in a round.

A takeover needs no decision (:mod:`veil.placement.log.takeovers`). A member lets each place serve one replica.

Neither is enough: the replica must also lack a holder (:mod:`veil.placement.committee.holders`).
"""

import logging
from collections import OrderedDict
from dataclasses import dataclass

from veil.errors import CiphertextInvalid, FheUnavailable, SignatureInvalid, Untrusted, WireInvalid
from veil.fhe.sharing import SHARE_BYTES
from veil.placement.committee.holders import KnownHolders
from veil.placement.effects import Effects, FetchContent
from veil.placement.local import Local
from veil.placement.log import takeovers
from veil.placement.log.bindings import is_bound
from veil.placement.log.leaves import hash_of
from veil.placement.messages import read_commits, read_round
from veil.placement.ports import EpochParts
from veil.placement.rules.decision import shown_max
from veil.placement.rules.eligibility import anchored, anchored_in
from veil.placement.rules.groups import is_trial
from veil.placement.rules.marks import check_claim, transcript_of
from veil.placement.rules.ranking import shard_of
from veil.placement.settings import ROUNDS_HELD_MAX
from veil.store.organisations import is_among, organisations_for
from veil.types import Digest, ObjectId, PeerId, ReplicaKey, RoundId, Shard, Term
from veil.wire.codec import decode
from veil.wire.nodes import KeyEpoch
from veil.wire.objects import SealedPart
from veil.wire.placement.marks import MarkKeyRequest
from veil.wire.placement.rounds import AnyBound, ContentKeyShare, KeyRequest, Leaf, Open
from veil.wire.placement.takeovers import TakeoverKeyRequest
from veil.wire.sealed import share_label

log = logging.getLogger(__name__)

DECISIONS_REMEMBERED_MAX = 4096
"""How many decisions a member remembers to have given keys for (64 bytes each): more than are made while an append becomes
final.
"""


AnyKeyRequest = KeyRequest | MarkKeyRequest | TakeoverKeyRequest


@dataclass(frozen=True, slots=True)
class _Granted:
    """A request that was checked and waits for its sealed part."""

    opened: Open
    winner: PeerId
    piece: str
    leaf: Leaf | None
    """The leaf by which the winner holds a replica; None for the key of the resources."""
    until_s: float


@dataclass(frozen=True, slots=True)
class _Early:
    """A request for a template's key whose leaf does not count here yet: the coordinator sees its append first."""

    sender: PeerId
    request: AnyKeyRequest
    bound: AnyBound
    until_s: float


class KeyKeeper:
    """Answers KeyRequests. A refused one is not answered: the winner's and the coordinator's time limits end the wait."""

    def __init__(self, local: Local, holders: KnownHolders) -> None:
        self.local = local
        self._holders = holders
        self._waiting: OrderedDict[tuple[Digest, PeerId, RoundId], _Granted] = OrderedDict()
        self._early: OrderedDict[tuple[RoundId, PeerId], _Early] = OrderedDict()
        self._parts: OrderedDict[Digest, bytes] = OrderedDict()
        self._chosen: OrderedDict[RoundId, set[PeerId]] = OrderedDict()
        self._counted: OrderedDict[tuple[Digest, PeerId], None] = OrderedDict()
        """Decisions and takeovers that counted here, by transcript and winner."""
        self._taken: OrderedDict[Digest, ReplicaKey] = OrderedDict()
        """The replica that has taken over each place, by the hash of its leaf."""

    def on_key_request(self, sender: PeerId, request: AnyKeyRequest, *, may_wait: bool = True) -> Effects:
        """Gives a share to the winner. A request that is ahead of this node's view of the log waits for it, for ``offer_s``."""
        until = self.local.now() + self.local.settings.offer_s
        bound = request.bound
        try:
            if isinstance(request, TakeoverKeyRequest):
                opened = self._check_takeover(sender, request)
                winner = PeerId(opened.candidates[0])
            else:
                opened, winner = self._check(sender, request), PeerId(request.winner)
            if may_wait and request.piece == "template" and bound is not None and not is_bound(self.local, bound, final=True):
                self._early[RoundId(opened.round), winner] = _Early(sender, request, bound, until)
                while len(self._early) > ROUNDS_HELD_MAX:
                    self._early.popitem(last=False)
                return []
            wanted = Digest(self._part_of(opened, winner, request))
        except (SignatureInvalid, WireInvalid, CiphertextInvalid, FheUnavailable, Untrusted) as error:
            log.warning("no key share for a request of %s: %s", sender.hex()[:16], error.message)
            return []
        if not is_trial(self.local.view, ObjectId(opened.object_id)):
            self._holders.endorser.grant(opened, winner)
        leaf = bound.leaf if bound is not None and request.piece == "template" else None
        self._waiting[wanted, winner, RoundId(opened.round)] = _Granted(opened, winner, request.piece, leaf, until)
        while len(self._waiting) > ROUNDS_HELD_MAX:
            self._waiting.popitem(last=False)
        return self._serve(wanted, opened)

    def _serve(self, wanted: Digest, opened: Open) -> Effects:
        part = self._parts.get(wanted)
        return [FetchContent(wanted, workload=opened.object_id)] if part is None else self.on_content(wanted, part)

    @property
    def waits_for_chain(self) -> bool:
        """True if a request waits for its leaf to count."""
        return bool(self._early)

    def chosen(self, round: RoundId) -> frozenset[PeerId]:
        """Returns the nodes that ``round`` decided for and that this member was asked to give keys to."""
        return frozenset(self._chosen.get(round, ()))

    def tick(self) -> Effects:
        """Serves the requests that waited for a part, a leaf or a holder's end, and forgets those that are over."""
        now = self.local.now()
        for key in [key for key, granted in self._waiting.items() if now > granted.until_s]:
            del self._waiting[key]
        effects: Effects = [effect for key, one in list(self._waiting.items()) for effect in self._serve(key[0], one.opened)]
        for of, early in list(self._early.items()):
            if now > early.until_s or is_bound(self.local, early.bound, final=True):
                del self._early[of]
                effects += self.on_key_request(early.sender, early.request, may_wait=False)
        return effects

    def on_content(self, wanted: Digest, content: bytes | None) -> Effects:
        """Sends key shares once the sealed part that a granted request waits for has come."""
        keys = [key for key in self._waiting if key[0] == wanted]
        if content is None or not keys:
            return []
        self._parts[wanted] = content
        while len(self._parts) > ROUNDS_HELD_MAX:
            self._parts.popitem(last=False)
        effects: Effects = []
        for key in keys:
            if self._is_needed(self._waiting[key]):
                effects += self._give(wanted, content, self._waiting.pop(key))
        return effects

    def _is_needed(self, granted: _Granted) -> bool:
        """True if this member knows that no other node holds what the key is for."""
        if self._holders.is_listening:
            return False
        if granted.leaf is None:
            return not self._holders.held_before(granted.opened)
        return not (self._holders.would_forget(granted.leaf) or self._holders.is_held_by_another(granted.leaf))

    def _give(self, wanted: Digest, content: bytes, granted: _Granted) -> Effects:
        parts = self.local.parts_of(granted.opened.epoch)
        if parts is None or self.local.now() > granted.until_s:
            return []
        try:
            part = decode(content, SealedPart)
            index = list(parts.key_epoch.committee).index(self.local.peer)
            sound = (part.object_id, part.epoch, part.piece) == (granted.opened.object_id, granted.opened.epoch, granted.piece)
            if not sound:
                raise Untrusted("the sealed part belongs to another object, epoch or piece")
            life = self.local.view.life(ObjectId(part.object_id))
            share = _share_in(self.local.identity.open(part.shares[index]), part, parts.key_epoch, life)
        except (Untrusted, ValueError, IndexError) as error:
            log.warning("no key share of part %s: %s", wanted.hex()[:8], error)
            return []
        reply = ContentKeyShare(round=granted.opened.round, piece=part.piece, part=wanted, member=index + 1, share=share)
        return [self.local.send(granted.winner, reply)]

    # what must hold

    def _check(self, sender: PeerId, request: KeyRequest | MarkKeyRequest) -> Open:
        """Returns the opening of a round that chose the request's winner. Raises Untrusted with the reason."""
        opened, inputs = read_round(self.local, request.open, request.inputs)
        read_commits(self.local, opened, inputs)
        parts = self.local.parts_of(opened.epoch)
        if parts is None or self.local.peer not in parts.key_epoch.committee:
            raise Untrusted("this node is not in the round's committee")
        shard = Shard(opened.shard)
        ranked = self.local.ranking.may_coordinate(sender, shard, Term(opened.term))
        if sender != request.open.signer or not ranked or shard != shard_of(ObjectId(opened.object_id)):
            raise Untrusted("the request is not from a coordinator of the shard")
        if request.piece == "resources" and self.local.wall_s() > opened.expires_s:
            raise Untrusted("the round is over")
        self._check_choice(parts, opened, request)
        return opened

    def _check_takeover(self, sender: PeerId, request: TakeoverKeyRequest) -> Open:
        """Returns a takeover as an opening. Its places were checked when the resources were asked for, or are now."""
        takeover, opened = takeovers.read_takeover(request.takeover, self.local.cluster)
        coordinator = PeerId(request.takeover.signer)
        checked = takeovers.transcript_of(request.takeover), PeerId(opened.candidates[0])
        parts, found = self.local.parts_of(opened.epoch), anchored(self.local.view, ObjectId(opened.object_id))
        if parts is None or self.local.peer not in parts.key_epoch.committee or found is None:
            raise Untrusted("this node is not in the committee, or does not know the workload")
        shard, term = Shard(opened.shard), Term(opened.term)
        if sender not in (coordinator, *opened.candidates) or not self.local.ranking.may_coordinate(coordinator, shard, term):
            raise Untrusted("the takeover is not from a coordinator of the shard")
        if request.piece == "resources" and not self.local.wall_s() <= opened.expires_s <= self.local.latest_end_s():
            raise Untrusted("the takeover is over")
        taking = {hash_of(place.leaf): opened.key_of(one) for place, one in zip(takeover.places, opened.replicas, strict=True)}
        if any(self._taken.get(place, key) != key for place, key in taking.items()):
            raise Untrusted("another replica has taken over the place")
        if checked not in self._counted:  # not by its round: an opening of the oldest form can take any name
            if not self.local.serves_term(term) or not self.local.may_act(coordinator, shard, term):
                raise Untrusted("it is of another term, or a coordinator of a higher rank answers")
            takeovers.check_places(self.local, takeover, found)
        self._taken |= taking
        self._counted[checked] = None
        self._forget_oldest()
        return opened

    def _forget_oldest(self) -> None:
        for remembered in (self._counted, self._chosen, self._taken):
            while len(remembered) > DECISIONS_REMEMBERED_MAX:
                remembered.popitem(last=False)

    def _check_choice(self, parts: EpochParts, opened: Open, request: KeyRequest | MarkKeyRequest) -> None:
        """Members that come back after an unchecked decision do not undo it: its winner still gets the template's key."""
        winner, round = PeerId(request.winner), RoundId(opened.round)
        decision = transcript_of(request), winner
        counted = decision in self._counted
        cannot_check = self.local.cannot_check(round)
        check_claim(self.local.cluster, parts, opened, request, lambda *of: counted or cannot_check(*of))
        if len(self.chosen(round) | {winner}) > shown_max(len(opened.replicas)):
            raise Untrusted("the round has shown the resources to as many nodes as it may")
        self._counted[decision] = None
        self._chosen.setdefault(round, set()).add(winner)
        self._forget_oldest()

    def _part_of(self, opened: Open, winner: PeerId, request: AnyKeyRequest) -> bytes:
        """Returns the digest of the part whose key is asked for. Raises Untrusted with the reason."""
        found = anchored_in(self.local.view, ObjectId(opened.object_id), opened.epoch)
        if found is None or found.generation != opened.generation:
            raise Untrusted("the chain has a different generation")
        row = self.local.view.nodes().by_peer.get(winner)
        if not is_among(row, organisations_for(self.local.view, found.envelope)):
            raise Untrusted("the winner belongs to none of the organisations that may run the workload")
        if request.piece == "resources":
            wanted = found.envelope.resources
        elif found.envelope.trial:
            raise Untrusted("a trial is never run")
        else:
            wanted = found.envelope.template
            bound = request.bound
            leaf = bound.leaf if bound else None
            if bound is None or leaf is None or not is_bound(self.local, bound, final=True):
                raise Untrusted("the leaf does not count: not appended, not deep enough, or not signed by two coordinators")
            named = (leaf.peer, leaf.object_id, leaf.generation, leaf.round)
            expected = (winner, opened.object_id, opened.generation, opened.round)
            if named != expected or leaf.replica not in opened.replicas:
                raise Untrusted("the leaf does not match the request")
        if not wanted:
            raise Untrusted("the workload has no such part")
        return wanted


def _share_in(plaintext: bytes, part: SealedPart, epoch: KeyEpoch, life: bytes) -> bytes:
    """Returns the share in a box of ``part``. Raises Untrusted for anything else.

    The owner chooses the box. It may have copied another object's share, or this node's mark or share of the epoch's key.
    """
    if not plaintext.startswith(share_label(part.object_id, part.piece, life, always=epoch.seals_marks)):
        raise Untrusted("the box was not made for this object and piece, in this life of its namespace")
    share = plaintext.removeprefix(share_label(part.object_id, part.piece, life, always=True))
    if len(share) != SHARE_BYTES:
        raise Untrusted("the box holds something other than a share of this part's key")
    return share
