"""Implements each operation of :mod:`veil.host.runtime.ports` with a Docker API.

The daemon keeps the record, the image, the exit code and the output; this adds what the port promises beyond that: output in
files (:mod:`veil.host.runtime.docker.output`), a stop that is exact to less than a second, ids that are the caller's.
"""

import asyncio
import contextlib
import json
import socket
from collections.abc import AsyncIterator, Sequence
from pathlib import Path
from typing import Any

import psutil

from veil.base.concurrency.retries import retrying
from veil.errors import Conflict, ContainerFailed, ImageUnavailable, NotFound, RuntimeUnavailable
from veil.host.runtime.docker import events as event_stream
from veil.host.runtime.docker.connection import DockerConnection
from veil.host.runtime.docker.execution import execute
from veil.host.runtime.docker.images import DockerImages
from veil.host.runtime.docker.output import OutputCopies
from veil.host.runtime.docker.sessions import open_session
from veil.host.runtime.docker.spec import NAMESPACE, STDERR, STDOUT, create_body, limits, view
from veil.host.runtime.docker.timestamps import NS_PER_S
from veil.host.runtime.ids import check_id
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.pull_policy import PullPolicy
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.locks import Locks
from veil.host.runtime.machine.netns import tcp_socket_of
from veil.host.runtime.ports import (
    Container,
    ContainerSpec,
    ContainerState,
    DiskSpace,
    ExecResult,
    ExecSession,
    Image,
    RuntimeEvent,
    Stats,
)
from veil.host.runtime.signals import stop_signal
from veil.host.runtime.sockets import unreachable_error

CONNECT_DEADLINE_S = 15.0
KILL_DEADLINE_S = 15.0
WAIT_S = 0.5
INSPECTS_AT_ONCE = 16
_POLL_S = 0.05


class DockerRuntime:
    """Runs the containers of one ``namespace`` (a label) of one daemon.

    The driver notes in ``directory`` how far each container's output was copied. ``registries`` has the operator's settings for
    image registries.
    """

    name = "docker"

    def __init__(self, socket: Path, directory: Path, *, namespace: str = "veil", registries: Registries | None = None) -> None:
        self._socket = socket
        self._directory = directory
        self._namespace = namespace
        self._registries = registries or Registries()
        self._locks = Locks()
        self._inspects = asyncio.Semaphore(INSPECTS_AT_ONCE)  # noqa: TID251 - the node's own listings fill it

    async def start_driver(self) -> None:
        self._directory.mkdir(parents=True, exist_ok=True, mode=0o700)
        self._connection = DockerConnection(self._socket)
        self._images = DockerImages(self._connection, self._registries, self._directory / "guarded-images")
        self._output = OutputCopies(self._connection, self._directory)
        try:
            async with asyncio.timeout(CONNECT_DEADLINE_S):
                await retrying(RuntimeUnavailable, first_s=_POLL_S, most_s=_POLL_S)(self.version)
        except BaseException as error:
            await self._connection.close()
            if isinstance(error, TimeoutError):
                raise unreachable_error(self._socket, "the Docker API", "VEIL_DOCKER_SOCKET") from None
            raise
        for inspected in await self._inspect_all():
            if view(inspected).state is not ContainerState.CREATED:
                self._follow(inspected)

    async def close(self) -> None:
        await self._output.close()
        await self._connection.close()

    async def version(self) -> str:
        return f"docker {(await self._connection.call('GET', '/version'))['Version']}"

    async def pull(
        self, image: str, login: RegistryLogin | None = None, policy: PullPolicy | None = None, *, trusted: bool = True
    ) -> str:
        return await self._images.pull(image, login, policy, trusted=trusted)

    async def import_image(self, name: str, archive: Path) -> str:
        return await self._images.load(name, archive)

    async def images(self) -> list[Image]:
        return await self._images.list()

    async def image_bytes(self, name: str) -> int:
        return await self._images.size_bytes(name)

    async def remove_image(self, name: str) -> None:
        await self._images.remove(name)

    async def disk(self) -> DiskSpace:
        root = (await self._connection.call("GET", "/info"))["DockerRootDir"]
        usage = await asyncio.to_thread(psutil.disk_usage, root)
        return DiskSpace(total_bytes=usage.used + usage.free, used_bytes=usage.used)

    async def _reads_cdi(self) -> bool:
        return bool((await self._connection.call("GET", "/info")).get("CDISpecDirs"))

    async def create(self, spec: ContainerSpec) -> Container:
        async with self._locks[check_id(spec.id)]:
            with contextlib.suppress(NotFound):
                return view(await self._inspect(spec.id))
            if spec.not_root and (spec.user or await self._images.user(spec.image)).split(":")[0] in ("", "0", "root"):
                raise ContainerFailed(f"{spec.image} would run as root", hint="set runAsUser, or use an image with a USER")
            manifest = await self._images.digest(spec.image)
            body = create_body(spec, self._namespace, manifest, has_cdi=spec.devices is not None and await self._reads_cdi())
            try:
                await self._connection.call("POST", "/containers/create", query={"name": self._name(spec.id)}, body=body)
            except NotFound as error:
                raise ImageUnavailable(f"image {spec.image} has been removed from this node", hint="pull it again") from error
            if await self._images.digest(spec.image) != manifest:  # a pull ended meanwhile, so its image is uncertain
                await self._connection.call("DELETE", f"/containers/{self._name(spec.id)}", query={"force": "1", "v": "1"})
                raise ImageUnavailable(
                    f"image {spec.image} changed while the container was created", hint="create the container again"
                )
            return view(await self._inspect(spec.id))

    async def start(self, id: str) -> Container:
        async with self._locks[id]:
            before = await self._inspect(id)
            if view(before).state is ContainerState.RUNNING:
                return view(before)
            await self._output.settled(id)
            labels = before["Config"]["Labels"]
            await asyncio.to_thread(_create_logs, id, (Path(labels[STDOUT]), Path(labels[STDERR])))
            try:
                await self._connection.call("POST", f"/containers/{self._name(id)}/start")
            except (ContainerFailed, Conflict, NotFound) as error:
                raise ContainerFailed(f"container {id} did not start: {error.message}", hint="check its command") from error
            started = await self._inspect(id)
            self._follow(started)
            return view(started)

    async def stop(self, id: str, *, grace_s: float = 30.0) -> Container:
        config = (await self._inspect(id))["Config"]
        await self._end(id, str(stop_signal(config.get("StopSignal") or "")), grace_s)
        return await self.state(id)

    async def delete(self, id: str) -> None:
        async with self._locks[check_id(id)]:
            query = {"force": "1", "v": "1"}
            async with asyncio.timeout(KILL_DEADLINE_S):
                with contextlib.suppress(NotFound):
                    while True:  # until the daemon does not know it. A conflict says that it is being removed
                        retry = retrying(Conflict, first_s=_POLL_S, most_s=_POLL_S)
                        await retry(self._connection.call, "DELETE", f"/containers/{self._name(id)}", query=query)
            await self._output.forget(id)

    async def exec(
        self, id: str, command: Sequence[str], *, timeout_s: float = 60.0, max_output_bytes: int = 1 << 20
    ) -> ExecResult:
        await self._running(id)
        name = self._name(id)
        return await execute(self._connection, name, id, command, timeout_s=timeout_s, max_output_bytes=max_output_bytes)

    async def open_exec(self, id: str, command: Sequence[str], *, tty: bool = False) -> ExecSession:
        await self._running(id)
        return await open_session(self._connection, self._name(id), id, command, tty=tty)

    async def open_socket(self, id: str) -> socket.socket:
        pid = (await self._running(id)).pid
        return await asyncio.to_thread(tcp_socket_of, pid)

    async def state(self, id: str) -> Container:
        """Returns a container's state; one that has ended has its last output in its files by then."""
        container = view(await self._inspect(id))
        if container.state is not ContainerState.RUNNING:
            await self._output.settled(id)
        return container

    async def list(self) -> list[Container]:
        return [view(inspected) for inspected in await self._inspect_all()]

    async def stats(self, id: str) -> Stats:
        await self._running(id)
        usage = await self._connection.call(
            "GET", f"/containers/{self._name(id)}/stats", query={"stream": "false", "one-shot": "true"}
        )
        return Stats(
            cpu_seconds=usage["cpu_stats"]["cpu_usage"]["total_usage"] / NS_PER_S,
            memory_bytes=int(usage["memory_stats"].get("usage") or 0),
            pids=int((usage.get("pids_stats") or {}).get("current") or 0),
        )

    async def written_bytes(self, id: str) -> int:
        await self._inspect(id)
        sized = await self._connection.call("GET", f"/containers/{self._name(id)}/json", query={"size": "true"})
        return int(sized.get("SizeRw") or 0)

    def events(self) -> AsyncIterator[RuntimeEvent]:
        return event_stream.events(self._connection, self._namespace)

    async def update(self, id: str, *, cpu_milli: int = 0, memory_bytes: int = 0, pids: int = 0) -> None:
        await self._inspect(id)
        body = limits(cpu_milli, memory_bytes, pids)
        try:
            await self._connection.call("POST", f"/containers/{self._name(id)}/update", body=body)
        except NotFound as error:
            raise ContainerFailed(
                f"container {id}: this daemon cannot change the limits of containers (podman 4)",
                hint="create the container again, or use dockerd",
            ) from error

    def _name(self, id: str) -> str:
        return f"{self._namespace}-{check_id(id)}"

    def _follow(self, inspected: dict[str, Any]) -> None:
        labels = inspected["Config"]["Labels"]
        id = view(inspected).id
        self._output.follow(id, self._name(id), Path(labels[STDOUT]), Path(labels[STDERR]))

    async def _inspect(self, id: str) -> dict[str, Any]:
        try:
            inspected: dict[str, Any] = await self._connection.call("GET", f"/containers/{self._name(id)}/json")
        except NotFound as error:
            raise NotFound(f"no container {id}", hint="create it first") from error
        return inspected

    async def _inspect_all(self) -> Sequence[dict[str, Any]]:
        query = {"all": "1", "filters": json.dumps({"label": [f"{NAMESPACE}={self._namespace}"]})}
        listed = await self._connection.call("GET", "/containers/json", query=query)
        results = await asyncio.gather(*(self._inspect_one(entry["Id"]) for entry in listed))
        return [entry for entry in results if entry is not None]

    async def _inspect_one(self, docker_id: str) -> dict[str, Any] | None:
        """Returns None for a container that has just been removed."""
        async with self._inspects:
            try:
                inspected: dict[str, Any] = await self._connection.call("GET", f"/containers/{docker_id}/json")
            except NotFound:
                return None
        return inspected

    async def _running(self, id: str) -> Container:
        container = view(await self._inspect(id))
        if container.state is not ContainerState.RUNNING:
            raise ContainerFailed(f"container {id} is not running", hint="start it first")
        return container

    async def _has_ended(self, id: str, patience_s: float) -> bool:
        """True if the container ends within ``patience_s``.

        It also polls the state, because podman may never answer the request to wait.
        """
        loop = asyncio.get_running_loop()
        deadline_s = loop.time() + patience_s
        while (left_s := deadline_s - loop.time()) > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(min(left_s, WAIT_S)):
                    await self._connection.call(
                        "POST", f"/containers/{self._name(id)}/wait", query={"condition": "not-running"}, timeout_s=WAIT_S + 5
                    )
            if view(await self._inspect(id)).state is not ContainerState.RUNNING:
                return True
        return False

    async def _end(self, id: str, first_signal: str, grace_s: float) -> None:
        """Signals the container, kills it after ``grace_s``, and returns once it has ended."""
        name = self._name(id)
        for number, patience_s in ((first_signal, grace_s), ("SIGKILL", KILL_DEADLINE_S)):
            if view(await self._inspect(id)).state is not ContainerState.RUNNING:
                return
            with contextlib.suppress(Conflict, ContainerFailed):  # it ended in this moment: the next look sees it
                await self._connection.call("POST", f"/containers/{name}/kill", query={"signal": number})
            if await self._has_ended(id, patience_s):
                return
        raise ContainerFailed(f"container {id} cannot be killed", hint="it hangs in the kernel; look at its processes with ps")


def _create_logs(id: str, logs: tuple[Path, Path]) -> None:
    try:
        for path in logs:
            path.open("ab").close()
    except OSError as error:
        raise ContainerFailed(f"container {id}: its log {error.filename} cannot be written", hint="check the disk") from error
