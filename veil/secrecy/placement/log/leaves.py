"""Reads leaves of the log: the replica that one is about, its proof, and whether this node's view of the log has it."""

from veil.base.caches import object_cache
from veil.base.types import Digest, Generation, ObjectId, ReplicaKey, Shard
from veil.model.wire.codec import decode
from veil.model.wire.merkle import is_in, leaf_hash, proof_of, root_of
from veil.model.wire.placement.rounds import Bound, Leaf, PendingReason
from veil.secrecy.placement.local import Local

PROOFS_REMEMBERED = 8192
"""How many leaves and proofs have their hashes remembered."""


def key_of(message: Leaf | PendingReason) -> ReplicaKey:
    """Returns the replica that a message is about."""
    return ReplicaKey(ObjectId(message.object_id), Generation(message.generation), message.replica)


@object_cache(PROOFS_REMEMBERED)
def leaf_of(encoded: bytes) -> Leaf:
    """Returns the leaf of a binding, read once: a reservation is looked at with every tick."""
    return decode(encoded, Leaf)


def make_bound(shard: Shard, sequence: int, leaves: list[Leaf], index: int) -> Bound:
    """Returns the proof of the leaf at ``index``."""
    hashes = [hash_of(leaf) for leaf in leaves]
    return Bound(leaf=leaves[index], shard=shard, sequence=sequence, root=root_of(hashes), proof=proof_of(hashes, index))


@object_cache(PROOFS_REMEMBERED)
def hash_of(leaf: Leaf) -> Digest:
    """Returns :func:`veil.model.wire.merkle.leaf_hash`, and remembers it: a binding's leaf comes with each of its renewals."""
    return leaf_hash(leaf)


@object_cache(PROOFS_REMEMBERED)
def proves(bound: Bound) -> bool:
    """True if the proof leads from the leaf to the root. Says nothing about the log."""
    return is_in(hash_of(bound.leaf), bound.proof, bound.root)


def leaf_is_appended(local: Local, bound: Bound, *, final: bool = False, sound: bool = False) -> bool:
    """True if this node's own view of the log has the leaf in an append that counts (``final``: deep enough to act on).

    ``sound``: the caller knows that :func:`proves` is true.
    """
    row = local.view.log_at(bound.shard, bound.sequence)
    if row is None or row.root != bound.root or not (sound or proves(bound)):
        return False
    if final and row.block > local.view.finality(local.view.policy().finality or local.settings.finality):
        return False
    return local.ranking.counts(row)
