"""Measures what containers use of this machine, only when a client asks."""

import asyncio
from collections.abc import Collection
from typing import NamedTuple

from veil.base.types import Clock, ObjectId, ReplicaKey
from veil.errors import ContainerFailed, NotFound
from veil.host.agent.plan.keys import LABEL_CONTAINER, owner_of
from veil.host.runtime.ports import Container, ContainerState, Runtime, Stats

WINDOW_S = 1.0
"""The least time between two samples. Runtimes report only the total processor time, so a rate needs two."""

WINDOW_MAX_S = 15.0
"""The oldest sample that is used: an older one says more about the past than about the present."""


class Used(NamedTuple):
    key: ReplicaKey
    container: str
    cpu_milli: int
    memory_bytes: int
    cpu_ms: int
    """How much processor time the container has used since its start."""


class _Sample(NamedTuple):
    at_s: float
    stats: Stats


class Measuring:
    """Measures the use of one node's containers. ``node`` is this node's name, as its containers carry it."""

    def __init__(self, runtime: Runtime, clock: Clock, node: str) -> None:
        self._runtime = runtime
        self._clock = clock
        self._node = node
        self._samples: dict[str, _Sample] = {}
        """The last sample of each container, by its id."""
        self._lock = asyncio.Lock()

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        """Returns what the running containers of these workloads use.

        Takes WINDOW_S unless it was asked lately. Raises RuntimeUnavailable.
        """
        async with self._lock:
            running = [
                (container, key)
                for container in await self._runtime.list()
                if (key := self._owner(container)) and key.object_id in objects
            ]
            if any(self._is_old(container.id) for container, _ in running):
                self._samples |= {
                    container.id: sample for container, _ in running if (sample := await self._take_sample(container.id))
                }
                await asyncio.sleep(WINDOW_S)
            samples = {container.id: sample for container, _ in running if (sample := await self._take_sample(container.id))}
            before = self._samples
            self._samples = samples
            return [
                _used(key, container.labels[LABEL_CONTAINER], before[container.id], samples[container.id])
                for container, key in running
                if container.id in samples and container.id in before
            ]

    def _owner(self, container: Container) -> ReplicaKey | None:
        running = container.state is ContainerState.RUNNING and LABEL_CONTAINER in container.labels
        return owner_of(container.labels, self._node) if running else None

    def _is_old(self, id: str) -> bool:
        sample = self._samples.get(id)
        return sample is None or not WINDOW_S <= self._clock.monotonic_s() - sample.at_s <= WINDOW_MAX_S

    async def _take_sample(self, id: str) -> _Sample | None:
        """Returns a container's figures now; None if it has ended meanwhile."""
        try:
            stats = await self._runtime.stats(id)
        except NotFound, ContainerFailed:
            return None
        return _Sample(self._clock.monotonic_s(), stats)


def _used(key: ReplicaKey, container: str, before: _Sample, after: _Sample) -> Used:
    """Returns a container's use between two samples. After a restart its processor time counts from 0 again."""
    used_s = max(0.0, after.stats.cpu_seconds - before.stats.cpu_seconds)
    cpu_milli = round(1000 * used_s / max(after.at_s - before.at_s, 0.001))
    return Used(key, container, cpu_milli, after.stats.memory_bytes, round(1000 * after.stats.cpu_seconds))
