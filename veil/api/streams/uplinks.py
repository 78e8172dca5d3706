"""The API passes the bytes of an Instance's uplink (:mod:`veil.host.uplink`) through a WebSocket, and reads none of them."""

import asyncio
from contextlib import suppress

from aiohttp import WSMsgType, web

from veil.api.ports import UplinkSource
from veil.api.status import Rejected
from veil.api.streams.forwards import MESSAGE_MAX_BYTES
from veil.api.streams.websockets import PatientSocket
from veil.base.types import Obj
from veil.errors import VeilError
from veil.host.services.relay import CHUNK_BYTES, Stream
from veil.host.uplink.frames import PROTOCOL
from veil.host.uplink.sockets import until_one_ends


async def respond(request: web.Request, source: UplinkSource, instance: Obj, closing: asyncio.Event) -> web.StreamResponse:
    """Passes bytes until either end goes, or the server closes. Raises Rejected.

    A text message says why there is no uplink, because clients cannot read the body of a refused handshake.
    """
    socket = PatientSocket(protocols=(PROTOCOL,), max_msg_size=MESSAGE_MAX_BYTES, compress=False)
    if socket.can_prepare(request).protocol != PROTOCOL:
        raise Rejected(400, "BadRequest", f"an uplink needs a WebSocket with the subprotocol {PROTOCOL}")
    await socket.prepare(request)
    try:
        await _pass(socket, await source.attach(instance), closing)
    except VeilError as error:
        with suppress(ConnectionError):
            await socket.send_str(error.message)
    await socket.close()
    return socket


async def _pass(socket: PatientSocket, host: Stream, closing: asyncio.Event) -> None:
    async def to_host() -> None:
        while (message := await socket.receive()).type is WSMsgType.BINARY:
            host.writer.write(message.data)
            await host.writer.drain()

    async def from_host() -> None:
        while data := await host.reader.read(CHUNK_BYTES):
            await socket.send_bytes(data)

    try:
        await until_one_ends(to_host(), from_host(), closing.wait())
    finally:
        host.writer.transport.abort()
