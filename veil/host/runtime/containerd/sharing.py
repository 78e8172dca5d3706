"""Lets containers share what the containers of a Pod share: /dev/shm, IPC, and perhaps their processes.

A container in a user namespace can use only namespaces that this user namespace owns. So the IPC namespace is made in the user
namespace that owns the containers' network. A specification names a running container's namespaces by a link, because its pid
changes.
"""

import asyncio
import json
import os
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.errors import PreparationFailed, VeilError
from veil.host.runtime.containerd.connection import ContainerdConnection
from veil.host.runtime.containerd.isolation.user_namespace import root_outside
from veil.host.runtime.containerd.isolation.views import needs_covers
from veil.host.runtime.containerd.records import PROCESSES_OF, SHARES_IN
from veil.host.runtime.containerd.spec import SHM
from veil.host.runtime.containerd.tasks import Task, Tasks
from veil.host.runtime.machine.mounts import bind, mount_tmpfs
from veil.host.runtime.machine.userns import owner_of, waiting_process
from veil.host.runtime.ports import ContainerSpec, ContainerState

SHM_BYTES = 64 << 20


class SharedNamespaces:
    """Prepares what the containers of one driver share. The links are in ``home``."""

    def __init__(self, connection: ContainerdConnection, tasks: Tasks, home: Path) -> None:
        self._connection = connection
        self._tasks = tasks
        self._home = home
        self._mounting = asyncio.Lock()
        self._frozen: set[str] = set()

    async def joining(self, spec: ContainerSpec) -> tuple[ContainerSpec, bool]:
        """Returns ``spec`` with the network that it gets, and whether it may have a user namespace. Raises ContainerFailed."""
        if not spec.processes_of:
            return spec, True
        await self._point_link(spec.id, spec.processes_of)
        joined = (await self._connection.call("containers", "Get", id=spec.processes_of)).container
        network = str(self._link(spec.id) / "net") if spec.network == "none" else spec.network
        return replace(spec, network=network), bool(root_outside(json.loads(joined.spec.value)))

    async def joined_specs(self, record: Any) -> list[dict[str, Any]]:
        """Returns the record's specification, that of the container whose processes it joins, and so on. Raises NotFound."""
        specs = {record.id: json.loads(record.spec.value)}
        while (joined := record.labels.get(PROCESSES_OF, "")) and joined not in specs:
            record = (await self._connection.call("containers", "Get", id=joined)).container
            specs[joined] = json.loads(record.spec.value)
        return list(specs.values())

    def add_to(self, runtime: Mapping[str, Any], spec: ContainerSpec) -> dict[str, Any]:
        """Returns the specification ``runtime`` with what the container shares."""
        paths: dict[str, Path] = {}
        mounts = runtime["mounts"]
        if spec.shares_in is not None:
            shared = {"type": "bind", "source": str(spec.shares_in / "shm"), "options": ["bind", "nosuid", "noexec", "nodev"]}
            mounts = [mount | shared if (mount["destination"], mount["source"]) == (SHM, "shm") else mount for mount in mounts]
            if spec.network != "none":  # each such container has a user namespace of its own
                paths["ipc"] = spec.shares_in / "ipc"
        if spec.processes_of:
            paths = {kind: self._link(spec.id) / kind for kind in ("pid", "ipc")}
        namespaces = [
            namespace | {"path": str(paths[namespace["type"]])} if namespace["type"] in paths else namespace
            for namespace in runtime["linux"]["namespaces"]
        ]
        return {**runtime, "mounts": mounts, "linux": {**runtime["linux"], "namespaces": namespaces}}

    @asynccontextmanager
    async def creating(self, record: Any) -> AsyncIterator[None]:
        """Sets up what the record's task shares, while the block creates the task. Raises ContainerFailed, OSError.

        runc's first process has the machine's mounts and /proc until it is covered, and all in its process namespace could
        read them. So a guest's containers there are frozen meanwhile.
        """
        if directory := record.labels.get(SHARES_IN, ""):
            async with self._mounting:
                await asyncio.to_thread(_mount_shared, Path(directory), json.loads(record.spec.value))
        if not (joined := record.labels.get(PROCESSES_OF, "")):
            yield
            return
        pid = await self._point_link(record.id, joined)
        async with AsyncExitStack() as stack:
            if needs_covers(json.loads(record.spec.value)):
                listed = await self._connection.call("containers", "List", filters=[f'labels."{PROCESSES_OF}"=="{joined}"'])
                for id in (joined, *(other.id for other in listed.containers)):
                    task = await self._tasks.get(id)
                    if task is not None and task.state is ContainerState.RUNNING:
                        stack.push_async_callback(self._thaw, id)
                        self._frozen.add(id)
                        await self._tasks.pause(id)
            yield
        if await self._pid_of(joined) != pid:  # another process may have got its pid
            raise PreparationFailed("the container whose processes it joins has restarted", hint="try again")

    async def thaw_left(self, records: Iterable[Any], tasks: Mapping[str, Task]) -> None:
        """Thaws what stayed frozen because a driver was killed, or because containerd was away."""
        for record in records:
            for id in (record.id, joined) if (joined := record.labels.get(PROCESSES_OF, "")) else ():
                if id in tasks and tasks[id].is_frozen and id not in self._frozen:
                    await self._thaw(id)

    def forget(self, id: str) -> None:
        self._link(id).unlink(missing_ok=True)

    async def _thaw(self, id: str) -> None:
        self._frozen.discard(id)
        with suppress(VeilError):  # it has ended, or the next listing thaws it
            await self._tasks.resume(id)

    def _link(self, id: str) -> Path:
        return self._home / id

    async def _point_link(self, id: str, joined: str) -> int:
        pid = await self._pid_of(joined)
        self._home.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.forget(id)
        self._link(id).symlink_to(f"/proc/{pid}/ns")
        return pid

    async def _pid_of(self, id: str) -> int:
        task = await self._tasks.get(id)
        if task is None or task.state is not ContainerState.RUNNING:
            raise PreparationFailed("the container whose processes it joins does not run", hint="wait until it does")
        return task.pid


def _mount_shared(directory: Path, spec: Mapping[str, Any]) -> None:
    """Mounts what is missing, also after the machine's restart. Blocks. Raises OSError."""
    memory = directory / "shm"
    ipc = directory / "ipc"
    directory.mkdir(parents=True, exist_ok=True, mode=0o700)
    if not presence.is_mount(memory):
        memory.mkdir(exist_ok=True)
        mount_tmpfs(memory, SHM_BYTES, mode=0o1777)
    paths = {namespace["type"]: namespace.get("path") for namespace in spec["linux"]["namespaces"]}
    if paths.get("ipc") != str(ipc) or os.path.ismount(ipc):
        return
    ipc.touch()
    with ExitStack() as stack:
        wrapper = ["unshare", "--ipc"]
        if (network := paths.get("network")) and (owner := owner_of(Path(network))) is not None:
            stack.callback(os.close, owner)
            wrapper = ["nsenter", f"--user=/proc/{os.getpid()}/fd/{owner}", *wrapper]
        bind(Path(f"/proc/{stack.enter_context(waiting_process(*wrapper))}/ns/ipc"), ipc)
