"""Holds leaves that wait for a second coordinator's signature, where the cluster has a state channel.

The shard's coordinators of other organisations are asked, and the first answer does. Without one in time the leaves wait for
their append, as does a replica that was given to another node in this term already. While the chain stands they
are asked for again instead, until their reservations end.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from veil.placement.coordinator.appends import WaitingLeaf
from veil.placement.coordinator.countersigner import Countersigner
from veil.placement.coordinator.proofs import TakeoverProof
from veil.placement.effects import Effects
from veil.placement.local import Local
from veil.placement.log.bindings import is_signed_apart
from veil.placement.log.leaves import hash_of
from veil.placement.rules.eligibility import Anchored
from veil.placement.rules.groups import is_group
from veil.placement.rules.ranking import shard_of
from veil.types import Digest, PeerId, ReplicaKey, Shard, Term
from veil.wire.merkle import proof_of
from veil.wire.placement.rounds import Countersignature, Countersigned
from veil.wire.signed import Signed


@dataclass(slots=True)
class _Asked:
    """The leaves of one acceptance. ``waiting`` has those that still want a place, by their position under the root."""

    waiting: dict[int, WaitingLeaf]
    hashes: Sequence[Digest]
    said: Countersignature
    own: Signed
    until_s: float


@dataclass(frozen=True, slots=True)
class SignedLeaf:
    """Holds a leaf that two coordinators have signed, and whose winner is to be told."""

    bound: Countersigned
    waiting: WaitingLeaf


class Countersignatures:
    """Collects the second signatures for all shards."""

    def __init__(self, local: Local, countersigner: Countersigner) -> None:
        self.local = local
        self._countersigner = countersigner
        self._asked: dict[Digest, _Asked] = {}
        """The open requests, by the root of their leaves."""

    @property
    def keys(self) -> set[ReplicaKey]:
        return {waiting.key for waiting in self.waiting}

    @property
    def waiting(self) -> list[WaitingLeaf]:
        """Returns the leaves that wait for a second signature."""
        return [waiting for asked in self._asked.values() for waiting in asked.waiting.values()]

    def ask(self, shard: Shard, after: int, group: Sequence[WaitingLeaf]) -> Effects:
        """Asks the other coordinators to sign the leaves of one winner and round.

        Returns nothing when they have to be appended.
        """
        proof, others = group[0].accepted.proof, self.seconds(shard)
        if not others or proof is None or isinstance(proof, TakeoverProof):
            return []
        leaves = tuple(waiting.accepted.leaf for waiting in group)
        said = self._countersigner.sign(shard, after, leaves)
        if said is None:
            return []
        request = proof.countersign(leaves, after)
        hashes, until_s = [hash_of(leaf) for leaf in leaves], self.local.now() + self.local.settings.countersign_s
        self._asked[Digest(said.root)] = _Asked(dict(enumerate(group)), hashes, said, self.local.sign(said), until_s)
        return [self.local.send(peer, request) for peer in others]

    def seconds(self, shard: Shard) -> list[PeerId]:
        """Returns the coordinators that could sign a leaf of this one now."""
        ranks = self.local.ranking.coordinators(shard, self.local.ranking.term())
        if not self.local.standby.signs() or self.local.peer not in ranks:
            return []
        return [peer for peer in ranks if self._may_second(peer) and not self.local.seems_gone(peer)]

    def obstacle(self, found: Anchored, keys: Sequence[ReplicaKey]) -> str:
        """Returns why these replicas can get no node while the chain stands; empty if they can. A round would be wasted."""
        if not self.local.standby.stands or found.envelope.trial:
            return ""
        if not self.local.standby.signs():
            return "the chain stands, and the cluster has no state channel"
        if is_group(found.envelope) or found.envelope.pool:
            return "the chain stands, and replicas that start together need a block"
        if not self.seconds(shard_of(found.object_id)):
            return "the chain stands, and no coordinator of another organisation answers"
        if any(map(self._countersigner.is_taken, keys)):
            return "the chain stands, and the last node that was given this replica has not let go of it yet"
        return ""

    def on_countersignature(self, signer: PeerId, said: Countersignature, signed: Signed) -> list[SignedLeaf]:
        """Makes bindings of the leaves with the first signature of another coordinator."""
        asked = self._asked.get(Digest(said.root))
        ranks = self.local.ranking.coordinators(Shard(said.shard), Term(said.term))
        if asked is None or asked.said != said or not self._may_second(signer) or signer not in ranks:
            return []
        del self._asked[Digest(said.root)]
        return [SignedLeaf(_countersigned(asked, signed, index), waiting) for index, waiting in asked.waiting.items()]

    def _may_second(self, peer: PeerId) -> bool:
        return peer != self.local.peer and is_signed_apart(self.local.view, (self.local.peer, peer))

    def overdue(self) -> list[WaitingLeaf]:
        """Returns the leaves that no other coordinator signed in time: they are to be appended."""
        over = [root for root, asked in self._asked.items() if self.local.now() >= asked.until_s]
        return [waiting for root in over for waiting in self._asked.pop(root).waiting.values()]

    def take_back(self, key: ReplicaKey, *, but_held: bool = False) -> None:
        """Takes a replica's leaf back, as :meth:`ShardAppends.take_back` does."""
        for asked in self._asked.values():
            asked.waiting = {i: one for i, one in asked.waiting.items() if one.key != key or (but_held and one.held)}


def _countersigned(asked: _Asked, other: Signed, index: int) -> Countersigned:
    said = asked.said
    return Countersigned(
        leaf=asked.waiting[index].accepted.leaf,
        shard=said.shard,
        term=said.term,
        after=said.after,
        root=said.root,
        proof=proof_of(asked.hashes, index),
        signers=(asked.own.signer, other.signer),
        signatures=(asked.own.signature, other.signature),
    )
