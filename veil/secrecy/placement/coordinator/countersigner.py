"""Signs, as one of a shard's coordinators, that a replica is bound to a node before its leaf is appended to the chain's log.

Two coordinators' signatures make a binding, so each signer enforces the rules by itself:

- In one term it signs one leaf for a replica. It signs another only after it has itself given up the first leaf's holder.
- It writes the leaf to its journal before the signature leaves the node.
- Before it signs for another coordinator, it checks that the committee has decided so, or that the node is the owner's.

While the chain stands, no term ends and nothing can be appended. The signer then also replaces a leaf whose holder has stopped,
or has been silent for a lease since both the signature and this node's start.
"""

import logging
from collections.abc import Sequence

from veil.base.types import Digest, ObjectId, PeerId, ReplicaKey, Shard, Term
from veil.errors import FheUnavailable, StorageUnavailable, Untrusted
from veil.model.wire.merkle import root_of
from veil.model.wire.placement.home import HomeCountersign, HomeOffer
from veil.model.wire.placement.marks import MarkCountersign
from veil.model.wire.placement.rounds import Bound, Countersign, Countersignature, Leaf, Open
from veil.model.wire.signed import Signed
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log import takeovers
from veil.secrecy.placement.log.leaves import hash_of, key_of
from veil.secrecy.placement.messages import read_commits, read_round
from veil.secrecy.placement.ports import SignedLeafRecord
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.groups import is_trial
from veil.secrecy.placement.rules.marks import check_claim, transcript_of
from veil.secrecy.placement.rules.ranking import shard_of

log = logging.getLogger(__name__)


class Countersigner:
    """Signs leaves for this node's own rounds, and checks and signs those of the shard's other coordinators."""

    def __init__(self, local: Local, signed: SignedLeafRecord, leases: LeaseTable) -> None:
        self.local = local
        self._signed = signed
        self._leases = leases
        self._began_s = local.now()
        self._awaiting_renewal: dict[ReplicaKey, tuple[Digest, float]] = {}
        """The signed leaves whose winners have not renewed yet, and until when they may."""

    def note_renewal(self, leaf: Leaf) -> None:
        """Notes that the winner of a signed leaf has renewed, so the lease table tracks it from now on."""
        if (key := key_of(leaf)) in self._awaiting_renewal and self._awaiting_renewal[key][0] == hash_of(leaf):
            del self._awaiting_renewal[key]

    def is_taken(self, key: ReplicaKey) -> bool:
        """True if a node holds the replica by signatures, or may be about to."""
        lease = self._leases.get(key)
        is_awaited = key in self._awaiting_renewal and self.local.now() < self._awaiting_renewal[key][1]
        return is_awaited or (lease is not None and not (lease.moving and isinstance(lease.bound, Bound)))

    def sign(self, shard: Shard, after: int, leaves: Sequence[Leaf]) -> Countersignature | None:
        """Signs all ``leaves`` in the present term, and returns the statement; None if it may not sign one of them, or cannot.

        ``after`` is the shard's last append that the leaves' coordinator has taken into account.
        """
        term = self.local.ranking.term()
        hashes = [hash_of(leaf) for leaf in leaves]
        now = self.local.now()
        lease_s = self.local.settings.lease_s
        by_key = dict(zip(map(key_of, leaves), hashes, strict=True))
        may_replace = self.local.standby.stands and now >= self._began_s + lease_s
        vacant = [key for key in by_key if may_replace and not self.is_taken(key)]
        try:
            is_recorded = self._signed.sign(term, by_key, instead_of=set(self._leases.given_up.values()), vacant=vacant)
        except StorageUnavailable as error:
            log.error("this coordinator cannot countersign: %s", error.message)
            return None
        if not is_recorded:
            return None
        self._awaiting_renewal = {key: entry for key, entry in self._awaiting_renewal.items() if now < entry[1]}
        self._awaiting_renewal |= {key: (leaf_hash, now + lease_s) for key, leaf_hash in by_key.items()}
        return Countersignature(shard=shard, term=term, after=after, root=root_of(hashes))

    def on_countersign(self, sender: PeerId, request: Countersign | MarkCountersign | HomeCountersign) -> Effects:
        """Checks and signs another coordinator's leaves. A refusal sends no answer, and the leaves then wait for their append."""
        try:
            opened = (
                self._check_offer(sender, request) if isinstance(request, HomeCountersign) else self._check_round(sender, request)
            )
        except (Untrusted, FheUnavailable) as error:
            log.info("refused to countersign for %s: %s", sender.hex()[:16], error.message)
            return []
        statement = self.sign(Shard(opened.shard), request.after, request.leaves)
        return [self.local.send(sender, statement)] if statement is not None else []

    def _check_round(self, sender: PeerId, request: Countersign | MarkCountersign) -> Open:
        """Returns the opening if this node may sign the request. Raises Untrusted, FheUnavailable."""
        opened, inputs = read_round(self.local, request.open, request.inputs)
        read_commits(self.local, opened, inputs)
        if (parts := self.local.parts_of(opened.epoch)) is None:
            raise Untrusted("this node does not have the round's key epoch")
        self._check_opening(sender, request.open, opened)
        self._check_leaves(opened, request.winner, transcript_of(request), request.leaves)
        self._check_no_later_append(Shard(opened.shard), sender, request.after)
        check_claim(self.local.cluster, parts, opened, request, self.local.cannot_check(opened.round))
        return opened

    def _check_offer(self, sender: PeerId, request: HomeCountersign) -> Open:
        """Returns a home offer as an opening, if this node may sign the request. Raises Untrusted."""
        offer, opened = takeovers.read_takeover(request.offer, self.local.cluster)
        workload = find_workload(self.local.view, ObjectId(opened.object_id))
        if not isinstance(offer, HomeOffer) or workload is None:
            raise Untrusted("it is no home offer, or this node does not know the workload")
        self._check_opening(sender, request.offer, opened)
        self._check_leaves(opened, offer.node, takeovers.transcript_of(request.offer), request.leaves)
        self._check_no_later_append(Shard(opened.shard), sender, request.after)
        takeovers.check_ground(self.local, offer, workload)
        return opened

    def _check_opening(self, sender: PeerId, signed: Signed, opened: Open) -> None:
        shard = Shard(opened.shard)
        term = Term(opened.term)
        ranks = self.local.ranking.coordinators(shard, term)
        if not self.local.standby.signs():
            raise Untrusted("no state channel is in use")
        if term != self.local.ranking.term() or shard != shard_of(ObjectId(opened.object_id)):
            raise Untrusted("the round belongs to another term or shard")
        if sender != signed.signer or sender not in ranks or self.local.peer not in ranks:
            raise Untrusted("sender and receiver are not both coordinators of the shard")
        if self.local.wall_s() > opened.expires_s:
            raise Untrusted("the round is over")
        if is_trial(self.local.view, ObjectId(opened.object_id)):
            raise Untrusted("a trial is never bound")

    def _check_leaves(self, opened: Open, winner: bytes, transcript: Digest, leaves: Sequence[Leaf]) -> None:
        """Checks that the leaves are of this round and its winner, each for another replica that no other node holds."""
        expected = (winner, opened.object_id, opened.generation, opened.round, opened.epoch, transcript)
        for leaf in leaves:
            if (leaf.peer, leaf.object_id, leaf.generation, leaf.round, leaf.epoch, leaf.transcript) != expected:
                raise Untrusted("the leaf belongs to another round, workload or node")
            lease = self._leases.get(key_of(leaf))
            if lease is not None and lease.peer != leaf.peer and not lease.moving:
                raise Untrusted("another node holds the replica")
        replicas = [leaf.replica for leaf in leaves]
        if len(set(replicas)) != len(replicas) or not set(replicas) <= set(opened.replicas):
            raise Untrusted("the replicas do not belong to the round")

    def _check_no_later_append(self, shard: Shard, sender: PeerId, after: int) -> None:
        """Raises Untrusted if another coordinator has appended since sequence ``after``, which voids the round."""
        view = self.local.view
        if after > 0 and view.log_at(shard, after) is None:
            raise Untrusted("this node has not seen the append yet")
        sender_row = next((node for node in view.nodes() if node.peer == sender), None)
        sequence = after + 1
        while (row := view.log_at(shard, sequence)) is not None:
            is_own = (
                sender_row is not None and sender_row.confirmed_operator == row.sender and sender_row.is_of(row.sender, row.block)
            )
            if self.local.ranking.counts(row) and not is_own:
                raise Untrusted("another coordinator has appended since")
            sequence += 1
