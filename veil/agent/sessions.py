"""Serves what users ask of an Instance that runs here: its output, a command, a connection, a restart."""

import contextlib
from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import replace

from veil.agent.assignments import Assignments
from veil.agent.logs.container_logs import Logs
from veil.agent.network.connections import connect
from veil.agent.plan.keys import DesiredInstance, container_id
from veil.agent.restarts import RestartRequests
from veil.errors import Forbidden, InvalidInput
from veil.manifest.sidecars import lasting
from veil.runtime.ports import ExecSession, Runtime
from veil.types import LogOptions, ReplicaKey


class InstanceSessions:
    """Opens sessions with the Instances of one agent. It calls ``wake`` with an Instance that is to restart."""

    def __init__(
        self,
        runtime: Runtime,
        assignments: Assignments,
        *,
        logs: Logs,
        restart_requests: RestartRequests,
        wake: Callable[[ReplicaKey], None],
    ) -> None:
        self._runtime = runtime
        self._assignments = assignments
        self._logs = logs
        self._restart_requests = restart_requests
        self._wake = wake

    async def logs(self, key: ReplicaKey, options: LogOptions) -> AsyncIterator[bytes]:
        """Yields what a container of the Instance wrote: see :meth:`Logs.read`.

        Its name may be left out when there is one (init containers aside). Raises NotFound, InvalidInput.
        """
        name = self._logs.choose(key.text, options.container or _only_container(self._assignments.get(key)))
        pieces = self._logs.read(key.text, replace(options, container=name), alive=lambda: self._assignments.goes_on(key))
        async with contextlib.aclosing(pieces):
            async for piece in pieces:
                yield piece

    async def open_exec(self, key: ReplicaKey, container: str, command: Sequence[str], *, tty: bool) -> ExecSession:
        """Starts a command in a container of the Instance; its name may be left out when there is one beside sidecars.

        Raises NotFound, InvalidInput, ContainerFailed.
        """
        desired = self._assignments.find(key)
        names, chosen = _names(desired), container or _only_container(desired)
        if chosen not in names:
            raise InvalidInput(
                f"the Instance has several containers: {', '.join(sorted(names))}", hint="name one with --container"
            )
        return await self._runtime.open_exec(container_id(key, chosen), command, tty=tty)

    def restart(self, key: ReplicaKey, *, grace_s: float | None = None) -> ExecSession:
        """Ends the Instance and starts it again: init containers first, with the data of its claims alone.

        What is given back ends when the old one has. Raises NotFound.
        """
        self._assignments.find(key)
        self._wake(key)
        return self._restart_requests.want(key, grace_s)

    async def open_port(self, key: ReplicaKey, port: int) -> ExecSession:
        """Returns a connection to a TCP port of the Instance. Raises NotFound, Forbidden, ContainerFailed."""
        desired = self._assignments.find(key)
        if desired.spec.get("hostNetwork"):
            raise Forbidden(
                "the Instance uses hostNetwork, so its ports are those of the whole machine",
                hint="connect to the machine directly",
            )
        return await connect(self._runtime, container_id(key, next(iter(_names(desired)), "")), port)


def _names(desired: DesiredInstance) -> list[str]:
    """Returns the names of the containers, and then of the sidecars."""
    listed = desired.spec.get("containers")
    return [str(one.get("name", "")) for one in lasting(desired.spec)] if isinstance(listed, list) else []


def _only_container(desired: DesiredInstance | None) -> str:
    """Returns the container's name if the template has only one besides init containers; else empty."""
    is_one = desired is not None and isinstance(listed := desired.spec.get("containers"), list) and len(listed) == 1
    return _names(desired)[0] if is_one and desired is not None else ""
