"""Builds the Merkle tree over the leaves of one append, as OpenZeppelin's MerkleProof verifies it (sorted pairs, keccak-256)."""

from collections.abc import Sequence
from functools import lru_cache

from eth_hash.auto import keccak

from veil.base.types import Digest
from veil.model.wire.codec import encode
from veil.model.wire.placement.rounds import Leaf


def leaf_hash(leaf: Leaf) -> Digest:
    """Returns the leaf's hash; it is hashed twice, so that no inner node can be shown as a leaf."""
    return Digest(keccak(keccak(encode(leaf))))


def _pair(left: bytes, right: bytes) -> Digest:
    return Digest(keccak(min(left, right) + max(left, right)))


@lru_cache(maxsize=8)
def _levels(leaves: tuple[Digest, ...]) -> tuple[tuple[Digest, ...], ...]:
    """Returns the tree from the leaves up, and remembers it: callers ask for the proof of one leaf after the other."""
    levels = [leaves]
    while len(level := levels[-1]) > 1:
        levels.append(tuple(_pair(*level[i : i + 2]) if i + 1 < len(level) else level[i] for i in range(0, len(level), 2)))
    return tuple(levels)


def root_of(leaves: Sequence[Digest]) -> Digest:
    """Returns the root over at least one leaf; an odd node moves up unchanged."""
    return _levels(tuple(leaves))[-1][0]


def proof_of(leaves: Sequence[Digest], index: int) -> tuple[Digest, ...]:
    """Returns the siblings from leaf ``index`` up to the root."""
    proof = []
    for level in _levels(tuple(leaves))[:-1]:
        if (sibling := index ^ 1) < len(level):
            proof.append(level[sibling])
        index //= 2
    return tuple(proof)


def root_from_proof(leaf: Digest, proof: Sequence[bytes]) -> Digest:
    """Returns the root to which ``proof`` leads from ``leaf``."""
    node = leaf
    for sibling in proof:
        node = _pair(node, sibling)
    return node


def is_in(leaf: Digest, proof: Sequence[bytes], root: bytes) -> bool:
    """True if ``proof`` leads from ``leaf`` to ``root``."""
    return root_from_proof(leaf, proof) == root
