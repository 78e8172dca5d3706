"""Finds the members that stand aside: they answer, but say that others have to do their work for the cluster.

Such a node keeps its replicas. It coordinates no shard, checks no decision and is no candidate.
"""

from collections.abc import Iterable
from functools import lru_cache

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Member, PeerState
from veil.model.wire.presence import PresenceOfOneWhoStandsAside, read_presence


def standing_aside(members: Iterable[Member]) -> set[PeerId]:
    """Returns the members that stand aside; none if they are the majority, because then the whole cluster has the trouble."""
    present = [member for member in members if member.state in (PeerState.ALIVE, PeerState.SUSPECT)]
    aside = {member.peer for member in present if _stands_aside(member.metadata)}
    return aside if 2 * len(aside) <= len(present) else set()


@lru_cache(maxsize=64)  # placement asks at every tick, and most members say the same
def _stands_aside(metadata: bytes) -> bool:
    return isinstance(read_presence(metadata), PresenceOfOneWhoStandsAside)
