"""Adds bookmarks to the node: it keeps its own with the committee's members, and holds those that others leave."""

from collections.abc import Mapping
from contextlib import suppress

from veil.base.types import PeerId
from veil.cluster.mesh.serving import CheckedHandler
from veil.host.datasets.approvals import APPROVALS
from veil.host.datasets.site import FOLDER as DATASETS
from veil.model.wire.peers.bookmarks import BOOKMARK
from veil.node.conditions.health import Condition
from veil.node.loop import Periodic
from veil.node.parts.core_parts import CoreParts
from veil.node.ports.capability import Capability
from veil.node.rollback.keeper import BookmarkKeeper
from veil.node.rollback.reset import MESSAGE, NOTICE
from veil.node.rollback.sender import BookmarkSender, keepers_in

LOOK_S = 1.0
KEEPERS_S = 5.0
SWEEP_S = 3600.0

PAUSE_S = 10.0
"""If the clock moves further between two looks, the machine may have resumed from a snapshot of its memory."""


class RollbackCapability(Capability):
    """Moves the bookmarks after a decryption, the end of a token, a changed approval and a pause, and for no other cause.

    Keepers see when a bookmark moves, so nothing that depends on the machine's load may move it.
    """

    def __init__(self, node: CoreParts) -> None:
        local = node.local
        cluster = node.state.projection.cluster
        self._node = node
        self._directory = local.settings.directory
        self._keeper = BookmarkKeeper(self._directory, cluster)
        self._sender = BookmarkSender(local.identity, cluster, local.journal, node.state.mesh, local.rollback)
        self._looked_s = local.clock.now_s()
        self._changes = self._count_changes()

    def loops(self) -> list[Periodic]:
        return [
            Periodic("keepers of bookmarks", self._choose_keepers, KEEPERS_S, woken_by_mesh=True),
            Periodic("bookmarks", self._follow_changes, LOOK_S),
            Periodic("kept bookmarks", self._sweep, SWEEP_S, removes=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {BOOKMARK: self._keeper.handler}

    def conditions(self) -> list[Condition]:
        notice = self._directory / NOTICE
        return [Condition("NotRolledBack", "NoneNoticed", "RolledBack", lambda: MESSAGE if notice.exists() else "")]

    async def close(self) -> None:
        await self._sender.close()

    async def _choose_keepers(self) -> None:
        """A keeper stays one for as long as it is a member. An unread chain must not end the wait for it."""
        state = self._node.state
        keepers: set[PeerId] = keepers_in(self._node.local.journal) | self._node.replicas.placement.local.committee()
        if state.follower.caught_up:
            keepers &= state.projection.nodes().members.keys()
        self._sender.use(keepers - {state.mesh.peer_id})
        self._sender.ask_unheard()

    async def _follow_changes(self) -> None:
        now_s = self._node.local.clock.now_s()
        changes = self._count_changes()
        if changes != self._changes or abs(now_s - self._looked_s) > PAUSE_S:
            self._sender.renew()
        self._changes = changes
        self._looked_s = now_s

    def _count_changes(self) -> tuple[int, int, int]:
        local = self._node.local
        approvals_ns = 0
        with suppress(FileNotFoundError):
            approvals_ns = (self._directory / DATASETS / APPROVALS).stat().st_mtime_ns
        return local.journal.rounds.spent_since_start, local.rollback.ended_tokens, approvals_ns

    async def _sweep(self) -> None:
        await self._keeper.sweep(self._node.state.projection.nodes().by_peer)
