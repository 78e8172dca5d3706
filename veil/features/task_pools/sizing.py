"""Grows a pool while its tasks wait, and gives idle slots back. Each new slot is an ordinary placement."""

import math
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from veil.base.types import Clock, Figures, Obj
from veil.features.task_pools.matching import Shape
from veil.features.task_pools.queues import PoolQueue, TaskQueues
from veil.features.task_pools.records import name_of
from veil.model.manifest.kubernetes.task_pools import SLOTS_MAX, bounds_of
from veil.model.wire.peers.tasks import TASKS_PER_SLOT_MAX
from veil.node.instances.slot_rules import RESOURCES
from veil.node.records.batch import reconcile_each
from veil.secrecy.objects.canonical import Admitted

GROW_AFTER_S = 2.0
"""How long tasks wait for room before the pool grows: short ones make room sooner than a placement does."""


@dataclass(slots=True)
class _PoolUse:
    needed_s: dict[int, float] = field(default_factory=dict)
    """When each slot was last needed, or first seen."""
    full_since_s: float = math.inf
    shrunk_generation: int = 0
    """The pool's generation when the node last tried to shrink it. That write may still take effect after it has timed out."""


class PoolSizing:
    """Writes the number of slots. ``acts`` says whether this node runs a namespace's tasks; ``apply`` writes to the chain."""

    def __init__(
        self, queues: TaskQueues, clock: Clock, *, acts: Callable[[str], bool], apply: Callable[[Admitted, Obj], Awaitable[Obj]]
    ) -> None:
        self._queues = queues
        self._clock = clock
        self._acts = acts
        self._apply = apply
        self._uses: dict[str, _PoolUse] = {}

    async def sync(self) -> None:
        """Resizes each pool that has too few or too many slots."""
        pools = {pool["metadata"]["uid"]: pool for pool in self._queues.pools() if self._acts(pool["metadata"]["namespace"])}
        self._uses = {uid: self._uses.get(uid) or _PoolUse() for uid in pools}
        await reconcile_each(pools.values(), self._resize, for_what="its number of slots")

    async def _resize(self, pool: Obj) -> None:
        use = self._uses[pool["metadata"]["uid"]]
        queue = self._queues.queues.setdefault(name_of(pool), PoolQueue())
        count = pool["spec"]["replicas"]
        generation = pool["metadata"]["generation"]
        if use.shrunk_generation != generation:
            queue.ceiling = SLOTS_MAX
        wanted = min(self._wanted_slots(pool, queue, use), queue.ceiling)
        if wanted < count:
            queue.ceiling = wanted
            use.shrunk_generation = generation
        if wanted != count:
            await self._apply(Admitted.of(pool | {"spec": pool["spec"] | {"replicas": wanted}}), pool)

    def _wanted_slots(self, pool: Obj, queue: PoolQueue, use: _PoolUse) -> int:
        now_s = self._clock.monotonic_s()
        bounds = bounds_of(pool)
        placed = self._queues.slots(pool)
        count: int = pool["spec"]["replicas"]
        busy = {number for number, _, _ in queue.running.values()}
        needed = range(count) if queue.waiting else busy | queue.used
        use.needed_s = {number: now_s if number in needed else use.needed_s.get(number, now_s) for number in range(count)}
        queue.used.clear()
        is_full = bool(queue.waiting) and all(number in placed for number in range(count))
        use.full_since_s = min(use.full_since_s, now_s) if is_full else math.inf
        wanted = max((number + 1 for number, at_s in use.needed_s.items() if now_s - at_s <= bounds.idle_s), default=0)
        if is_full and count < bounds.most and (not count or now_s - use.full_since_s >= GROW_AFTER_S):
            room = Shape.from_spec(pool["spec"]).size
            wanted = count + math.ceil(round(sum(1 / _per_slot(room, size) for size in queue.waiting.values()), 6))
        in_use = min(count, max(busy, default=-1) + 1)
        return max(bounds.least, min(wanted, bounds.most), in_use)


def _per_slot(room: Figures, size: Figures) -> int:
    fitting: list[int] = [getattr(room, name) // getattr(size, name) for name in RESOURCES if getattr(size, name)]
    return max(1, min([TASKS_PER_SLOT_MAX, *fitting]))
