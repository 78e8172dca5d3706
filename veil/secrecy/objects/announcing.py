"""Notifies other members that something is about to be written, so that they poll the chain in time.

A node that expects nothing polls the chain twice a second. A notified node polls at once, and then often for some seconds. The
nodes that act on the object are notified again when its block is there. A lost announcement, or a member that does not know the
protocol, costs half a second.
"""

from collections.abc import Callable, Iterable

from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import peer_id_text
from veil.base.types import Clock, ObjectId, PeerId, SystemClock
from veil.cluster.chain.ports import Chain
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import VeilError

SOON = "soon/1"

RECIPIENTS_MAX = 16
"""How many members are told of one write. In a larger cluster those that act on it come first."""

ANNOUNCE_EVERY_S = 1.0
"""The least time between two announcements to one member. After the first, it polls often for longer than this."""

DEADLINE_S = 1.0
"""How long an announcement may take: after that the block is there anyway."""


class Announcing:
    """Announces writes; ``concerned`` names the members that act on a change of an object, which are told first."""

    def __init__(
        self,
        mesh: Mesh,
        chain: Chain,
        *,
        concerned: Callable[[ObjectId], Iterable[PeerId]] = lambda object_id: (),
        clock: Clock | None = None,
    ) -> None:
        self._mesh = mesh
        self._chain = chain
        self._concerned = concerned
        self._clock = clock or SystemClock()
        self._announced_s: dict[PeerId, float] = {}
        self._tasks = TaskSet()
        self._queued: set[PeerId] = set()
        """The members for which an announcement of a block is queued but not sent yet."""
        mesh.serve(SOON, CheckedHandler(any_member, self._serve))

    def announce_write(self, object_id: ObjectId) -> None:
        """Announces that object ``object_id`` is about to change. Returns at once."""
        now = self._clock.monotonic_s()
        others = self._living_peers()
        concerned_peers = [peer for peer in self._concerned(object_id) if peer in others]
        for peer in list(dict.fromkeys([*concerned_peers, *others]))[:RECIPIENTS_MAX]:
            if now - self._announced_s.get(peer, float("-inf")) >= ANNOUNCE_EVERY_S:
                self._announced_s[peer] = now
                self._send_soon(peer)

    def announce_block(self, object_id: ObjectId) -> None:
        """Tells the members that act on object ``object_id`` that its block is there, so that they look at once. Returns at once.

        The objects of one transaction share one message to each.
        """
        for peer in set(self._concerned(object_id)).intersection(self._living_peers()) - self._queued:
            self._queued.add(peer)
            self._send_soon(peer)

    def _living_peers(self) -> list[PeerId]:
        return [
            member.peer
            for member in self._mesh.members()
            if member.state is PeerState.ALIVE and member.peer != self._mesh.peer_id
        ]

    def _send_soon(self, peer: PeerId) -> None:
        self._tasks.start(self._send(peer), name="announce a write")

    async def _send(self, peer: PeerId) -> None:
        self._queued.discard(peer)
        try:
            await self._mesh.request(peer, SOON, b"", deadline_s=DEADLINE_S)
        except VeilError:
            return  # it sees the block a little later

    async def _serve(self, request: AdmittedRequest[bytes]) -> bytes:
        self._chain.expect(f"{peer_id_text(request.sender)} is about to write")
        return b""
