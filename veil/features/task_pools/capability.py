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
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.home_images import home_images
from veil.node.ports.capability import Capability
from veil.secrecy.placement.settings import PRESETS

SYNC_S = 2.0
TEND_S = 5.0
DEADLINE_S = 10.0

_SCHEDULING = "tasks"


class TasksCapability(Capability):
    """Accepts a namespace's tasks only on its first home node, also while that is down.

    The chain names exactly one first home node, whereas two nodes could each take themselves for the first that is alive.
    """

    def __init__(self, node: CoreParts) -> None:
        state = node.state
        local = node.local
        slots = node.replicas.hosting.slots
        self._state = state
        home = TaskHome(
            table=local.journal.task_objects,
            store=state.store,
            holders=state.reports.holders,
            clock=local.clock,
            random=local.random,
            ask=partial(self._request, TASKS),
            acts=self._acts,
            has_pools=lambda: TASK_POOLS.is_in(state.view.policy().least_version),
            namespace_uid=self._namespace_uid,
            public_name=partial(node.state.projection.names.public_name, "Workload"),
            images=partial(home_images, local.settings.directory, state.viewpoint),
            on_run=state.reports.note_task,
            wake=partial(node.forward.wake, _SCHEDULING),
            lease_s=PRESETS[local.settings.preset].lease_s,
        )
        self._tasks = TaskScheduler(home)
        self._sizing = PoolSizing(self._tasks.queues, local.clock, acts=home.acts, apply=node.writers.claims.apply)
        self._desk = TaskDesk(slots, local.random, partial(self._request, TASK_NEWS)) if slots else None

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
        if self._desk is None or not self._state.follower.caught_up:
            raise NodeUnavailable("this node runs no tasks now")
        return self._desk, await self._desk.check(peer, payload)

    async def _serve(self, request: tuple[TaskDesk, AskedTasks]) -> bytes:
        desk, asked = request
        return await desk.answer(asked)

    async def _request(self, protocol: str, peer: PeerId, payload: bytes) -> bytes:
        if peer == self._state.mesh.peer_id:
            return await self.protocols()[protocol](peer, payload)
        return await self._state.mesh.request(peer, protocol, payload, deadline_s=DEADLINE_S)

    def _acts(self, name: str) -> bool:
        access = self._state.view.access
        own = self._state.mesh.peer_id
        namespace = namespace_id(name)
        return access.homes(namespace)[:1] == (own,) and access.writes(own, namespace)

    def _namespace_uid(self, name: str) -> str:
        row = self._state.projection.object(KINDS["Namespace"], object_id(name, ""))
        envelope = envelope_of(row) if row is not None else None
        return envelope.uid.hex() if envelope is not None else ""
