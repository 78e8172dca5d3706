"""Finds the members that answer, and say themselves that others have to do their work for the cluster.

Such a node keeps its replicas. It coordinates no shard, checks no decision and is no candidate.
"""

from collections.abc import Iterable
from functools import lru_cache

from veil.mesh.ports import Member, PeerState
from veil.types import PeerId
from veil.wire.presence import PresenceOfOneWhoStandsAside, read_presence


def standing_aside(members: Iterable[Member]) -> set[PeerId]:
    """Returns those members. If they are the majority, the trouble is the whole cluster's, and all keep their work."""
    present = [member for member in members if member.state in (PeerState.ALIVE, PeerState.SUSPECT)]
    aside = {member.peer for member in present if _says_so(member.metadata)}
    return aside if 2 * len(aside) <= len(present) else set()


@lru_cache(maxsize=64)  # placement asks at every tick, and most members say the same
def _says_so(metadata: bytes) -> bool:
    return isinstance(read_presence(metadata), PresenceOfOneWhoStandsAside)
