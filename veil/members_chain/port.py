"""Shares the chain's port between CometBFT and introductions, so that members open no second port.

Every caller first gets CometBFT's greeting, which probes wait for. The caller's first byte decides who serves it. The service
only copies CometBFT's encrypted bytes, until either end closes the connection.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress

from veil.concurrency.task_set import cancel_and_wait
from veil.members_chain.files import ChainAddress
from veil.members_chain.rules.introductions import INTRODUCTION_BYTES, TAG
from veil.mesh.loopback import listen_host

GREETING_BYTES = 35
"""Both ends of CometBFT's handshake begin with a key in protobuf. Its first byte is its length, 34, and differs from TAG's."""

CALLERS_MAX = 400
"""How many connections the port holds: twice as many as CometBFT accepts."""

INTRODUCTION_DEADLINE_S = 3.0
ANSWER_MAX_BYTES = 1 << 16
_CHUNK_BYTES = 1 << 16


@asynccontextmanager
async def listening(address: ChainAddress, answer: Callable[[bytes], bytes]) -> AsyncIterator[int]:
    """Listens while the ``with`` body runs, and yields the port on loopback for CometBFT. Raises OSError."""
    callers: set[asyncio.Task[None]] = set()

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(callers) >= CALLERS_MAX:
            writer.close()
            return
        task = asyncio.create_task(_serve(reader, writer, comet_address, answer))
        callers.add(task)
        task.add_done_callback(callers.discard)
        task.add_done_callback(lambda _: writer.close())

    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # CometBFT can bind it too, as this one never listens
        reserved.bind((address.rpc_host, 0))
        comet_address = reserved.getsockname()
        server = await asyncio.start_server(accept, listen_host(address.host, usual=""), address.port)  # IPv4 and IPv6
        try:
            yield comet_address[1]
        finally:
            server.close()
            await cancel_and_wait(*callers)


async def ask(address: str, introduction: bytes) -> bytes:
    """Returns the answer of the machine at HOST:PORT; empty if it gives none, as with release 0.9.0."""
    host, _, port = address.rpartition(":")
    with suppress(OSError, OverflowError, ValueError, EOFError):
        async with asyncio.timeout(INTRODUCTION_DEADLINE_S):
            reader, writer = await asyncio.open_connection(host.strip("[]"), int(port))  # noqa: TID251 - CometBFT dials it too
            with closing(writer):
                await reader.readexactly(GREETING_BYTES)
                writer.write(introduction)
                try:
                    await reader.readexactly(ANSWER_MAX_BYTES + 1)
                except asyncio.IncompleteReadError as ended:
                    return ended.partial
    return b""


async def _serve(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, comet: tuple[str, int], answer: Callable[[bytes], bytes]
) -> None:
    with suppress(OSError, EOFError):
        from_comet, to_comet = await asyncio.open_connection(*comet)  # noqa: TID251 - the service's child
        with closing(to_comet):
            async with asyncio.timeout(INTRODUCTION_DEADLINE_S):
                writer.write(await from_comet.readexactly(GREETING_BYTES))
                first = await reader.readexactly(1)
                if TAG.startswith(first):
                    writer.write(answer(first + await reader.readexactly(INTRODUCTION_BYTES - 1)))
                    return
            to_comet.write(first)
            await asyncio.gather(_copy(reader, to_comet), _copy(from_comet, writer))


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        with suppress(OSError):
            while data := await reader.read(_CHUNK_BYTES):
                writer.write(data)
                await writer.drain()
    finally:
        writer.transport.abort()  # a close would wait for a machine that does not read
