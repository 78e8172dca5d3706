"""Tells other members that something is about to be written, so that they look at the chain in time.

A node that expects nothing looks at the chain twice a second. A node that is told looks at once, and often for some seconds. The
nodes that act on the object are told again when its block is there. A word that gets lost, or a member that does not know it,
costs half a second.
"""

import asyncio
from collections.abc import Callable, Iterable

from veil.chain.ports import Chain
from veil.errors import VeilError
from veil.identity import peer_id_text
from veil.mesh.ports import Mesh, PeerState
from veil.types import Clock, ObjectId, PeerId, SystemClock

SOON = "soon/1"

TOLD_MAX = 16
"""How many members are told of one write. In a larger cluster those that act on it come first."""

TOLD_EVERY_S = 1.0
"""How soon one member is told again: it looks often for longer than that."""

DEADLINE_S = 1.0
"""How long an announcement may take: after that the block is there anyway."""


class Announcing:
    """Announces writes; ``concerned`` names the members that act on a change of an object, which are told first."""

    def __init__(
        self,
        mesh: Mesh,
        chain: Chain,
        *,
        concerned: Callable[[ObjectId], Iterable[PeerId]] = lambda where: (),
        clock: Clock | None = None,
    ) -> None:
        self._mesh = mesh
        self._chain = chain
        self._concerned = concerned
        self._clock = clock or SystemClock()
        self._told_s: dict[PeerId, float] = {}
        self._telling: set[asyncio.Task[None]] = set()
        self._due: set[PeerId] = set()
        """The members whose message of a block has not left yet."""
        mesh.serve(SOON, self._hear)

    def tell(self, where: ObjectId) -> None:
        """Announces that object ``where`` is about to change. Returns at once."""
        now = self._clock.monotonic_s()
        others = self._others()
        first = [peer for peer in self._concerned(where) if peer in others]
        for peer in list(dict.fromkeys([*first, *others]))[:TOLD_MAX]:
            if now - self._told_s.get(peer, float("-inf")) >= TOLD_EVERY_S:
                self._told_s[peer] = now
                self._begin(peer)

    def written(self, where: ObjectId) -> None:
        """Tells the members that act on object ``where`` that its block is there, so that they look at once. Returns at once.

        The objects of one transaction share one message to each.
        """
        for peer in set(self._concerned(where)).intersection(self._others()) - self._due:
            self._due.add(peer)
            self._begin(peer)

    def _others(self) -> list[PeerId]:
        return [one.peer for one in self._mesh.members() if one.state is PeerState.ALIVE and one.peer != self._mesh.peer_id]

    def _begin(self, peer: PeerId) -> None:
        task = asyncio.create_task(self._tell(peer), name="announce a write")
        self._telling.add(task)
        task.add_done_callback(self._telling.discard)

    async def _tell(self, peer: PeerId) -> None:
        self._due.discard(peer)
        try:
            await self._mesh.request(peer, SOON, b"", deadline_s=DEADLINE_S)
        except VeilError:
            return  # it sees the block a little later

    async def _hear(self, peer: PeerId, payload: bytes) -> bytes:
        self._chain.expect(f"{peer_id_text(peer)} is about to write")
        return b""
