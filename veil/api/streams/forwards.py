"""The API forwards connections to an Instance's ports, in the two forms that clients speak.

kubectl speaks SPDY on a single connection, since 1.31 inside a WebSocket. Each forwarded connection has one stream for data and
one for errors. Veil's and other clients use channels, which each message's first byte names. Each port in the query has two, for
data and for errors, and both begin with the port's number.

Source: Kubernetes' subprotocols portforward.k8s.io (inside of SPDY/3.1) and v4 and v5.channel.k8s.io.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from typing import Protocol

from aiohttp import WSMsgType, web

from veil.api.status import Rejected
from veil.api.streams import spdy, spdy_upgrade
from veil.api.streams.websockets import PatientSocket
from veil.api.targets import is_number
from veil.base.concurrency.task_set import cancel_and_wait
from veil.errors import InvalidInput, VeilError
from veil.host.runtime.ports import ExecSession

log = logging.getLogger(__name__)

STREAMS = "portforward.k8s.io"
TUNNEL = f"{spdy_upgrade.UPGRADE}+{STREAMS}"
PROTOCOLS = (TUNNEL, "v5.channel.k8s.io", "v4.channel.k8s.io")
CLOSE = 255
"""The channel (of v5) that names another one whose input has ended."""

PORTS_MAX = 100
"""How many ports one WebSocket with channels may forward."""

STREAMS_MAX = 512
"""How many connections one SPDY client may have at a time."""

WAITING_MAX = 64
"""How many messages are queued for a connection that does not read them. Beyond that, the other connections wait too."""

MESSAGE_MAX_BYTES = 1 << 20

OpenPort = Callable[[int], Awaitable[ExecSession]]
Send = Callable[[bytes], Awaitable[None]]


async def respond(request: web.Request, open_port: OpenPort, closing: asyncio.Event) -> web.StreamResponse:
    """Carries connections until the client goes, or the server closes. Raises Rejected, InvalidInput."""
    if spdy_upgrade.is_asked_for(request):
        connection = await spdy_upgrade.upgrade(request, STREAMS)
        await _carry(_Streams(connection, open_port), closing)
        return connection.response
    if request.headers.get("Upgrade", "").lower() != "websocket":
        hint = "use `veil port-forward` or `kubectl port-forward`"
        raise Rejected(400, "BadRequest", "forwarding a port needs a WebSocket or SPDY/3.1", hint=hint)
    ports = [] if TUNNEL in request.headers.get("Sec-WebSocket-Protocol", "") else _ports(request)
    socket = PatientSocket(protocols=PROTOCOLS, max_msg_size=MESSAGE_MAX_BYTES)
    await socket.prepare(request)
    if socket.ws_protocol == TUNNEL:
        await _carry(_Streams(_Messages(socket), open_port), closing)
    else:
        await _carry(_Channels(socket, open_port, ports), closing)
    await socket.close()
    return socket


async def _carry(carrying: _Streams | _Channels, closing: asyncio.Event) -> None:
    work = [asyncio.ensure_future(carrying.run()), asyncio.ensure_future(closing.wait())]
    try:
        await asyncio.wait(work, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in work:
            task.cancel()
        for end in await asyncio.gather(*work, return_exceptions=True):
            if isinstance(end, VeilError):
                log.info("forwarding ended: %s", end.message)
        await carrying.close()


def _ports(request: web.Request) -> list[int]:
    texts = [part for value in request.query.getall("ports", []) for part in value.split(",")]
    if not 0 < len(texts) <= PORTS_MAX or not all(is_number(text) and 0 < int(text) < 65536 for text in texts):
        raise InvalidInput("ports: must be 1 to PORTS_MAX=100 port numbers", hint="for example ?ports=80")
    return [int(text) for text in texts]


class _Connection:
    """Carries one connection: data for the container waits in a queue, in which None marks the end."""

    def __init__(self, send: Send) -> None:
        self._send = send
        self._given: asyncio.Queue[bytes | None] = asyncio.Queue(WAITING_MAX)

        self._is_over = False

    async def give(self, data: bytes | None) -> None:
        """Queues ``data`` for the container, and drops it after the container's end."""
        if not self._is_over:
            await self._given.put(data)

    async def run(self, opening: Awaitable[ExecSession]) -> None:
        """Carries the connection until the container ends it. Raises VeilError."""
        try:
            session = await opening
        except VeilError:
            self._end()
            raise
        taking = asyncio.create_task(self._take(session))
        try:
            while (piece := await session.read()) is not None:
                await self._send(piece[1])
        finally:
            self._end()
            await cancel_and_wait(taking)
            await session.close()

    def _end(self) -> None:
        """Empties the queue, so that a task that waits in :meth:`give` continues."""
        self._is_over = True
        while not self._given.empty():
            self._given.get_nowait()

    async def _take(self, session: ExecSession) -> None:
        while (data := await self._given.get()) is not None:
            await session.write(data)
        await session.end_input()


class _Channels:
    """Carries one connection for each port that was named. It ends with the last of them."""

    def __init__(self, socket: web.WebSocketResponse, open_port: OpenPort, ports: list[int]) -> None:
        self._socket = socket
        self._open_port = open_port
        self._ports = ports
        self._carried = [_Connection(self._sender(2 * index)) for index in range(len(ports))]
        self._tasks: list[asyncio.Task[None]] = []

    def _sender(self, channel: int) -> Send:
        async def send(data: bytes) -> None:
            with suppress(ConnectionError):
                await self._socket.send_bytes(bytes([channel]) + data)

        return send

    async def run(self) -> None:
        for index, port in enumerate(self._ports):
            for channel in (2 * index, 2 * index + 1):
                await self._sender(channel)(port.to_bytes(2, "little"))
        self._tasks = [asyncio.create_task(self._carry(index)) for index in range(len(self._ports))]
        self._tasks.append(asyncio.create_task(self._pass_input()))
        carried = asyncio.ensure_future(asyncio.wait(self._tasks[:-1]))
        await asyncio.wait({carried, self._tasks[-1]}, return_when=asyncio.FIRST_COMPLETED)
        carried.cancel()

    async def close(self) -> None:
        await cancel_and_wait(*self._tasks)

    async def _carry(self, index: int) -> None:
        try:
            await self._carried[index].run(self._open_port(self._ports[index]))
        except VeilError as error:
            await self._sender(2 * index + 1)(_encode_error(error))

    async def _pass_input(self) -> None:
        async for message in self._socket:
            if message.type is not WSMsgType.BINARY or not message.data:
                continue
            channel = message.data[0]
            data = message.data[1:]
            ended = channel == CLOSE and bool(data)
            index, is_error = divmod(data[0] if ended else channel, 2)
            if index < len(self._carried) and not is_error and (data or ended):
                await self._carried[index].give(None if ended else data)


class _Pipe(Protocol):
    """Carries frames: iterating gives what the client sends, until it goes."""

    def __aiter__(self) -> AsyncIterator[bytes]: ...

    async def send(self, data: bytes) -> None: ...


class _Messages:
    """Implements _Pipe over a WebSocket."""

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket

    async def __aiter__(self) -> AsyncIterator[bytes]:
        async for message in self._socket:
            if message.type is WSMsgType.BINARY:
                yield message.data

    async def send(self, data: bytes) -> None:
        with suppress(ConnectionError):
            await self._socket.send_bytes(data)


class _Streams:
    """Carries as many connections as the client opens. Each has two streams with one ``requestid``: errors first, then data."""

    def __init__(self, pipe: _Pipe, open_port: OpenPort) -> None:
        self._send = pipe.send
        self._pipe = pipe
        self._open_port = open_port
        self._frames = spdy.Frames()
        self._errors: dict[str, int] = {}
        """The error streams whose data stream is not open yet, by ``requestid``."""
        self._carried: dict[int, _Connection] = {}
        self._tasks: dict[int, asyncio.Task[None]] = {}

    async def run(self) -> None:
        """Handles frames until the client goes. Raises WireInvalid."""
        async for data in self._pipe:
            for frame in self._frames.feed(data):
                if frame.kind == spdy.GOAWAY:
                    return
                await self._on_frame(frame)

    async def close(self) -> None:
        tasks = list(self._tasks.values())
        await cancel_and_wait(*tasks)

    async def _on_frame(self, frame: spdy.SpdyFrame) -> None:
        if frame.kind == spdy.PING:
            await self._send(spdy.control(spdy.PING, frame.data))
        elif frame.kind == spdy.SYN_STREAM:
            await self._open(frame)
        elif frame.kind == spdy.RST_STREAM and frame.stream in self._tasks:
            self._tasks[frame.stream].cancel()
        elif frame.kind == spdy.DATA and (carried := self._carried.get(frame.stream)) is not None:
            if frame.data:
                await carried.give(frame.data)
            if frame.is_last:
                await carried.give(None)

    async def _open(self, frame: spdy.SpdyFrame) -> None:
        kind, request, port = (frame.headers.get(name, "") for name in ("streamtype", "requestid", "port"))
        if (
            not is_number(port)
            or len(self._errors) + len(self._tasks) >= STREAMS_MAX
            or (kind == "data" and request not in self._errors)
        ):
            await self._send(spdy.reset(frame.stream))
            return
        await self._send(self._frames.reply(frame.stream))
        if kind == "error":
            self._errors[request] = frame.stream
        elif kind == "data":
            carried = _Connection(lambda data: self._send(spdy.data(frame.stream, data)))
            self._carried[frame.stream] = carried
            task = asyncio.create_task(self._carry(carried, frame.stream, self._errors.pop(request), int(port)))
            self._tasks[frame.stream] = task
            task.add_done_callback(lambda _: self._forget(frame.stream))

    def _forget(self, stream: int) -> None:
        del self._tasks[stream], self._carried[stream]

    async def _carry(self, carried: _Connection, stream: int, errors: int, port: int) -> None:
        error_text = b""
        try:
            await carried.run(self._open_port(port))
        except VeilError as error:
            error_text = _encode_error(error)
        await self._send(spdy.data(errors, error_text, is_last=True) + spdy.data(stream, b"", is_last=True))


def _encode_error(error: VeilError) -> bytes:
    """Returns the error's text, as it is sent to the client."""
    return f"{error.message} ({error.hint})".encode() if error.hint else error.message.encode()
