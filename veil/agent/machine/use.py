"""Measures what containers use of this machine, only when a client asks."""

import asyncio
from collections.abc import Collection
from typing import NamedTuple

from veil.agent.plan.keys import LABEL_CONTAINER, owner_of
from veil.errors import ContainerFailed, NotFound
from veil.runtime.ports import Container, ContainerState, Runtime, Stats
from veil.types import Clock, ObjectId, ReplicaKey

WINDOW_S = 1.0
"""Runtimes count processor time: how much is used shows after a while."""

WINDOW_MAX_S = 15.0
"""A count from longer ago says more of then than of now."""


class Used(NamedTuple):
    key: ReplicaKey
    container: str
    cpu_milli: int
    memory_bytes: int
    cpu_ms: int
    """How much processor time the container has used since its start."""


class _Look(NamedTuple):
    at_s: float
    stats: Stats


class Measuring:
    """Measures the use of one node's containers. ``node`` is this node's name, as its containers carry it."""

    def __init__(self, runtime: Runtime, clock: Clock, node: str) -> None:
        self._runtime = runtime
        self._clock = clock
        self._node = node
        self._looks: dict[str, _Look] = {}
        """The last one at each container, by its id."""
        self._one_by_one = asyncio.Lock()

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        """Returns what the running containers of these workloads use.

        Takes WINDOW_S unless it was asked lately. Raises RuntimeUnavailable.
        """
        async with self._one_by_one:
            found = [(one, key) for one in await self._runtime.list() if (key := self._owner(one)) and key.object_id in objects]
            if any(self._is_old(one.id) for one, _ in found):
                self._looks |= {one.id: look for one, _ in found if (look := await self._look(one.id))}
                await asyncio.sleep(WINDOW_S)
            looks = {one.id: look for one, _ in found if (look := await self._look(one.id))}
            before, self._looks = self._looks, looks
            return [
                _used(key, one.labels[LABEL_CONTAINER], before[one.id], looks[one.id])
                for one, key in found
                if one.id in looks and one.id in before
            ]

    def _owner(self, container: Container) -> ReplicaKey | None:
        running = container.state is ContainerState.RUNNING and LABEL_CONTAINER in container.labels
        return owner_of(container.labels, self._node) if running else None

    def _is_old(self, id: str) -> bool:
        look = self._looks.get(id)
        return look is None or not WINDOW_S <= self._clock.monotonic_s() - look.at_s <= WINDOW_MAX_S

    async def _look(self, id: str) -> _Look | None:
        """None for one that has ended meanwhile."""
        try:
            stats = await self._runtime.stats(id)
        except (NotFound, ContainerFailed):
            return None
        return _Look(self._clock.monotonic_s(), stats)


def _used(key: ReplicaKey, container: str, before: _Look, after: _Look) -> Used:
    """A container that was started again counts from nothing."""
    used_s = max(0.0, after.stats.cpu_seconds - before.stats.cpu_seconds)
    cpu_milli = round(1000 * used_s / max(after.at_s - before.at_s, 0.001))
    return Used(key, container, cpu_milli, after.stats.memory_bytes, round(1000 * after.stats.cpu_seconds))
