"""The node judges by itself whether its chain stands, and says in one condition what that means for workloads.

On the members' chain it asks this machine's chain service, and on any other chain the RPC endpoint
(:mod:`veil.cluster.chain.missing_blocks`). No other member's word counts. A small member has no copy of the members' chain, and
goes by a majority of the seats.
"""

import asyncio
import logging
import math
from collections.abc import Callable
from pathlib import Path

from veil.base import presence
from veil.base.types import Address, Clock, Obj, PeerId
from veil.cluster.chain.missing_blocks import MissingBlocks
from veil.cluster.chain.standstill import Standstill
from veil.cluster.channel.authority import organisation_seats, standby_majority
from veil.cluster.light_client.client import LightClient
from veil.cluster.light_client.majority import SeatMajority
from veil.cluster.members_chain.files import ChainFiles
from veil.cluster.members_chain.status import chain_status
from veil.cluster.mesh.ports import Mesh, PeerState
from veil.errors import ChainUnavailable, VeilError
from veil.model.manifest.values.standstill import WORKLOADS_GO_ON, WORKLOADS_WAIT
from veil.model.store.projection import Projection
from veil.model.store.rows import NodeRow
from veil.model.wire.policy import has_standby_channel, names_channel
from veil.node.conditions.health import ConditionVerdict

log = logging.getLogger(__name__)

POLL_S = 1.0
REST_S = 3.0
"""The pause between looks at the chain service, and between all looks during a standstill."""

STANDSTILL_KEPT_S = 20.0
"""How long a standstill counts after the last look that showed it. So one slow answer does not end it, and silence does."""

LIVE_KEPT_S = 2 * REST_S

THE_VOTE = "veil policy set --channel standby --least-version 0.9.0"


class StandstillWatch:
    """Looks at the chain every few seconds. ``on_change`` is called when a standstill begins or ends."""

    def __init__(
        self,
        *,
        directory: Path,
        blocks: MissingBlocks,
        projection: Projection,
        mesh: Mesh,
        clock: Clock,
        on_change: Callable[[], None],
        light_client: LightClient | None = None,
    ) -> None:
        self._light_client = light_client
        self._directory = directory
        self._has_service = presence.exists(ChainFiles(directory).genesis)
        self._blocks = blocks
        self._projection = projection
        self._mesh = mesh
        self._clock = clock
        self._on_change = on_change
        self._standstill: Standstill | None = None
        self._checked_s = -math.inf
        self._live_s = -math.inf
        self._reported_block: int | None = None
        self.failure = ""
        """Says why the last look showed nothing current; empty if it did."""

    def standstill(self) -> Standstill | None:
        """Returns the standstill while the projection is at its block, so the next block ends it at once."""
        if self._standstill is None or self._standstill.block != self._newest_block():
            return None
        return self._standstill if self._clock.monotonic_s() - self._checked_s < STANDSTILL_KEPT_S else None

    def is_live(self) -> bool:
        """True if, seconds ago, the members' chain had enough validators here and the projection was at its head."""
        return self._clock.monotonic_s() - self._live_s < LIVE_KEPT_S

    async def run(self) -> None:
        """Runs until it is cancelled."""
        while True:
            try:
                async with asyncio.timeout(STANDSTILL_KEPT_S):
                    self._standstill = await self._find_standstill()
                self._checked_s = self._clock.monotonic_s()
            except (VeilError, OSError) as error:
                self.failure = f"whether the chain stands is not known: {error}"
                log.debug("%s", self.failure)
            self._report()
            await asyncio.sleep(REST_S if self._has_service or self.standstill() else POLL_S)

    def _report(self) -> None:
        standstill = self.standstill()
        block = standstill.block if standstill else None
        if block == self._reported_block:
            return
        self._reported_block = block
        log.warning("%s", standstill or "the standstill has ended, or the chain does not answer")
        self._on_change()

    def _newest_block(self) -> int:
        tip = self._projection.tip()
        return tip.number if tip is not None else 0

    async def _find_standstill(self) -> Standstill | None:
        if self._light_client is not None:
            return self._ask_seats(self._light_client.majority)
        return await (self._ask_service() if self._has_service else self._ask_endpoint())

    def _ask_seats(self, seats: SeatMajority) -> Standstill | None:
        if (tip := seats.tip) is None:
            raise ChainUnavailable(seats.problem)
        self.failure = ""
        if tip.stands:
            self._live_s = -math.inf
            return Standstill(tip.block, self._silent_names())
        if self._newest_block() >= tip.block:
            self._live_s = self._clock.monotonic_s()
        return None

    async def _ask_service(self) -> Standstill | None:
        asked_s = self._clock.monotonic_s()
        status = await chain_status(self._directory)
        self.failure = "its chain catches up" if status.catching_up and not status.is_stopped else ""
        if status.is_stopped or status.catching_up or not status.reaches_quorum:
            self._live_s = -math.inf
        elif self._newest_block() >= status.height:
            self._live_s = asked_s
        return Standstill(status.height, tuple(status.silent)) if status.is_stopped else None

    async def _ask_endpoint(self) -> Standstill | None:
        newest = self._newest_block()
        stands = await self._blocks.stands_at(newest)
        self.failure = ""
        return Standstill(newest, self._silent_names()) if stands else None

    def _silent_names(self) -> tuple[str, ...]:
        silent = _silent_organisations(self._projection, self._mesh)
        return tuple(sorted(row.display_name for row in self._projection.organisations() if row.name and row.id in silent))


def _live_peers(mesh: Mesh) -> set[PeerId]:
    return {mesh.peer_id, *(member.peer for member in mesh.members() if member.state is PeerState.ALIVE)}


def _full_members(projection: Projection) -> list[NodeRow]:
    return [node for node in projection.members().values() if not node.is_small]


def _reaches_majority(projection: Projection, mesh: Mesh) -> bool:
    """True if this node reaches a majority of the organisations. With a standby channel only their seats count."""
    if has_standby_channel(projection.policy()):
        seats = organisation_seats(projection)
        return len({seat.peer for seat in seats} & _live_peers(mesh)) >= standby_majority(seats)
    return 2 * len(_silent_organisations(projection, mesh)) < len({node.organisation for node in _full_members(projection)})


def _silent_organisations(projection: Projection, mesh: Mesh) -> set[Address]:
    """Returns the organisations of which no node answers this one."""
    alive = _live_peers(mesh)
    nodes = _full_members(projection)
    return {node.organisation for node in nodes} - {node.organisation for node in nodes if node.peer in alive}


def blocks_come(standstill: Standstill | None, projection: Projection, mesh: Mesh) -> str | ConditionVerdict:
    """Checks that the chain does not stand. If it does, the reason says whether workloads go on."""
    if standstill is None:
        return ""
    frozen = f"{standstill}. Changes of workloads and lost replicas wait, because"
    if not _reaches_majority(projection, mesh):
        return ConditionVerdict(False, WORKLOADS_WAIT, f"{frozen} this node reaches no majority of the organisations")
    if not names_channel(projection.policy()):
        command = THE_VOTE if projection.council() else "veil registry channel"
        remedy = f"When blocks come again, get one with `{command}`"
        return ConditionVerdict(False, WORKLOADS_WAIT, f"{frozen} the cluster has no state channel. {remedy}")
    meaning = "Workloads go on through the state channel; namespaces, rights, votes and keys wait"
    return ConditionVerdict(False, WORKLOADS_GO_ON, f"{standstill}. {meaning}")


def standstill_facts(standstill: Standstill | None) -> Obj:
    """Returns the field of the Node's status that commands and metrics read."""
    return {"standstill": {"block": standstill.block, "silent": list(standstill.silent)} if standstill else {}}
