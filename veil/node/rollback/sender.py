"""Leaves this node's bookmarks with their keepers, and compares those that the keepers return.

The journal has one number for each keeper. The number is raised only after that keeper has shown what it holds, and is on the
disk before it is sent. So a restored node cannot overtake an honest keeper's bookmark, and no keeper can show a false proof.
"""

import asyncio
import logging
from collections.abc import Collection
from contextlib import suppress

from veil.base.concurrency.work_queue import WorkQueue
from veil.base.identity import Identity, peer_id_text
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.ports import Mesh
from veil.errors import VeilError
from veil.model.store.journal import Journal
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.bookmarks import BOOKMARK, Bookmark
from veil.model.wire.signed import Signed, open_signed, sign

log = logging.getLogger(__name__)

PATIENCE_S = 10.0
"""How long a node that has started waits for keepers that do not answer. It has to work while they are off."""

ASK_DEADLINE_S = 5.0
FIRST_RETRY_S = 0.5
RETRY_S = 10.0

RENEW_S = 300.0
"""How often a bookmark moves without a cause, so that a rollback of any other file shows too."""

_COUNTERS = "bookmarks/"


class RollbackCheck:
    """Says whether the node may rely on its journal, its tokens and its datasets' approvals."""

    def __init__(self, journal: Journal) -> None:
        self.passed = asyncio.Event()
        """Set once all keepers have answered, or PATIENCE_S are over. A proof clears it for good."""
        self.failed = asyncio.Event()
        self.ended_tokens = 0
        if not keepers_in(journal):
            self.passed.set()

    def note_ended_token(self) -> None:
        self.ended_tokens += 1

    def note_passed(self) -> None:
        if not self.failed.is_set():
            self.passed.set()

    def note_failed(self) -> None:
        self.passed.clear()
        self.failed.set()


def keepers_in(journal: Journal) -> set[PeerId]:
    """Returns the members that may hold a bookmark of this journal."""
    return {PeerId(bytes.fromhex(name)) for name in journal.counters.under(_prefix(journal))}


def _prefix(journal: Journal) -> str:
    """A restored backup has the counters of another journal."""
    return f"{_COUNTERS}{journal.id.hex()}/"


class BookmarkSender:
    """Keeps the bookmarks of one journal up to date, and decides ``check``."""

    def __init__(self, identity: Identity, cluster: ClusterId, journal: Journal, mesh: Mesh, check: RollbackCheck) -> None:
        self._identity = identity
        self._cluster = cluster
        self._journal = journal
        self._mesh = mesh
        self._check = check
        self._unheard = keepers_in(journal)
        self._keepers: set[PeerId] = set()
        self._patience: asyncio.TimerHandle | None = None
        self._queue = WorkQueue("bookmarks", self._renew)

    def use(self, keepers: Collection[PeerId]) -> None:
        """Uses these keepers from now on. The first call starts the check."""
        if self._patience is None:
            self._patience = asyncio.get_running_loop().call_later(PATIENCE_S, self._check.note_passed)
            self._queue.start()
        for keeper in self._keepers.difference(keepers):
            self._queue.cancel(keeper)
        for keeper in set(keepers) - self._keepers:
            self._queue.add(keeper)
        self._keepers = set(keepers)
        self._stop_waiting_for(self._unheard - self._keepers)

    def renew(self) -> None:
        """Moves all bookmarks now, after a change that a rollback must not undo."""
        for keeper in self._keepers:
            self._queue.add(keeper)

    def ask_unheard(self) -> None:
        for keeper in self._unheard & self._keepers:
            self._queue.add(keeper)

    async def close(self) -> None:
        if self._patience is not None:
            self._patience.cancel()
        await self._queue.close()

    async def _renew(self, keeper: PeerId) -> float | None:
        counter = f"{_prefix(self._journal)}{keeper.hex()}"
        with suppress(VeilError):
            number = self._journal.counters.value(counter)
            if await self._exchange(keeper, number) > number:
                log.error("%s has a later bookmark than the journal: this machine was rolled back", peer_id_text(keeper)[-8:])
                self._check.note_failed()
                return None
            self._stop_waiting_for({keeper})
            await self._exchange(keeper, self._journal.counters.next(counter))
            return RENEW_S
        return RETRY_S if self._check.passed.is_set() else FIRST_RETRY_S

    async def _exchange(self, keeper: PeerId, number: int) -> int:
        """Sends a bookmark, and returns the number of the latest one that the keeper holds. Raises VeilError."""
        sent = Bookmark(journal=self._journal.id, keeper=keeper, number=number)
        payload = encode(sign(self._identity, self._cluster, sent))
        answer = await self._mesh.request(keeper, BOOKMARK, payload, deadline_s=ASK_DEADLINE_S)
        held = open_signed(decode(answer, Signed), self._cluster, Bookmark, by=self._identity.peer_id)
        return held.number if (held.journal, held.keeper) == (sent.journal, sent.keeper) else 0

    def _stop_waiting_for(self, keepers: set[PeerId]) -> None:
        self._unheard -= keepers
        if not self._unheard:
            self._check.note_passed()
