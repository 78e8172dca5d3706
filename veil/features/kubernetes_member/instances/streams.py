"""Carries a command or a connection to a pod through the API server, as a session like a container's.

Kubernetes' errors name machines and their addresses. They go to the node's log, and the client gets a message without them.
"""

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Self

import aiohttp

from veil.client.execs import Channels, open_channels, open_socket
from veil.client.kubeconfig import KubeConfig
from veil.errors import ContainerFailed, VeilError
from veil.features.kubernetes_member.kinds import PODS

log = logging.getLogger(__name__)

FORWARD_PROTOCOL = "v4.channel.k8s.io"
"""A kubelet forwards ports over a WebSocket in this version alone. It cannot close one direction."""

DATA = 0
ERROR = 1
PORT_BYTES = 2
"""Each channel begins with the port's number."""

OPEN_S = 8.0
"""How long a kubelet may take to answer. Another node waits 10 s for this one."""

LINGER_S = 5.0
"""How long a program may be quiet after the client's side has ended, before the connection is closed."""


@contextlib.contextmanager
def without_details(error: VeilError) -> Iterator[None]:
    """Raises ``error`` in place of whatever Kubernetes answers."""
    try:
        yield
    except (VeilError, OSError, aiohttp.ClientError) as cause:
        log.info("%s: %s", error.message, cause)
        raise error from cause


def _no_command() -> ContainerFailed:
    return ContainerFailed("the command cannot be run in the container", hint="is it in the image? see also `veil why`")


class PodCommand:
    """Implements ExecSession. Closing it ends the command's input and terminal: Kubernetes has no way to kill it."""

    def __init__(self, channels: Channels, stack: contextlib.AsyncExitStack, *, tty: bool) -> None:
        self._channels = channels
        self._stack = stack
        self._tty = tty
        self._output: AsyncIterator[tuple[int, bytes]] = channels.output()
        self._reading = asyncio.Lock()

    @classmethod
    async def open(cls, config: KubeConfig, pod: str, container: str, command: Sequence[str], *, tty: bool) -> Self:
        """Raises ContainerFailed."""
        stack = contextlib.AsyncExitStack()
        opening = open_channels(config, PODS, pod, config.namespace, command, container=container, stdin=True, tty=tty)
        with without_details(_no_command()):
            async with asyncio.timeout(OPEN_S):
                return cls(await stack.enter_async_context(opening), stack, tty=tty)

    async def write(self, data: bytes) -> None:
        await self._channels.write(data)

    async def end_input(self) -> None:
        await self._channels.end_input()

    async def read(self) -> tuple[int, bytes] | None:
        """Raises ContainerFailed for a command that did not start, or whose end is unknown."""
        async with self._reading:
            with without_details(_no_command()):
                async for stream, data in self._output:
                    if data:
                        return stream, data
        return None

    async def resize(self, columns: int, rows: int) -> None:
        if self._tty:
            await self._channels.resize(columns, rows)

    async def wait(self) -> int:
        while await self.read() is not None:
            pass
        if self._channels.exit_code is None:
            raise _no_command()
        return self._channels.exit_code

    async def close(self) -> None:
        await self._stack.aclose()


class PodConnection:
    """Implements ExecSession over a connection to a port at the pod's loopback address. It ends with code 0."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse, stack: contextlib.AsyncExitStack, port: int) -> None:
        self._socket = socket
        self._stack = stack
        self._port = port
        self._begun: set[int] = set()
        self._has_answered = False
        self._is_input_over = False
        self._waiting: asyncio.Timeout | None = None

    @classmethod
    async def open(cls, config: KubeConfig, pod: str, port: int) -> Self:
        """Raises ContainerFailed. If nothing listens at the port, the first :meth:`read` raises."""
        stack = contextlib.AsyncExitStack()
        path = f"{PODS.path(config.namespace, pod, 'portforward')}?ports={port}"
        with without_details(_no_answer(port)):
            async with asyncio.timeout(OPEN_S):
                return cls(await stack.enter_async_context(open_socket(config, path, protocol=FORWARD_PROTOCOL)), stack, port)

    async def write(self, data: bytes) -> None:
        with contextlib.suppress(ConnectionError):
            await self._socket.send_bytes(bytes([DATA]) + data)

    async def end_input(self) -> None:
        self._is_input_over = True
        if self._waiting is not None and not self._waiting.expired():
            self._waiting.reschedule(asyncio.get_running_loop().time() + LINGER_S)

    async def read(self) -> tuple[int, bytes] | None:
        try:
            async with asyncio.timeout(LINGER_S if self._is_input_over else None) as self._waiting:
                return await self._receive()
        except TimeoutError:
            return None
        finally:
            self._waiting = None

    async def _receive(self) -> tuple[int, bytes] | None:
        async for message in self._socket:
            if message.type is not aiohttp.WSMsgType.BINARY or not message.data:
                continue
            channel = message.data[0]
            data = message.data[1:]
            if channel not in self._begun:
                self._begun.add(channel)
                data = data[PORT_BYTES:]
            if data and channel == DATA:
                self._has_answered = True
                return 1, data
            if data and channel == ERROR and not self._has_answered:
                log.info("a port cannot be forwarded: %s", data.decode(errors="replace"))
                raise _no_answer(self._port)
        return None

    async def resize(self, columns: int, rows: int) -> None:
        """Does nothing: a connection has no terminal."""

    async def wait(self) -> int:
        return 0

    async def close(self) -> None:
        await self._stack.aclose()


def _no_answer(port: int) -> ContainerFailed:
    return ContainerFailed(
        f"nothing answers at port {port} in the container", hint="check `veil logs`, and which port the program listens on"
    )
