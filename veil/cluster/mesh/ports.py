"""Defines the mesh's interface: requests to peers, their liveness, contents by digest. Knows nothing of FHE or workloads."""

from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import NamedTuple, Protocol

from veil.base.types import Digest, PeerId
from veil.cluster.mesh.serving import CheckedHandler

REQUEST_MAX_BYTES = 4 * 1024 * 1024
BLOB_MAX_BYTES = 512 * 1024 * 1024
METADATA_MAX_BYTES = 256
RATE_MIN_BYTES_PER_S = 64 * 1024
"""The lowest average rate of a transfer. A slower one is ended, or a dribbling peer would hold its stream and file for ever."""

Handler = Callable[[PeerId, bytes], Awaitable[bytes]]
"""Such a function serves one request: it gets the authenticated sender and its bytes, and returns the reply's bytes."""


class PeerState(StrEnum):
    ALIVE = "alive"
    SUSPECT = "suspect"
    DEAD = "dead"
    LEFT = "left"


@dataclass(frozen=True, slots=True, kw_only=True)
class Member:
    """One registered peer as SWIM sees it from here."""

    peer: PeerId
    state: PeerState
    incarnation: int
    metadata: bytes = b""
    """What the peer says of itself in its signed alive message (at most 256 bytes)."""
    is_small: bool = False
    """True for a small member: it may be away for long, and its line may be slow."""


def with_small_marked(members: list[Member], small: Collection[PeerId]) -> list[Member]:
    return [replace(member, is_small=True) if member.peer in small else member for member in members] if small else members


class Trial(NamedTuple):
    """Says at which addresses ``peer`` reached this node when it dialled each of ``tried``."""

    peer: PeerId
    tried: tuple[str, ...]
    reached: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Reach:
    """Where other machines reach this node."""

    published: tuple[str, ...] = ()
    """The published multiaddrs; none if only this machine could dial them."""
    trials: tuple[Trial, ...] = ()
    """What the members that were asked last found at these addresses."""


class MeshPeers(Protocol):
    """Knows the members, and asks them. It serves nothing, and reaches no content."""

    peer_id: PeerId

    async def request(self, peer: PeerId, protocol: str, payload: bytes, *, deadline_s: float = 5.0) -> bytes:
        """Asks one peer. The payload is sealed to ``peer`` and opened there, besides the transport's own encryption."""
        ...

    def members(self) -> list[Member]:
        """Returns all allowed members, this node included."""
        ...


class Mesh(MeshPeers, Protocol):
    """The mesh as one node sees it. Raises MeshUnavailable, DeadlineExceeded, NotFound, DigestMismatch, LimitExceeded."""

    async def start(self) -> None: ...

    async def close(self) -> None:
        """Leaves the mesh gracefully."""
        ...

    def allow(
        self,
        peers: dict[PeerId, Sequence[str]],
        organisations: Mapping[PeerId, str] | None = None,
        small: Collection[PeerId] = (),
    ) -> None:
        """Lets exactly the registry's Active and Cordoned ``peers``, given with their multiaddrs, connect. Others are cut off.

        Accusers count by ``organisations``, which has this node too. Peers without one count as one organisation.
        ``small`` names the small members, whose accusations do not count.
        """
        ...

    def serve(self, protocol: str, handler: CheckedHandler) -> None:
        """Answers requests of ``protocol`` (for example ``round/1``). An exception becomes MeshUnavailable at the caller.

        Raises what :meth:`veil.cluster.mesh.serving.RequestTable.require` raises, and then does not serve the protocol.
        """
        ...

    async def put(self, content: bytes) -> Digest:
        """Keeps a content on this node."""
        ...

    async def push(self, digest: Digest, peer: PeerId, *, deadline_s: float = 10.0) -> None:
        """Makes ``peer`` keep a content that is here. Returns once it has verified and stored it. Raises CopyRefused."""
        ...

    async def get(self, digest: Digest, *, sources: Sequence[PeerId] = (), deadline_s: float = 10.0) -> bytes:
        """Returns the verified content, from here or else from ``sources``; without any, from all alive members."""
        ...

    async def has(self, digest: Digest) -> bool: ...

    async def drop(self, digest: Digest) -> None: ...

    async def locate(self, peer: PeerId, *, deadline_s: float = 10.0) -> tuple[str, ...]:
        """Returns the IP addresses at which ``peer`` has proven its key, for connections beside the mesh.

        There are none if it is reached only over other members.
        """
        ...

    def reach(self) -> Reach: ...

    def set_metadata(self, metadata: bytes) -> None:
        """Sets what this node's next alive message says (at most 256 bytes)."""
        ...

    def changes(self) -> AsyncIterator[Member]:
        """Yields every change of a member's state from now on, and every change of metadata, this node's included."""
        ...
