"""Adds bookmarks to the node: it leaves its own with the committee's members, and keeps those of others."""

import asyncio
from collections.abc import Mapping
from contextlib import suppress

from veil.base import presence
from veil.base.types import PeerId
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.mesh.blobs import BlobStore
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import VeilError
from veil.host.datasets.approvals import APPROVALS
from veil.host.datasets.site import FOLDER as DATASETS
from veil.model.wire.dealers import decode_epoch
from veil.model.wire.peers.bookmarks import BOOKMARK, Bookmark
from veil.node.conditions.health import Condition
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.forward_references import BOOKMARKS
from veil.node.ports.capability import Capability
from veil.node.rollback.forgotten_runs import ForgottenRuns
from veil.node.rollback.keeper import BookmarkKeeper
from veil.node.rollback.reset import MESSAGE, NOTICE, request_reset
from veil.node.rollback.sender import BookmarkSender, keepers_in

RENEW_S = 300.0
"""How often they move without a cause, so that a rollback of any other file shows too."""

LOOK_S = 1.0
KEEPERS_S = 5.0
LIST_S = 5.0
SWEEP_S = 3600.0

PAUSE_S = 10.0
"""If the clock moves further between two looks, the machine may have resumed from a snapshot of its memory."""


class RollbackCapability(Capability):
    """Moves the bookmarks after a decryption, the end of a token, a changed approval and a pause.

    Keepers see when a bookmark moves, so nothing that depends on the machine's load may move it.
    """

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        cluster = node.state.projection.cluster
        self.noticed = asyncio.Event()
        """Set once a keeper has proved a rollback. The node then has to end."""
        self._node = node
        self._directory = local.settings.directory
        self._blobs = BlobStore(self._directory / "blobs")
        self._keeper = BookmarkKeeper(self._directory, cluster)
        self._sender = BookmarkSender(local.identity, cluster, local.journal, node.state.mesh, self._note_proof)
        self._runs = ForgottenRuns(local.identity.peer_id, local.journal.counters, node.state.projection)
        node.replicas.placement.local.may_have_run = self._runs.has
        self._has_own_chain = presence.exists(ChainFiles(self._directory).genesis)
        self._looked_s = local.clock.now_s()
        self._changes = self._count_changes()

    async def check(self) -> None:
        """Asks the keepers. The node does nothing else until this returns, and only if :attr:`noticed` is not set then."""
        await self._sender.check(self._keepers())

    def loops(self) -> list[Periodic]:
        return [
            Periodic(BOOKMARKS, self._renew, RENEW_S),
            Periodic("causes for bookmarks", self._follow_changes, LOOK_S),
            Periodic("keepers of bookmarks", self._follow_keepers, KEEPERS_S, woken_by_mesh=True),
            Periodic("runs before a reset", self._list_runs, LIST_S, needs_chain=True),
            Periodic("kept bookmarks and forgotten runs", self._sweep, SWEEP_S, removes=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {BOOKMARK: self._keeper.handler}

    def conditions(self) -> list[Condition]:
        notice = self._directory / NOTICE
        return [Condition("NotRolledBack", "NoneNoticed", "RolledBack", lambda: MESSAGE if presence.exists(notice) else "")]

    async def close(self) -> None:
        await self._sender.close()

    def _keepers(self) -> set[PeerId]:
        """A keeper stays one for as long as it is a member."""
        members = self._node.state.projection.members()
        return (self._committee() | keepers_in(self._node.local.journal)).intersection(members) - {self._node.state.mesh.peer_id}

    def _committee(self) -> set[PeerId]:
        """Reads the active epoch's description from the disk, because the check comes before any epoch is loaded."""
        with suppress(VeilError):
            if (row := self._node.state.projection.active_epoch()) is not None:
                return set(map(PeerId, decode_epoch(self._blobs.read(row.digest)).committee))
        return set()

    def _note_proof(self, proof: Bookmark) -> None:
        self._node.state.mesh.hold_requests(but=BOOKMARK)
        self.noticed.set()
        request_reset(self._directory, proof.reset_s)

    async def _renew(self) -> None:
        self._sender.renew()

    async def _follow_keepers(self) -> None:
        self._sender.use(self._keepers())

    async def _follow_changes(self) -> None:
        now_s = self._node.local.clock.now_s()
        changes = self._count_changes()
        if changes != self._changes or abs(now_s - self._looked_s) > PAUSE_S:
            self._sender.renew()
        self._changes = changes
        self._looked_s = now_s

    def _count_changes(self) -> tuple[int, int]:
        approvals_ns = 0
        with suppress(FileNotFoundError):
            approvals_ns = (self._directory / DATASETS / APPROVALS).stat().st_mtime_ns
        return self._node.local.journal.rounds.spent_since_start, approvals_ns

    async def _list_runs(self) -> None:
        """The members' chain goes back with the machine, and shows its old head until it has heard the other validators.

        That looks like a standstill, so the list waits for the end of a real one too.
        """
        state = self._node.state
        if not self._has_own_chain or state.follower.is_live:
            await self._runs.make_list(self._node.writers.channel.complete_view, state.viewpoint.owns)

    async def _sweep(self) -> None:
        self._runs.sweep()
        self._keeper.sweep(self._node.state.projection)
