"""A command and its client talk on numbered channels, over a WebSocket or over SPDY.

Source: Kubernetes' subprotocols v4 and v5.channel.k8s.io (remotecommand). In a WebSocket each message begins with its channel's
number; in SPDY each channel is a stream, which its headers name.
"""

import asyncio
import logging
from collections import deque
from collections.abc import AsyncIterator, Set
from typing import Protocol

import msgspec
from aiohttp import WSMsgType, web

from veil.api.status import Rejected
from veil.api.streams import spdy, spdy_upgrade
from veil.api.streams.websockets import PatientSocket
from veil.api.targets import is_true
from veil.model.wire.peers.execs import EXEC_CHUNK_MAX_BYTES

log = logging.getLogger(__name__)

PROTOCOLS = ("v5.channel.k8s.io", "v4.channel.k8s.io")
FIRST_PROTOCOL = "channel.k8s.io"
"""Its channel for errors has only the message of a failure, and nothing after a success."""

STDIN = 0
STDOUT = 1
STDERR = 2
ERROR = 3
RESIZE = 4
CLOSE = 255
"""CLOSE (v5) names another channel whose input has ended."""

MESSAGE_MAX_BYTES = 4 * EXEC_CHUNK_MAX_BYTES
OPENING_S = 30.0
"""How long a client may take to open all streams that it has announced."""

_STREAMS = {"stdin": STDIN, "stdout": STDOUT, "stderr": STDERR, "error": ERROR, "resize": RESIZE}


class StreamChannels(Protocol):
    """Carries the channels of one client."""

    @property
    def response(self) -> web.StreamResponse: ...

    def hear(self) -> AsyncIterator[tuple[int, bytes | None]]:
        """Yields channel and data until the client goes; the data is None where a channel's input has ended.

        Raises WireInvalid.
        """
        ...

    async def send(self, channel: int, data: bytes) -> None: ...

    async def close(self) -> None: ...


async def open_channels(request: web.Request) -> StreamChannels:
    """Opens the channels in the way that the client asks for. Raises Rejected, WireInvalid."""
    if spdy_upgrade.is_asked_for(request):
        wanted = {channel for name, channel in _STREAMS.items() if is_true(request.query.get(name, ""))}
        terminal_channels = {RESIZE} if is_true(request.query.get("tty", "")) else set()
        streams = _Streams(await spdy_upgrade.upgrade(request, PROTOCOLS[-1]))
        await streams.open({ERROR, *wanted, *terminal_channels} - ({STDERR} if terminal_channels else set()))
        return streams
    if request.headers.get("Upgrade", "").lower() != "websocket":
        raise Rejected(400, "BadRequest", "a command needs a WebSocket or SPDY/3.1", hint="use `veil exec` or `kubectl exec`")
    socket = PatientSocket(protocols=(*PROTOCOLS, FIRST_PROTOCOL), max_msg_size=MESSAGE_MAX_BYTES)
    await socket.prepare(request)
    return _Messages(socket)


class _Messages:
    def __init__(self, socket: web.WebSocketResponse) -> None:
        self.response = socket

    async def hear(self) -> AsyncIterator[tuple[int, bytes | None]]:
        async for message in self.response:
            data = message.data if message.type is WSMsgType.BINARY else str(message.data).encode()
            if data[:1] == bytes([CLOSE]):
                if len(data) > 1:
                    yield data[1], None
            elif data:
                yield data[0], data[1:]

    async def send(self, channel: int, data: bytes) -> None:
        if channel == ERROR and self.response.ws_protocol == FIRST_PROTOCOL:
            data = msgspec.json.decode(data).get("message", "").encode()
        try:
            await self.response.send_bytes(bytes([channel]) + data)
        except ConnectionError:
            log.debug("the client has stopped reading the output")

    async def close(self) -> None:
        await self.response.close()


class _Streams:
    """Carries channels as SPDY streams, which the client opens; output for one that it did not want is dropped."""

    def __init__(self, connection: spdy_upgrade.Upgraded) -> None:
        self.response = connection.response
        self._connection = connection
        self._frames = spdy.Frames()
        self._numbers: dict[int, int] = {}
        """The number of each channel's stream."""
        self._heard: deque[tuple[int, bytes | None]] = deque()
        self._is_over = False

    async def open(self, wanted: Set[int]) -> None:
        """Returns once there are the ``wanted`` channels, or the client has gone. Raises WireInvalid."""
        try:
            async with asyncio.timeout(OPENING_S):
                while not wanted <= self._numbers.keys() and not self._is_over:
                    await self._read()
        except TimeoutError:
            log.info("a client has opened %s, and announced %s", sorted(self._numbers), sorted(wanted))

    async def hear(self) -> AsyncIterator[tuple[int, bytes | None]]:
        while self._heard or not self._is_over:
            if self._heard:
                yield self._heard.popleft()
            else:
                await self._read()

    async def send(self, channel: int, data: bytes) -> None:
        if channel in self._numbers:
            await self._connection.send(spdy.data(self._numbers[channel], data))

    async def close(self) -> None:
        ends = [
            spdy.data(stream, b"", is_last=True) for channel, stream in self._numbers.items() if channel not in (STDIN, RESIZE)
        ]
        await self._connection.send(b"".join(ends))
        await self._connection.close()

    async def _read(self) -> None:
        data = await self._connection.read()
        self._is_over = self._is_over or not data
        for frame in self._frames.feed(data):
            if frame.kind == spdy.GOAWAY:
                self._is_over = True
            elif frame.kind == spdy.PING:
                await self._connection.send(spdy.control(spdy.PING, frame.data))
            elif frame.kind == spdy.SYN_STREAM:
                await self._open(frame)
            elif frame.kind == spdy.DATA:
                self._take(frame)

    async def _open(self, frame: spdy.SpdyFrame) -> None:
        channel = _STREAMS.get(frame.headers.get("streamtype", ""))
        if channel is None or channel in self._numbers:
            await self._connection.send(spdy.reset(frame.stream))
            return
        self._numbers[channel] = frame.stream
        await self._connection.send(self._frames.reply(frame.stream))

    def _take(self, frame: spdy.SpdyFrame) -> None:
        for channel, stream in self._numbers.items():
            if stream == frame.stream:
                self._heard.extend([(channel, frame.data)] if frame.data else [])
                self._heard.extend([(channel, None)] if frame.is_last else [])
