"""Serves what users ask of an Instance that runs here: its output, a command, a connection, a restart."""

import contextlib
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace

from veil.base.types import LogOptions, Obj, ReplicaKey
from veil.errors import Forbidden, InvalidInput
from veil.host.agent.assignments import Assignments
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.dataset_results import released_results
from veil.host.agent.ephemeral import EphemeralContainers
from veil.host.agent.logs.container_logs import Logs
from veil.host.agent.logs.kept import KeptLogs
from veil.host.agent.network.connections import connect
from veil.host.agent.plan.keys import DesiredInstance, container_id
from veil.host.agent.restarts import RestartRequests
from veil.host.datasets.results import AS_CONTAINER
from veil.host.datasets.rules import Permission
from veil.host.runtime.ports import ExecSession, JoiningRuntime, Runtime
from veil.model.manifest.sidecars import lasting


class InstanceSessions:
    """Opens sessions with the Instances of one agent. It calls ``wake`` with an Instance that is to restart."""

    def __init__(
        self,
        runtime: Runtime,
        assignments: Assignments,
        *,
        logs: Logs,
        kept_logs: KeptLogs,
        restart_requests: RestartRequests,
        ephemeral: EphemeralContainers,
        wake: Callable[[ReplicaKey], None],
        datasets: DatasetGuard | None = None,
    ) -> None:
        self._datasets = datasets
        self._runtime = runtime
        self._assignments = assignments
        self._logs = logs
        self._kept_logs = kept_logs
        self._restart_requests = restart_requests
        self._ephemeral = ephemeral
        self._wake = wake

    def _may_write(self, key: ReplicaKey, container: str) -> bool:
        """False once the container has ended for good, even if others of its Instance go on."""
        is_over = any(report.name == container and report.is_over for report in self._assignments.containers.get(key, ()))
        return self._assignments.goes_on(key) and not is_over

    async def logs(self, key: ReplicaKey, options: LogOptions) -> AsyncIterator[bytes]:
        """Yields what a container of the Instance wrote: see :meth:`Logs.read`.

        Its name may be left out when there is one (init containers aside). Raises NotFound, InvalidInput, Forbidden.
        """
        if options.container == AS_CONTAINER and self._datasets is not None:
            async for piece in released_results(self._datasets, key, with_files=options.tail_lines != 0):
                yield piece
            return
        datasets = self._datasets_at(key) if options.for_site else await self._open(key, Permission.LOGS)
        self._check_log(key, datasets, options)
        kept = self._kept_logs.of(key).containers
        only = kept[0] if len(kept) == 1 else _only_container(self._assignments.get(key))
        name = self._logs.choose(key.text, options.container or only)
        pieces = self._logs.read(key.text, replace(options, container=name), alive=lambda: self._may_write(key, name))
        async with contextlib.aclosing(pieces):
            async for piece in pieces:
                datasets |= self._datasets_at(key)
                self._check_log(key, datasets, options)  # the site may withdraw its permission meanwhile
                yield piece

    def _check_log(self, key: ReplicaKey, datasets: frozenset[str], options: LogOptions) -> None:
        if self._datasets is None:
            return
        if options.for_site:
            self._datasets.check_unreviewed(key, datasets)
        else:
            self._datasets.check(key, datasets, Permission.LOGS)

    async def open_exec(self, key: ReplicaKey, container: str, command: Sequence[str], *, tty: bool) -> ExecSession:
        """Starts a command in a container of the Instance; its name may be left out when there is one beside sidecars.

        Raises NotFound, InvalidInput, Forbidden, ContainerFailed.
        """
        desired = self._assignments.find(key)
        names = _names(desired)
        chosen = container or _only_container(desired)
        if chosen not in names and chosen not in self._ephemeral.of(key):
            raise InvalidInput(f"the Pod has several containers: {', '.join(sorted(names))}", hint="name one with --container")
        await self._open(key, Permission.EXEC, command)
        return await self._runtime.open_exec(container_id(key, chosen), command, tty=tty)

    async def add_ephemeral(self, key: ReplicaKey, container: Obj) -> None:
        """Adds a container to the Instance. A dataset's site has to allow `exec`, and then judges it as any other program."""
        self._assignments.find(key)
        await self._open(key, Permission.EXEC, ("debug", str(container.get("image"))))
        self._ephemeral.add(self._assignments.find(key), container, self._runtime)
        self._wake(key)

    async def attach(self, key: ReplicaKey, container: str) -> ExecSession:
        """Returns a session with an ephemeral container's program. Raises NotFound, InvalidInput, Forbidden, ContainerFailed."""
        self._assignments.find(key)
        if container not in self._ephemeral.of(key) or not isinstance(self._runtime, JoiningRuntime):
            raise InvalidInput("the container has no input", hint="`kubectl exec -it POD -- sh` opens a shell in the pod")
        await self._open(key, Permission.EXEC, ("attach", container))
        return await self._runtime.attach(container_id(key, container))

    def restart(self, key: ReplicaKey, *, grace_s: float | None = None) -> ExecSession:
        """Ends the Instance and starts it again: init containers first, with the data of its claims alone.

        The returned session ends when the old run has ended. Raises NotFound.
        """
        self._assignments.find(key)
        self._wake(key)
        return self._restart_requests.want(key, grace_s)

    async def open_port(self, key: ReplicaKey, port: int) -> ExecSession:
        """Returns a connection to a TCP port of the Instance. Raises NotFound, Forbidden, ContainerFailed."""
        desired = self._assignments.find(key)
        if desired.spec.get("hostNetwork"):
            raise Forbidden(
                "the Pod uses hostNetwork, so its ports are those of the whole machine",
                hint="connect to the machine directly",
            )
        await self._open(key, Permission.PORT_FORWARD)
        return await connect(self._runtime, container_id(key, next(iter(_names(desired)), "")), port)

    async def _open(self, key: ReplicaKey, permission: Permission, command: Sequence[str] = ()) -> frozenset[str]:
        """Returns the Instance's datasets, if their rules allow the session. Raises Forbidden."""
        datasets = self._datasets_at(key)
        if self._datasets is not None:
            await self._datasets.open(key, datasets, permission, command)
        return datasets

    def _datasets_at(self, key: ReplicaKey) -> frozenset[str]:
        if self._datasets is None:
            return frozenset()
        return self._datasets.datasets_at(key, self._assignments.get(key)).union(self._kept_logs.of(key).datasets)


def _names(desired: DesiredInstance) -> list[str]:
    """Returns the names of the containers, and then of the sidecars."""
    containers = desired.spec.get("containers")
    return [str(container.get("name", "")) for container in lasting(desired.spec)] if isinstance(containers, list) else []


def _only_container(desired: DesiredInstance | None) -> str:
    """Returns the container's name if the template has only one besides init containers; else empty."""
    has_one = desired is not None and isinstance(containers := desired.spec.get("containers"), list) and len(containers) == 1
    return _names(desired)[0] if has_one and desired is not None else ""
