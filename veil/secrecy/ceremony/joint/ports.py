"""Defines what a dealer of a joint ceremony needs from the world: a post, the chain's blocks, and a person to inform."""

from collections.abc import Collection
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId

PATIENCE_S = 30 * 60.0
"""How long a dealer waits for one step. The longest is the check of a run of five dealers: minutes on a slow core."""


class Post(Protocol):
    """Keeps this dealer's posts by name, and fetches those of other dealers.

    A post stays until it is replaced or dropped, also while no command runs. The transport is not trusted: the protocol checks
    signatures and digests.
    """

    async def put(self, name: str, content: bytes, *, readers: Collection[PeerId] | None) -> None:
        """Posts ``content`` for ``readers``, or for every member if that is None. A reader gets the old content or the new."""
        ...

    async def get(self, dealer: PeerId, name: str, *, max_bytes: int) -> bytes | None:
        """Returns another dealer's post, or None if its node has none of that name for this reader. It asks once.

        Raises Unavailable if the node does not answer, and LimitExceeded instead of taking more than ``max_bytes``. Calls for
        different dealers run at the same time, and may be cancelled.
        """
        ...

    async def names(self) -> Collection[str]:
        """Returns the names of this dealer's posts."""
        ...

    async def drop(self, name: str) -> None:
        """Deletes this dealer's post of that name, if there is one."""
        ...


class Blocks(Protocol):
    """Reads the cluster's chain. Both calls ask once, and raise Unavailable if it does not answer."""

    async def head(self) -> int:
        """Returns the number of the newest block, confirmed or not."""
        ...

    async def confirmed_hash(self, number: int) -> bytes | None:
        """Returns the hash (32 bytes) of a block, or None until it exists and is confirmed."""
        ...


class CeremonyProgress(Protocol):
    """Informs the operator (:class:`veil.cli.dev_cluster.steps.Steps`).

    Steps are never nested, and texts are plain, not markup.
    """

    def step(self, text: str) -> AbstractContextManager[None]: ...

    def note(self, text: str) -> None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class DealerSite:
    """Holds what one dealer brings to every ceremony."""

    identity: Identity
    cluster: ClusterId
    directory: Path
    """The protocol's own directory, for seeds, signed headers and evidence. It holds one unfinished ceremony at a time."""
    post: Post
    blocks: Blocks
    progress: CeremonyProgress
    patience_s: float = PATIENCE_S
