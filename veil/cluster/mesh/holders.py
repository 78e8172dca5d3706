"""Fetches a content from the nodes that should have it, and searches all members only if those do not give it.

A search asks one member after the other, so its time grows with the cluster, and every member pays for it.
"""

from collections.abc import Collection
from contextlib import suppress

from veil.base.types import Digest, PeerId
from veil.cluster.mesh.ports import RATE_MIN_BYTES_PER_S, Mesh, PeerState
from veil.errors import DigestMismatch, NotFound, Unavailable


async def get_from(mesh: Mesh, digest: Digest, holders: Collection[PeerId], *, deadline_s: float, size_bytes: int = 0) -> bytes:
    """Returns the content. Raises as :meth:`Mesh.get` does.

    ``holders`` get ``deadline_s`` and the time for ``size_bytes`` on a slow line; the search gets ``deadline_s``. Suspected
    holders are asked if no holder is surely alive: a busy node is suspected, too.
    """
    if not await mesh.has(digest) and (sources := _reachable(mesh, holders)):
        with suppress(NotFound, DigestMismatch, Unavailable):
            return await mesh.get(digest, sources=sources, deadline_s=deadline_s + size_bytes / RATE_MIN_BYTES_PER_S)
    return await mesh.get(digest, deadline_s=deadline_s)


def _reachable(mesh: Mesh, holders: Collection[PeerId]) -> list[PeerId]:
    states = {member.peer: member.state for member in mesh.members() if member.peer != mesh.peer_id}
    alive, suspected = (
        [peer for peer in dict.fromkeys(holders) if states.get(peer) is state] for state in (PeerState.ALIVE, PeerState.SUSPECT)
    )
    return alive or suspected
