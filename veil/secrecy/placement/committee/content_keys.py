"""A committee member holds shares of content keys, and gives them to the node that a round chose.

A *content key* opens one sealed part of a workload: its exact resources, or its template. The member finds the winner by
combining the partial decryptions itself. Each partial is signed by a member that checked the round, and names that round's
transcript. So a coordinator cannot use one workload's decision to get another's resources. Where marks are sealed, the member
sees only the parts of the winner's mark. Any number of nodes may be marked, so it limits how many it serves in a round.

A takeover needs no decision (:mod:`veil.secrecy.placement.log.takeovers`). A member lets each place serve one replica.

Where home nodes guard a workload (:mod:`veil.secrecy.placement.rules.home`), the committee gives nothing. The first home node
that is not gone gives the whole key, to an eligible node of the owner, however that was chosen. Home nodes share no journal. So
for replicas that run at most once, only the first of those to which the part was sealed gives it. If a reset has cost that
node its journal, it reports the replicas of older templates as ended.

In all cases the replica must have no other holder (:mod:`veil.secrecy.placement.committee.holders`).
"""

import logging
from dataclasses import dataclass

from veil.base.bounded_dict import BoundedDict
from veil.base.types import Digest, ObjectId, PeerId, ReplicaKey, RoundId, Shard, Term
from veil.errors import CiphertextInvalid, FheUnavailable, Forbidden, SignatureInvalid, Untrusted, WireInvalid
from veil.model.store.organisations import is_among, organisations_for
from veil.model.wire.codec import decode
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.objects import SealedPart
from veil.model.wire.placement.holders import HeldElsewhere
from veil.model.wire.placement.home import HomeKeyRequest, HomeOffer
from veil.model.wire.placement.marks import MarkKeyRequest
from veil.model.wire.placement.rounds import ContentKeyShare, KeyRequest, Leaf, Open
from veil.model.wire.placement.takeovers import TakeoverKeyRequest
from veil.model.wire.sealed import home_key, share_label
from veil.secrecy.fhe.sharing import SHARE_BYTES, split_secret
from veil.secrecy.placement.committee.holders import KnownHolders
from veil.secrecy.placement.effects import Effects, FetchContent
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log import takeovers
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.messages import read_commits, read_round
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.decision import shown_max
from veil.secrecy.placement.rules.eligibility import find_workload, find_workload_in_epoch, guarding_homes, runs_once
from veil.secrecy.placement.rules.groups import is_trial
from veil.secrecy.placement.rules.home import NO_EPOCH, own_nodes
from veil.secrecy.placement.rules.marks import check_claim, transcript_of
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX

log = logging.getLogger(__name__)

DECISIONS_REMEMBERED_MAX = 4096
"""How many verified decisions a member remembers (64 bytes each): more than are made while an append becomes final."""


AnyKeyRequest = KeyRequest | MarkKeyRequest | TakeoverKeyRequest | HomeKeyRequest


@dataclass(frozen=True, slots=True)
class _Grant:
    """A request that was checked and waits for its sealed part."""

    opened: Open
    winner: PeerId
    piece: str
    leaf: Leaf | None
    """The leaf by which the winner holds a replica; None for the key of the resources."""
    until_s: float
    coordinator: PeerId | None
    """The coordinator that waits for the answer to an offer, where a home node is asked."""


@dataclass(frozen=True, slots=True)
class _EarlyRequest:
    """A request that arrived before this node saw the workload's template, or the leaf's append."""

    sender: PeerId
    request: AnyKeyRequest
    opened: Open
    until_s: float


class KeyKeeper:
    """Answers KeyRequests. A refused one is not answered: the winner's and the coordinator's time limits end the wait."""

    def __init__(self, local: Local, holders: KnownHolders) -> None:
        self.local = local
        self._holders = holders
        self._grants = BoundedDict[tuple[Digest, PeerId, RoundId], _Grant](ROUNDS_HELD_MAX)
        self._early = BoundedDict[tuple[RoundId, PeerId], _EarlyRequest](ROUNDS_HELD_MAX)
        self._parts = BoundedDict[Digest, bytes](ROUNDS_HELD_MAX)
        self._winners = BoundedDict[RoundId, set[PeerId]](DECISIONS_REMEMBERED_MAX)
        self._verified = BoundedDict[tuple[Digest, PeerId], None](DECISIONS_REMEMBERED_MAX)
        """The decisions and takeovers that this member has verified, by transcript and winner."""
        self._successors = BoundedDict[Digest, ReplicaKey](DECISIONS_REMEMBERED_MAX)
        """The replica that has taken over each place, by the hash of its leaf."""

    def on_key_request(self, sender: PeerId, request: AnyKeyRequest, *, may_wait: bool = True) -> Effects:
        """Gives a share to the winner. A request that is ahead of this node's view of the chain waits for it, for ``offer_s``."""
        until_s = self.local.now() + self.local.settings.offer_s
        try:
            opened = self._read(sender, request)
            winner = PeerId(request.winner if isinstance(request, KeyRequest | MarkKeyRequest) else opened.candidates[0])
            if may_wait and self._is_ahead(request, opened):
                self._early[RoundId(opened.round), winner] = _EarlyRequest(sender, request, opened, until_s)
                return []
            if not self._is_guard_for(request, opened):
                return []
            if isinstance(request, TakeoverKeyRequest):
                self._check_takeover(request)
            digest = Digest(self._requested_part(opened, winner, request))
        except (SignatureInvalid, WireInvalid, CiphertextInvalid, FheUnavailable, Untrusted) as error:
            log.warning("no key share for a request of %s: %s", sender.hex()[:16], error.message)
            return []
        if isinstance(request, HomeKeyRequest) and (report := self._report_holders(request, opened)):
            return report
        if not (isinstance(request, HomeKeyRequest) and runs_once(self.local.view, ObjectId(opened.object_id))):
            self._grant(opened, winner)  # otherwise the part has to say first that it is this node's task
        leaf = request.bound.leaf if request.bound is not None and request.piece == "template" else None
        coordinator = PeerId(request.coordinator) if isinstance(request, HomeKeyRequest) and request.bound is None else None
        self._grants[digest, winner, RoundId(opened.round)] = _Grant(opened, winner, request.piece, leaf, until_s, coordinator)
        return self._serve(digest, opened)

    def _grant(self, opened: Open, winner: PeerId) -> None:
        if not is_trial(self.local.view, ObjectId(opened.object_id)):
            self._holders.endorser.grant(opened, winner)

    def _read(self, sender: PeerId, request: AnyKeyRequest) -> Open:
        """Returns what a request is about, as an opening. That of a round is checked too, because that needs no newer view."""
        if isinstance(request, TakeoverKeyRequest):
            opened = takeovers.read_takeover(request.takeover, self.local.cluster)[1]
            coordinator = PeerId(request.takeover.signer)
            is_ranked = self.local.ranking.may_coordinate(coordinator, Shard(opened.shard), Term(opened.term))
            if sender not in (coordinator, *opened.candidates) or not is_ranked:
                raise Untrusted("the takeover is not from a coordinator of the shard")
            return opened
        if not isinstance(request, HomeKeyRequest):
            return self._check_round(sender, request)
        if sender not in own_nodes(self.local.view, ObjectId(request.object_id)):
            raise Untrusted("the node is not the owner's")
        return Open(
            round=request.round,
            shard=shard_of(ObjectId(request.object_id)),
            term=self.local.ranking.term(),
            object_id=request.object_id,
            generation=request.generation,
            replicas=request.replicas,
            epoch=NO_EPOCH,
            circuit="",
            demand=bytes(32),
            candidates=(sender,),
            expires_s=self.local.wall_s(),
        )

    def _is_ahead(self, request: AnyKeyRequest, opened: Open) -> bool:
        """True if this node has yet to read the leaf, or the template of an offer that came without a round."""
        if request.piece == "template" and request.bound is not None:
            return not is_bound(self.local, request.bound, final=True)
        workload = find_workload(self.local.view, ObjectId(opened.object_id))
        is_unread = workload is None or workload.generation < opened.generation
        return is_unread and isinstance(request, TakeoverKeyRequest | HomeKeyRequest)

    def _is_guard_for(self, request: AnyKeyRequest, opened: Open) -> bool:
        """True if the request is for those that guard the workload, and among home nodes for this one."""
        homes = guarding_homes(self.local.view, opened.object_id)
        if not isinstance(request, HomeKeyRequest):
            return not homes
        is_single = runs_once(self.local.view, ObjectId(opened.object_id))
        return self.local.peer in homes if is_single else self.local.acts_among(homes)

    def _report_holders(self, request: HomeKeyRequest, opened: Open) -> Effects:
        """Tells the coordinator which of the offered replicas need no node, as a member does in a round."""
        held = self._holders.held_before(opened) if request.bound is None else ()
        if not held:
            return []
        report = HeldElsewhere(round=opened.round, replicas=held, ended=self._holders.ended_before(opened))
        return [self.local.send(PeerId(request.coordinator), report)]

    def _serve(self, digest: Digest, opened: Open) -> Effects:
        part = self._parts.get(digest)
        return [FetchContent(digest, workload=opened.object_id)] if part is None else self.on_content(digest, part)

    @property
    def waits_for_chain(self) -> bool:
        """True if a request waits for its template, or for its leaf to count."""
        return bool(self._early)

    def winners_of(self, round: RoundId) -> frozenset[PeerId]:
        """Returns the nodes that ``round`` decided for and that this member was asked to give keys to."""
        return frozenset(self._winners.get(round, ()))

    def tick(self) -> Effects:
        """Serves the requests that waited for a part, a leaf or a holder's end, and forgets those that are over."""
        now = self.local.now()
        for key in [key for key, grant in self._grants.items() if now > grant.until_s]:
            del self._grants[key]
        effects: Effects = []
        for (digest, _, _), grant in list(self._grants.items()):
            effects += self._serve(digest, grant.opened)
        for early_key, early in list(self._early.items()):
            if now > early.until_s or not self._is_ahead(early.request, early.opened):
                del self._early[early_key]
                effects += self.on_key_request(early.sender, early.request, may_wait=False)
        return effects

    def on_content(self, digest: Digest, content: bytes | None) -> Effects:
        """Sends key shares once the sealed part that a granted request waits for has come."""
        keys = [key for key in self._grants if key[0] == digest]
        if content is None or not keys:
            return []
        self._parts[digest] = content
        effects: Effects = []
        for key in keys:
            if self._has_no_rival(self._grants[key]):
                effects += self._send_share(digest, content, self._grants.pop(key))
        return effects

    def _has_no_rival(self, grant: _Grant) -> bool:
        """True if this member knows that no other node holds what the key is for."""
        if self._holders.listens_for(grant.opened.object_id):
            return False
        if grant.leaf is None:
            return not self._holders.held_before(grant.opened)
        return not (self._holders.would_forget(grant.leaf) or self._holders.is_held_by_another(grant.leaf))

    def _send_share(self, digest: Digest, content: bytes, grant: _Grant) -> Effects:
        if self.local.now() > grant.until_s:
            return []
        try:
            part = decode(content, SealedPart)
            if (part.object_id, part.epoch, part.piece) != (grant.opened.object_id, grant.opened.epoch, grant.piece):
                raise Untrusted("the sealed part belongs to another object, epoch or piece")
            if part.epoch == NO_EPOCH and runs_once(self.local.view, ObjectId(part.object_id)):
                if part.homes[0][0] != self.local.peer:
                    return []
                if self.local.may_have_run(ObjectId(part.object_id), grant.opened.generation):
                    return self._report_lost(grant)
                self._grant(grant.opened, grant.winner)
            member, share = self._whole_key(digest, part, grant) if part.epoch == NO_EPOCH else self._own_share(part)
        except (Forbidden, Untrusted, ValueError, IndexError) as error:
            log.warning("no key share of part %s: %s", digest.hex()[:8], error)
            return []
        reply = ContentKeyShare(round=grant.opened.round, piece=part.piece, part=digest, member=member, share=share)
        return [self.local.send(grant.winner, reply)]

    def _report_lost(self, grant: _Grant) -> Effects:
        """Tells the coordinator that the offered replicas, of which this node hears no holder, get no node."""
        replicas = grant.opened.replicas
        report = HeldElsewhere(round=grant.opened.round, replicas=replicas, ended=tuple((replica, False) for replica in replicas))
        return [self.local.send(grant.coordinator, report)] if grant.coordinator else []

    def _own_share(self, part: SealedPart) -> tuple[int, bytes]:
        """Returns this member's number and its share. Raises Untrusted, ValueError, IndexError."""
        parts = self.local.parts_of(part.epoch)
        if parts is None:
            raise Untrusted("its key epoch has ended")
        index = list(parts.key_epoch.committee).index(self.local.peer)
        life = self.local.view.life(ObjectId(part.object_id))
        return index + 1, _share_in(self.local.identity.open(part.shares[index]), part, parts.key_epoch, life)

    def _whole_key(self, digest: Digest, part: SealedPart, grant: _Grant) -> tuple[int, bytes]:
        """Returns a home node's key as the only share. Raises Forbidden, Untrusted.

        The request may have waited, so the chain is asked again whose the node is.
        """
        view = self.local.view
        object_id = ObjectId(part.object_id)
        if grant.winner not in own_nodes(view, object_id) or self.local.peer not in guarding_homes(view, object_id):
            raise Untrusted("the node is not the owner's, or this node does not guard the workload")
        key = self.local.adopted_key(object_id, digest) or home_key(part, self.local.identity, view.life(object_id))
        return 1, split_secret(key.reveal(), 1, 1)[0]

    # checks of a request

    def _check_round(self, sender: PeerId, request: KeyRequest | MarkKeyRequest) -> Open:
        """Returns the opening of a round that chose the request's winner. Raises Untrusted with the reason."""
        opened, inputs = read_round(self.local, request.open, request.inputs)
        read_commits(self.local, opened, inputs)
        parts = self.local.parts_of(opened.epoch)
        if parts is None or self.local.peer not in parts.key_epoch.committee:
            raise Untrusted("this node is not in the round's committee")
        shard = Shard(opened.shard)
        is_ranked = self.local.ranking.may_coordinate(sender, shard, Term(opened.term))
        if sender != request.open.signer or not is_ranked or shard != shard_of(ObjectId(opened.object_id)):
            raise Untrusted("the request is not from a coordinator of the shard")
        if request.piece == "resources" and self.local.wall_s() > opened.expires_s:
            raise Untrusted("the round is over")
        self._check_choice(parts, opened, request)
        return opened

    def _check_takeover(self, request: TakeoverKeyRequest) -> None:
        """Checks a takeover or a home offer. Its ground is checked only at the first request. Raises Untrusted."""
        takeover, opened = takeovers.read_takeover(request.takeover, self.local.cluster)
        coordinator = PeerId(request.takeover.signer)
        decision = takeovers.transcript_of(request.takeover), PeerId(opened.candidates[0])
        parts = self.local.parts_of(opened.epoch)
        workload = find_workload(self.local.view, ObjectId(opened.object_id))
        if parts is None or self.local.peer not in parts.key_epoch.committee or workload is None:
            raise Untrusted("this node is not in the committee, or does not know the workload")
        shard = Shard(opened.shard)
        term = Term(opened.term)
        if request.piece == "resources" and not self.local.wall_s() <= opened.expires_s <= self.local.latest_end_s():
            raise Untrusted("the takeover is over")
        successors = {hash_of(place.leaf): opened.key_of(replica) for replica, place in takeovers.places_of(takeover).items()}
        if any(self._successors.get(place, key) != key for place, key in successors.items()):
            raise Untrusted("another replica has taken over the place")
        if decision not in self._verified:  # keyed by transcript, because an opening of the oldest form can claim any round ID
            if not self.local.serves_term(term) or not self.local.may_act(coordinator, shard, term):
                raise Untrusted("it is of another term, or a coordinator of a higher rank answers")
            takeovers.check_ground(self.local, takeover, workload)
        elif isinstance(takeover, HomeOffer) and takeover.node not in own_nodes(self.local.view, workload.object_id):
            raise Untrusted("the node has changed hands")
        self._successors.update(successors)
        self._verified[decision] = None

    def _check_choice(self, parts: EpochParts, opened: Open, request: KeyRequest | MarkKeyRequest) -> None:
        """Checks that the round chose the request's winner, and records that. Raises Untrusted.

        A decision that was accepted without a checking member stays valid when that member returns, so that its winner still gets
        the template's key.
        """
        winner = PeerId(request.winner)
        round = RoundId(opened.round)
        decision = transcript_of(request), winner
        was_verified = decision in self._verified
        cannot_check = self.local.cannot_check(round)
        check_claim(self.local.cluster, parts, opened, request, lambda peer, epoch: was_verified or cannot_check(peer, epoch))
        if len(self.winners_of(round) | {winner}) > shown_max(len(opened.replicas)):
            raise Untrusted("the round has shown the resources to as many nodes as it may")
        self._verified[decision] = None
        self._winners.setdefault(round, set()).add(winner)

    def _requested_part(self, opened: Open, winner: PeerId, request: AnyKeyRequest) -> bytes:
        """Returns the digest of the part whose key is asked for. Raises Untrusted with the reason."""
        workload = find_workload_in_epoch(self.local.view, ObjectId(opened.object_id), opened.epoch)
        if workload is None or workload.generation != opened.generation:
            raise Untrusted("the chain has a different generation")
        row = self.local.view.nodes().by_peer.get(winner)
        if not is_among(row, organisations_for(self.local.view, workload.envelope)):
            raise Untrusted("the winner belongs to none of the organisations that may run the workload")
        was_checked = request.bound is not None and self._holders.endorser.has_granted(request.bound.leaf)
        if isinstance(request, HomeKeyRequest) and not was_checked:
            takeovers.check_own_node(self.local.view, winner, workload, opened.replicas)
        if request.piece == "resources":
            digest = workload.envelope.resources
        elif workload.envelope.trial:
            raise Untrusted("a trial is never run")
        else:
            digest = workload.envelope.template
            bound = request.bound
            leaf = bound.leaf if bound else None
            if bound is None or leaf is None or not is_bound(self.local, bound, final=True):
                raise Untrusted("the leaf does not count: not appended, not deep enough, or not signed by two coordinators")
            actual = (leaf.peer, leaf.object_id, leaf.generation, leaf.round)
            expected = (winner, opened.object_id, opened.generation, opened.round)
            if actual != expected or leaf.replica not in opened.replicas:
                raise Untrusted("the leaf does not match the request")
        if not digest:
            raise Untrusted("the workload has no such part")
        return digest


def _share_in(plaintext: bytes, part: SealedPart, epoch: KeyEpoch, life: bytes) -> bytes:
    """Returns the share in a box of ``part``. Raises Untrusted for anything else.

    A *box* is a ciphertext that is sealed to this member, and the workload's owner chooses it. The owner may have copied in a box
    with another object's share, with this node's mark, or with its share of the epoch's key.
    """
    if not plaintext.startswith(share_label(part.object_id, part.piece, life, always=epoch.seals_marks)):
        raise Untrusted("the box was not made for this object and piece, in this life of its namespace")
    share = plaintext.removeprefix(share_label(part.object_id, part.piece, life, always=True))
    if len(share) != SHARE_BYTES:
        raise Untrusted("the box holds something other than a share of this part's key")
    return share
