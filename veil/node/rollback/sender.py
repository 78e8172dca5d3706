"""Leaves this node's bookmarks with their keepers, and compares those that the keepers return.

The journal has one number for each keeper. The number is raised only after that keeper has shown what it holds, and is on the
disk before it is sent. So a restored node cannot overtake an honest keeper's bookmark, and no keeper can show a false proof.
"""

import asyncio
import logging
from collections.abc import Callable, Collection
from contextlib import suppress

from veil.base.concurrency.work_queue import WorkQueue
from veil.base.identity import Identity, peer_id_text
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.ports import Mesh
from veil.errors import ProtocolUnserved, VeilError
from veil.model.store.journal import Journal
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.bookmarks import BOOKMARK, Bookmark
from veil.model.wire.signed import Signed, open_signed, sign
from veil.node.rollback.reset import RESET_COUNTER

log = logging.getLogger(__name__)

PATIENCE_S = 5.0
"""How long a node that starts waits for keepers that do not answer. It has to work while they are off."""

ASK_DEADLINE_S = 5.0
FIRST_RETRY_S = 0.2
RETRY_S = 10.0

_COUNTERS = "bookmarks/"


def keepers_in(journal: Journal) -> set[PeerId]:
    """Returns the members that may hold a bookmark of this node."""
    return {PeerId(bytes.fromhex(name)) for name in journal.counters.under(_COUNTERS)}


class BookmarkSender:
    """Keeps the node's bookmarks up to date. It calls ``on_proof`` with one that is ahead of the journal."""

    def __init__(
        self, identity: Identity, cluster: ClusterId, journal: Journal, mesh: Mesh, on_proof: Callable[[Bookmark], None]
    ) -> None:
        self._identity = identity
        self._cluster = cluster
        self._counters = journal.counters
        self._mesh = mesh
        self._on_proof = on_proof
        self._keepers: set[PeerId] = set()
        self._unheard: set[PeerId] = set()
        """These keepers have not answered since the start."""
        self._checked = asyncio.Event()
        self._queue = WorkQueue("bookmarks", self._renew)

    async def check(self, keepers: Collection[PeerId]) -> None:
        """Starts, and returns once all keepers have answered, one has shown a proof, or PATIENCE_S are over."""
        self._unheard = set(keepers)
        self._queue.start()
        self.use(keepers)
        with suppress(TimeoutError):
            async with asyncio.timeout(PATIENCE_S if keepers else 0):
                await self._checked.wait()
        self._checked.set()

    def use(self, keepers: Collection[PeerId]) -> None:
        """Uses these keepers from now on, and asks those again that have not answered yet."""
        for keeper in self._keepers.difference(keepers):
            self._queue.cancel(keeper)
        for keeper in set(keepers) - (self._keepers - self._unheard):
            self._queue.add(keeper)
        self._keepers = set(keepers)

    def renew(self) -> None:
        """Moves all bookmarks."""
        for keeper in self._keepers:
            self._queue.add(keeper)

    async def close(self) -> None:
        await self._queue.close()

    async def _renew(self, keeper: PeerId) -> float | None:
        counter = f"{_COUNTERS}{keeper.hex()}"
        try:
            proof = await self._exchange(keeper, self._counters.value(counter))
            if proof is None:
                self._note_heard(keeper)
                await self._exchange(keeper, self._counters.next(counter))
                return None
        except ProtocolUnserved:  # an earlier release
            self._note_heard(keeper)
            return None
        except VeilError:
            return RETRY_S if self._checked.is_set() else FIRST_RETRY_S
        log.error("%s has a later bookmark than the journal: this machine was rolled back", peer_id_text(keeper)[-8:])
        self._on_proof(proof)
        self._checked.set()
        return None

    async def _exchange(self, keeper: PeerId, number: int) -> Bookmark | None:
        """Sends a bookmark, and returns a later one if the keeper holds it. Raises VeilError."""
        sent = Bookmark(keeper=keeper, reset_s=self._counters.value(RESET_COUNTER), number=number)
        payload = encode(sign(self._identity, self._cluster, sent))
        answer = await self._mesh.request(keeper, BOOKMARK, payload, deadline_s=ASK_DEADLINE_S)
        held = open_signed(decode(answer, Signed), self._cluster, Bookmark, by=self._identity.peer_id)
        return held if held.keeper == keeper and held.is_after(sent) else None

    def _note_heard(self, keeper: PeerId) -> None:
        self._unheard.discard(keeper)
        if not self._unheard:
            self._checked.set()
