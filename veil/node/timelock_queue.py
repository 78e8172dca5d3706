"""The node asks the chain what waits in the registry's timelock when a user wants to know."""

import asyncio

from veil.base.types import Clock, Obj
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.governance.deploy import ADMIN
from veil.cluster.chain.governance.timelock_events import read_timelock
from veil.cluster.chain.governance.timelock_queue import describe_operation
from veil.cluster.chain.governance.upgrades import timelock_among
from veil.cluster.chain.records import role_id
from veil.model.store.projection import Projection

KEPT_S = 30.0
"""How old an answer may be. Each one reads the timelock's whole history, at every endpoint; its delays are days."""


class TimelockQueue:
    """Lists the scheduled changes. Implements :class:`veil.api.timelock_queue.ScheduleSource`."""

    def __init__(self, chain: RegistryChain, projection: Projection, clock: Clock) -> None:
        self._chain = chain
        self._projection = projection
        self._clock = clock
        self._cached: list[Obj] = []
        self._cached_s = float("-inf")
        self._reading = asyncio.Lock()

    async def scheduled(self) -> list[Obj]:
        async with self._reading:
            if self._clock.monotonic_s() - self._cached_s >= KEPT_S:
                self._cached = await self._read()
                self._cached_s = self._clock.monotonic_s()
            return self._cached

    async def _read(self) -> list[Obj]:
        """Returns the scheduled changes; none without a timelock, where administrators' changes apply at once."""
        chain = self._chain
        timelock, _ = await timelock_among(chain, self._projection.roles().get(role_id(ADMIN), []))
        if timelock is None:
            return []
        history = await read_timelock(chain.endpoints, timelock.address, chain.deploy_block)
        return [describe_operation(operation, chain.registry) for operation in history.waiting]
