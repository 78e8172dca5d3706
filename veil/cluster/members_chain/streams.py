"""Opens and joins the streams of the chain's port. They carry CometBFT's encrypted bytes, or one introduction."""

import asyncio
import socket
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import NamedTuple

from veil.base.concurrency.task_set import cancel_and_wait

GREETING_BYTES = 35
"""Both ends of CometBFT's handshake begin with a key in protobuf. Its first byte is its length, 34."""

WRITE_DEADLINE_S = 60.0
"""How long one end may leave the other's bytes unread."""

_CHUNK_BYTES = 1 << 16


class ChainStream(NamedTuple):
    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter


Connect = Callable[[], Awaitable[ChainStream]]
"""Opens a stream to one machine's port. Raises OSError, EOFError."""


async def stream_on(connection: socket.socket) -> ChainStream:
    return ChainStream(*await asyncio.open_connection(sock=connection))  # noqa: TID251 - a socket that is connected already


async def join(first: ChainStream, second: ChainStream) -> None:
    """Copies bytes both ways until either end closes its stream, and then closes both."""
    copies = [asyncio.create_task(_copy(first.reader, second.writer)), asyncio.create_task(_copy(second.reader, first.writer))]
    try:
        await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
    finally:
        first.writer.transport.abort()  # a close would wait for an end that does not read
        second.writer.transport.abort()
        await cancel_and_wait(*copies)


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(_CHUNK_BYTES):
            writer.write(data)
            async with asyncio.timeout(WRITE_DEADLINE_S):
                await writer.drain()
