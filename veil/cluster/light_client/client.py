"""Runs a small member's access to the members' chain: its local endpoint, and the seats behind it."""

import asyncio
import logging
from collections.abc import Mapping, Sequence
from pathlib import Path

from msgspec import structs

from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import PeerId
from veil.cluster.light_client.endpoint import LocalEndpoint
from veil.cluster.light_client.majority import SeatMajority
from veil.cluster.light_client.sources import sources_in, write_sources
from veil.cluster.mesh.ports import Mesh
from veil.model.store.projection import Projection
from veil.model.wire.peers.light_client import ChainSources

log = logging.getLogger(__name__)


class LightClient:
    """Begins with the ``sources`` that are stored in ``directory``, and listens at ``url``."""

    def __init__(self, directory: Path, sources: ChainSources, url: str, mesh: Mesh, projection: Projection) -> None:
        self._directory = directory
        self._sources = sources
        self._mesh = mesh
        self._projection = projection
        self._endpoint = LocalEndpoint(url, sources.chain_id, lambda calls: self.majority.call(calls))
        self.majority = SeatMajority(mesh, list(self.seats), self._endpoint.announce)
        self._following: asyncio.Task[None] | None = None

    @property
    def seats(self) -> Mapping[PeerId, Sequence[str]]:
        """Returns the seats' addresses. The mesh lets them in before the node has read who is a member."""
        return {PeerId(seat.peer): seat.addresses for seat in self._sources.seats}

    async def sync(self) -> None:
        """Starts the client, and follows changes of the seats. It is level-triggered. Raises OSError."""
        await self._endpoint.open()
        previous_seats = list(self.seats)
        self._adopt_present_seats()
        if list(self.seats) != previous_seats:
            log.info("the cluster's seats have changed: this node reads the chain through %d of them", len(self.seats))
            await cancel_and_wait(self._following)
            self.majority = SeatMajority(self._mesh, list(self.seats), self._endpoint.announce)
            self._following = None
        if self._following is None:
            self._following = asyncio.create_task(restart_on_error("following the seats' chain", self.majority.follow))

    def _adopt_present_seats(self) -> None:
        """Stores and uses the seats that the projection names, once it has reached the newest block.

        The seats of an earlier block may have left, and would then never answer.
        """
        tip = self.majority.tip
        projection_tip = self._projection.tip()
        if tip is None or projection_tip is None or projection_tip.number < tip.block:
            return
        if (seats := sources_in(self._projection)) and seats != self._sources.seats:
            write_sources(self._directory, sources := structs.replace(self._sources, seats=seats))
            self._sources = sources

    async def close(self) -> None:
        await cancel_and_wait(self._following)
        await self._endpoint.close()
