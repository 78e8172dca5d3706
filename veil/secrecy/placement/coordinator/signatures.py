"""Holds leaves that wait for a second coordinator's signature, where the cluster has a state channel.

The shard's coordinators of other organisations are asked, and the first answer does. Without one in time the leaves wait for
their append, as does a replica that was given to another node in this term already. While the chain stands they
are asked for again instead, until their reservations end.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from veil.base.types import Digest, PeerId, ReplicaKey, Shard, Term
from veil.model.wire.merkle import proof_of
from veil.model.wire.placement.rounds import Countersignature, Countersigned
from veil.model.wire.signed import Signed
from veil.secrecy.placement.coordinator.appends import WaitingLeaf
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.proofs import TakeoverProof
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_signed_apart
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload
from veil.secrecy.placement.rules.groups import is_group
from veil.secrecy.placement.rules.ranking import shard_of


@dataclass(slots=True)
class _SignatureRequest:
    """The leaves of one acceptance. ``waiting`` has those that still want a place, by their position under the root."""

    waiting: dict[int, WaitingLeaf]
    hashes: Sequence[Digest]
    statement: Countersignature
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
        self._requests: dict[Digest, _SignatureRequest] = {}
        """The open requests, by the root of their leaves."""

    @property
    def keys(self) -> set[ReplicaKey]:
        return {waiting.key for waiting in self.waiting}

    @property
    def waiting(self) -> list[WaitingLeaf]:
        """Returns the leaves that wait for a second signature."""
        return [waiting for pending in self._requests.values() for waiting in pending.waiting.values()]

    def ask(self, shard: Shard, after: int, group: Sequence[WaitingLeaf]) -> Effects:
        """Asks the other coordinators to sign the leaves of one winner and round.

        Returns nothing when they have to be appended.
        """
        proof = group[0].accepted.proof
        others = self.possible_signers(shard)
        if not others or proof is None or (isinstance(proof, TakeoverProof) and proof.has_places):
            return []
        leaves = tuple(waiting.accepted.leaf for waiting in group)
        statement = self._countersigner.sign(shard, after, leaves)
        if statement is None:
            return []
        request = proof.countersign(leaves, after)
        hashes = [hash_of(leaf) for leaf in leaves]
        until_s = self.local.now() + self.local.settings.countersign_s
        self._requests[Digest(statement.root)] = _SignatureRequest(
            dict(enumerate(group)), hashes, statement, self.local.sign(statement), until_s
        )
        return [self.local.send(peer, request) for peer in others]

    def possible_signers(self, shard: Shard) -> list[PeerId]:
        """Returns the coordinators that could countersign this node's leaves now."""
        ranks = self.local.ranking.coordinators(shard, self.local.ranking.term())
        if not self.local.standby.signs() or self.local.peer not in ranks:
            return []
        return [peer for peer in ranks if self._may_countersign(peer) and not self.local.seems_gone(peer)]

    def obstacle(self, workload: AnchoredWorkload, keys: Sequence[ReplicaKey]) -> str:
        """Returns why these replicas can get no node while the chain stands; empty if they can. A round would be wasted."""
        if not self.local.standby.stands or workload.envelope.trial:
            return ""
        if not self.local.standby.signs():
            return "the chain stands, and the cluster has no state channel"
        if is_group(workload.envelope) or workload.envelope.pool:
            return "the chain stands, and replicas that start together need a block"
        if not self.possible_signers(shard_of(workload.object_id)):
            return "the chain stands, and no coordinator of another organisation answers"
        if any(map(self._countersigner.is_taken, keys)):
            return "the chain stands, and the last node that was given this replica has not let go of it yet"
        return ""

    def on_countersignature(self, signer: PeerId, statement: Countersignature, signed: Signed) -> list[SignedLeaf]:
        """Makes bindings of the leaves with the first signature of another coordinator."""
        pending = self._requests.get(Digest(statement.root))
        ranks = self.local.ranking.coordinators(Shard(statement.shard), Term(statement.term))
        if pending is None or pending.statement != statement or not self._may_countersign(signer) or signer not in ranks:
            return []
        del self._requests[Digest(statement.root)]
        return [SignedLeaf(_make_proof(pending, signed, index), waiting) for index, waiting in pending.waiting.items()]

    def _may_countersign(self, peer: PeerId) -> bool:
        return peer != self.local.peer and is_signed_apart(self.local.view, (self.local.peer, peer))

    def take_overdue(self) -> list[WaitingLeaf]:
        """Returns the leaves that no other coordinator signed in time: they are to be appended."""
        over = [root for root, pending in self._requests.items() if self.local.now() >= pending.until_s]
        return [waiting for root in over for waiting in self._requests.pop(root).waiting.values()]

    def take_back(self, key: ReplicaKey, *, but_held: bool = False) -> None:
        """Takes a replica's leaf back, as :meth:`ShardAppends.take_back` does."""
        for pending in self._requests.values():
            pending.waiting = {
                index: leaf for index, leaf in pending.waiting.items() if leaf.key != key or (but_held and leaf.held)
            }


def _make_proof(pending: _SignatureRequest, other: Signed, index: int) -> Countersigned:
    statement = pending.statement
    return Countersigned(
        leaf=pending.waiting[index].accepted.leaf,
        shard=statement.shard,
        term=statement.term,
        after=statement.after,
        root=statement.root,
        proof=proof_of(pending.hashes, index),
        signers=(pending.own.signer, other.signer),
        signatures=(pending.own.signature, other.signature),
    )
