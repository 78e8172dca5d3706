"""Adds pools of places to the node: where it acts for a namespace, it watches which replicas wait for the committee."""

import asyncio
from contextlib import suppress
from itertools import chain

from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.errors import VeilError
from veil.features.place_pools.plan import WaitingWorkload, pools_of
from veil.features.place_pools.pool import PlacePool, PoolHost, delete_pool
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import object_of
from veil.model.store.objects import WatchEvent
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.placement.takeovers import OfferedPlaces
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import PoolPlacement, SealedResources
from veil.secrecy.placement.log.takeovers import POOL_MAX_S, are_allowed
from veil.secrecy.placement.rules.eligibility import WORKLOAD, find_workload

QUIET_GATHERS = 3
WAITS_MAX = 4
"""A pool is made once no replica has joined the queue for QUIET_GATHERS times ``gather_s``, or after WAITS_MAX such waits.

The wait lets the workloads of one file arrive, which takes several blocks. Their coordinators are told from the start to wait for
the pool, because rounds of their own would queue ahead of the pool's.
"""

QUEUED_MAX = 65_536
"""How many waiting replicas are considered for pools at a time."""


class PlacePoolsCapability(Capability):
    """Makes pools for the replicas that wait for the committee. Each replica gets one pool at most."""

    def __init__(self, node: FeaturePorts) -> None:
        self._node = node
        placement = node.granted(PoolPlacement)
        self._open_resources = node.granted(SealedResources).open
        self._random = node.random
        self._host = PoolHost(
            settings=placement.settings,
            create=placement.create_pool,
            delete=node.writer.delete,
            generation=self._generation,
            placed=placement.placement_of,
            tell=placement.tell_coordinator,
        )
        self._queued: set[ReplicaKey] = set()
        """The replicas that wait for the committee. Some have no Instance here yet: their coordinator read the block first."""
        self._pooled: set[ReplicaKey] = set()
        """The replicas that have had a pool since they last had a node."""
        self._has_news = False
        self._running: dict[ObjectId, tuple[PlacePool, asyncio.Task[None]]] = {}
        self._left_over: set[ObjectId] = set()
        self._possible_pools: set[ObjectId] = set()
        """The workloads that were pools at the last sweep, or were written since."""
        node.projection.subscribe_objects(self._on_row)
        node.store.subscribe("Instance", self._on_instance_event)
        placement.follow_unshown(self._on_unshown_report)
        placement.follow_queue(self._on_queue_report)

    def loops(self) -> list[Periodic]:
        return [
            Periodic("pools", self._make_pools, POOL_MAX_S, needs_chain=True, woken_by_kinds=("Instance",)),
            Periodic("pools left over", self._sweep, POOL_MAX_S, needs_chain=True),
        ]

    async def close(self) -> None:
        await cancel_and_wait(*(task for _, task in self._running.values()))

    def _on_row(self, key: tuple[int, ObjectId]) -> None:
        kind, object_id = key
        if kind == WORKLOAD:
            self._possible_pools.add(object_id)

    def _on_unshown_report(self, key: ReplicaKey, status: InstanceStatus) -> None:
        if key.object_id in self._running:
            self._running[key.object_id][0].reasons[key.replica] = status.reason

    def _on_queue_report(self, key: ReplicaKey, is_queued: bool) -> None:
        if not is_queued or key.object_id in self._running:
            self._queued.discard(key)
        elif key not in self._queued and len(self._queued) < QUEUED_MAX:
            self._queued.add(key)
            self._has_news = True

    def _generation(self, workload_id: ObjectId) -> Generation | None:
        workload = find_workload(self._node.view, workload_id)
        return workload.generation if workload is not None else None

    def _on_instance_event(self, event: WatchEvent) -> None:
        spec = event.object["spec"]
        status = event.object.get("status") or {}
        key = ReplicaKey(object_of(event.object), spec["generation"], spec["replica"])
        if event.type == "DELETED" or status.get("node"):
            self._queued.discard(key)
            self._pooled.discard(key)

    async def _make_pools(self) -> None:
        if not self._has_news or not are_allowed(self._node.view) or self._node.follower.standstill is not None:
            return
        for _ in range(WAITS_MAX):
            self._has_news = False
            for workload in chain.from_iterable(pools_of(await self._waiting_workloads())):
                self._host.tell(OfferedPlaces(object_id=workload.envelope.object_id, places=()))
            await asyncio.sleep(QUIET_GATHERS * self._host.settings.gather_s)
            if not self._has_news:
                break
        for workloads in pools_of(await self._waiting_workloads()):
            self._pooled.update(key for workload in workloads for key in workload.keys)
            self._begin(PlacePool(self._host, workloads, self._random.bytes(16)))
        self._queued = {key for key in self._queued if key.generation == self._generation(key.object_id)}

    def _begin(self, pool: PlacePool) -> None:
        task = asyncio.create_task(pool.run(), name="a pool")
        self._running[pool.envelope.object_id] = pool, task
        task.add_done_callback(lambda _: self._running.pop(pool.envelope.object_id))

    async def _waiting_workloads(self) -> list[WaitingWorkload]:
        """Returns the workloads of this node's namespaces whose replicas wait, as far as it can read their sizes."""
        by_workload: dict[ObjectId, list[ReplicaKey]] = {}
        for key in sorted(self._queued - self._pooled):
            if key.generation == self._generation(key.object_id):
                by_workload.setdefault(key.object_id, []).append(key)
        waiting = []
        for workload_id, keys in by_workload.items():
            workload = find_workload(self._node.view, workload_id)
            if workload is None or not self._node.acting.acts(workload.envelope.namespace):
                continue
            with suppress(VeilError):
                if (resources := await self._open_resources(workload.envelope)) is not None:
                    waiting.append(WaitingWorkload(workload.envelope, resources, tuple(keys)))
        return waiting

    async def _sweep(self) -> None:
        """Deletes abandoned pools: those that were on the chain at two sweeps in a row, and that this process does not run."""
        rows = filter(None, (self._node.projection.object(WORKLOAD, object_id) for object_id in self._possible_pools))
        envelopes = [envelope for envelope in map(envelope_of, rows) if envelope is not None and envelope.pool]
        self._possible_pools = {envelope.object_id for envelope in envelopes}
        pools = {envelope.object_id: envelope for envelope in envelopes if self._node.acting.acts(envelope.namespace)}
        before = self._left_over
        self._left_over = pools.keys() - self._running.keys()
        for pool_id in before & self._left_over:
            await delete_pool(self._host, pools[pool_id])


CAPABILITY = PlacePoolsCapability
