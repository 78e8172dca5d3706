"""Gives each approved node one block of the Pod network, by its number.

The number follows from the registry's events alone, so all nodes agree on it, and nothing that a node says changes it. A node
keeps its block until it leaves. The search for a free one begins at a place that depends on the node's key: so two clusters on
one machine rarely use the same block, and the addresses of a node that has left rarely lead to the next one.

Blocks exist only while the policy allows no node that would skip these events.

The range itself is the operator's setting, so the chain cannot hide a site's machines.
"""

from veil.model.store.rows import MEMBER_STATUSES
from veil.model.store.tables import ADDRESS_BLOCKS, NODES, POLICY, Tables
from veil.model.wire import compatibility
from veil.model.wire.codec import sha256
from veil.model.wire.peers.services import ADDRESS_BLOCKS_MAX
from veil.model.wire.policy import least_version_in


def follow_node(tables: Tables, peer: bytes, status: str, block: int) -> None:
    """Gives or frees a node's block, as its ``status`` since the chain's ``block`` asks."""
    held = tables.scan(ADDRESS_BLOCKS, "peer = ?", peer)
    is_due = status in MEMBER_STATUSES and _has_blocks(tables)
    if held and not is_due:
        tables.erase(ADDRESS_BLOCKS, held[0][0], block=block)
    elif is_due and not held and (number := _free_number(tables, peer)) is not None:
        tables.write(ADDRESS_BLOCKS, (number, peer), block=block)


def follow_policy(tables: Tables, block: int) -> None:
    """Gives or frees the blocks of all nodes after the policy has changed."""
    for peer, _, status, *_ in tables.scan(NODES):
        follow_node(tables, peer, status, block)


def _has_blocks(tables: Tables) -> bool:
    policy = tables.read(POLICY, 1)
    return policy is not None and compatibility.POD_ADDRESSES.is_in(least_version_in(policy[1]))


def _free_number(tables: Tables, peer: bytes) -> int | None:
    first = int.from_bytes(sha256(peer)[:4])
    numbers = ((first + step) % ADDRESS_BLOCKS_MAX for step in range(ADDRESS_BLOCKS_MAX))
    return next((number for number in numbers if tables.read(ADDRESS_BLOCKS, number) is None), None)
