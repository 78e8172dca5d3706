"""Adds task pools to the node, both where it is a home node and where it holds slots."""

from collections.abc import Mapping
from functools import partial

from veil.api.extension import ApiExtension
from veil.base.types import PeerId
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import NodeUnavailable
from veil.features.task_pools.desk import AskedTasks, TaskDesk
from veil.features.task_pools.scheduler import TaskHome, TaskScheduler
from veil.features.task_pools.sizing import PoolSizing
from veil.features.task_pools.writer import TaskWriter
from veil.model.store.envelopes import envelope_of
from veil.model.wire.compatibility import TASK_POOLS
from veil.model.wire.objects import KINDS, namespace_id, object_id
from veil.model.wire.peers.tasks import TASK_NEWS, TASKS
from veil.node.loop import Periodic
from veil.node.ports.capability import Capability
from veil.node.ports.feature import FeaturePorts
from veil.node.ports.granted import SecretsByName, TaskSlots
from veil.secrecy.placement.settings import PRESETS

SYNC_S = 2.0
TEND_S = 5.0
DEADLINE_S = 10.0

_SCHEDULING = "tasks"


class TasksCapability(Capability):
    """Accepts a namespace's tasks only on its first home node, also while that is down.

    The chain names exactly one first home node, whereas two nodes could each take themselves for the first that is alive.
    """

    def __init__(self, node: FeaturePorts) -> None:
        pools = node.granted(TaskSlots)
        slots = pools.slots
        self._node = node
        home = TaskHome(
            table=pools.table,
            store=node.store,
            find_secret=node.granted(SecretsByName).find,
            holders=pools.holders,
            clock=node.clock,
            random=node.random,
            ask=partial(self._request, TASKS),
            acts=self._acts,
            has_pools=lambda: TASK_POOLS.is_in(node.view.policy().least_version),
            namespace_uid=self._namespace_uid,
            public_name=pools.public_name,
            images=pools.images,
            on_run=pools.note_task,
            wake=partial(node.wake, _SCHEDULING),
            lease_s=PRESETS[node.settings.preset].lease_s,
        )
        self._tasks = TaskScheduler(home)
        self._sizing = PoolSizing(self._tasks.queues, node.clock, acts=home.acts, apply=pools.writer.apply)
        self._desk = TaskDesk(slots, node.random, partial(self._request, TASK_NEWS)) if slots else None

    def loops(self) -> list[Periodic]:
        return [
            Periodic(_SCHEDULING, self._tasks.sync, SYNC_S, needs_chain=True),
            Periodic("sizes of task pools", self._sizing.sync, SYNC_S, needs_chain=True),
            Periodic("finished tasks", self._tend, TEND_S, needs_chain=True),
        ]

    def protocols(self) -> Mapping[str, CheckedHandler]:
        return {TASK_NEWS: self._tasks.links.serve_news, TASKS: CheckedHandler(self._check, self._serve)}

    def api(self) -> ApiExtension:
        return ApiExtension(wrap_writer=partial(TaskWriter, tasks=self._tasks))

    async def close(self) -> None:
        await self._tasks.close()
        if self._desk is not None:
            await self._desk.calls.close()

    async def _tend(self) -> None:
        self._tasks.lifecycle.expire()
        if self._desk is not None:
            await self._desk.tend()

    async def _check(self, peer: PeerId, payload: bytes) -> tuple[TaskDesk, AskedTasks]:
        if self._desk is None or not self._node.follower.caught_up:
            raise NodeUnavailable("this node runs no tasks now")
        return self._desk, await self._desk.check(peer, payload)

    async def _serve(self, request: tuple[TaskDesk, AskedTasks]) -> bytes:
        desk, asked = request
        return await desk.answer(asked)

    async def _request(self, protocol: str, peer: PeerId, payload: bytes) -> bytes:
        if peer == self._node.mesh.peer_id:
            return await self.protocols()[protocol](peer, payload)
        return await self._node.mesh.request(peer, protocol, payload, deadline_s=DEADLINE_S)

    def _acts(self, name: str) -> bool:
        access = self._node.view.access
        own = self._node.mesh.peer_id
        namespace = namespace_id(name)
        return access.homes(namespace)[:1] == (own,) and access.writes(own, namespace)

    def _namespace_uid(self, name: str) -> str:
        row = self._node.projection.object(KINDS["Namespace"], object_id(name, ""))
        envelope = envelope_of(row) if row is not None else None
        return envelope.uid.hex() if envelope is not None else ""


CAPABILITY = TasksCapability
