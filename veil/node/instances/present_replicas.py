"""Keeps a namespace's owner out of the replicas that an earlier namespace of its name has left (:mod:`.store.name_reuse`).

Such a replica may still be ending, with its Secrets, its data and its log.
"""

from collections.abc import AsyncIterator, Callable, Collection, Sequence

from veil.base.types import LogOptions, Obj, ObjectId, ReplicaKey
from veil.errors import NotFound
from veil.host.agent.machine.use import Used
from veil.host.agent.ports import InstanceRunner, UseMeter
from veil.host.runtime.ports import ExecSession
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.peers.status import StatusDetails


class PresentReplicas:
    """Implements SessionSource and UseMeter (:mod:`.agent.ports`) without the replicas of a name's earlier namespaces."""

    def __init__(self, agent: InstanceRunner, meter: UseMeter, is_outlived: Callable[[ObjectId], bool]) -> None:
        self._agent = agent
        self._sessions = agent.sessions
        self._meter = meter
        self._is_outlived = is_outlived

    def containers(self, key: ReplicaKey) -> tuple[ContainerReport, ...]:
        return () if self._is_outlived(key.object_id) else self._agent.containers(key)

    def details(self, key: ReplicaKey) -> StatusDetails:
        return StatusDetails() if self._is_outlived(key.object_id) else self._agent.details(key)

    def words(self) -> dict[ReplicaKey, tuple[str, str]]:
        """Returns what :meth:`veil.host.agent.ports.InstanceRunner.words` does."""
        return {key: details for key, details in self._agent.words().items() if not self._is_outlived(key.object_id)}

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        return [use for use in await self._meter.used(objects) if not self._is_outlived(use.key.object_id)]

    def logs(self, key: ReplicaKey, options: LogOptions) -> AsyncIterator[bytes]:
        return self._sessions.logs(self._require_present(key), options)

    async def open_exec(self, key: ReplicaKey, container: str, command: Sequence[str], *, tty: bool) -> ExecSession:
        return await self._sessions.open_exec(self._require_present(key), container, command, tty=tty)

    async def add_ephemeral(self, key: ReplicaKey, container: Obj) -> None:
        await self._sessions.add_ephemeral(self._require_present(key), container)

    async def attach(self, key: ReplicaKey, container: str) -> ExecSession:
        return await self._sessions.attach(self._require_present(key), container)

    def restart(self, key: ReplicaKey, *, grace_s: float | None = None) -> ExecSession:
        return self._sessions.restart(self._require_present(key), grace_s=grace_s)

    async def open_port(self, key: ReplicaKey, port: int) -> ExecSession:
        return await self._sessions.open_port(self._require_present(key), port)

    def _require_present(self, key: ReplicaKey) -> ReplicaKey:
        if self._is_outlived(key.object_id):
            raise NotFound("this replica belongs to a deleted namespace of the same name", hint="see `veil get pods`")
        return key
