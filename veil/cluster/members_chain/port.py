"""Shares the chain's port between CometBFT and introductions, so that members open no second port.

Every caller first gets CometBFT's greeting, which probes wait for. The caller's first byte decides who serves it. The service
only copies CometBFT's encrypted bytes, until either end closes the connection.
"""

import asyncio
import socket
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress

from veil.base.concurrency.task_set import cancel_and_wait
from veil.cluster.members_chain.files import ChainAddress
from veil.cluster.members_chain.rules.introductions import INTRODUCTION_BYTES, TAG
from veil.cluster.mesh.admission import ADDRESSES_MAX, Rate, network_of
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.loopback import listen_host

GREETING_BYTES = 35
"""Both ends of CometBFT's handshake begin with a key in protobuf. Its first byte is its length, 34, and differs from TAG's."""

CALLERS_MAX = 400
"""How many connections the port holds: twice as many as CometBFT accepts."""

CALLERS_PER_ADDRESS_MAX = 100
ADDRESS_RATE = Rate(256, 64.0)
"""Limits one address's new connections. Some 30 members can share it: each holds up to three, and opens about one a second."""

WRITE_DEADLINE_S = 60.0
"""How long one end may leave the other's bytes unread."""

RESOLVE_DEADLINE_S = 20.0
"""Each dead resolver costs 5 s."""

HOST_ADDRESSES_MAX = 4
INTRODUCTION_DEADLINE_S = 3.0
ANSWER_MAX_BYTES = 1 << 16
_CHUNK_BYTES = 1 << 16


@asynccontextmanager
async def listening(address: ChainAddress, answer: Callable[[bytes], bytes]) -> AsyncIterator[int]:
    """Listens while the ``with`` body runs, and yields the port on loopback for CometBFT. Raises OSError."""
    callers: dict[asyncio.Task[None], str] = {}
    rates: Buckets[str] = Buckets(*ADDRESS_RATE, ADDRESSES_MAX, time.monotonic)

    def has_room(network: str) -> bool:
        return len(callers) < CALLERS_MAX and list(callers.values()).count(network) < CALLERS_PER_ADDRESS_MAX

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        network = network_of(writer.get_extra_info("peername")[0])
        if not has_room(network) or not rates.take(network):
            writer.close()
            return
        task = asyncio.create_task(_serve(reader, writer, comet_address, answer))
        callers[task] = network
        task.add_done_callback(callers.pop)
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


async def ask(address: str, introduction: bytes) -> bytes | None:
    """Returns the answer of the machine at HOST:PORT, or None. It is empty if the machine greets and hangs up, as 0.9.0 does."""
    host, _, port = address.rpartition(":")
    with suppress(OSError, OverflowError, ValueError):
        async with asyncio.timeout(RESOLVE_DEADLINE_S):
            places = await asyncio.get_running_loop().getaddrinfo(host.strip("[]"), None, type=socket.SOCK_STREAM)
        for *_, place in places[:HOST_ADDRESSES_MAX]:
            with suppress(OSError, EOFError):
                return await _ask_at(str(place[0]), int(port), introduction)
    return None


async def _ask_at(ip: str, port: int, introduction: bytes) -> bytes | None:
    async with asyncio.timeout(INTRODUCTION_DEADLINE_S):
        reader, writer = await asyncio.open_connection(ip, port)  # noqa: TID251 - CometBFT dials it too
        with closing(writer):
            await reader.readexactly(GREETING_BYTES)
            writer.write(introduction)
            try:
                await reader.readexactly(ANSWER_MAX_BYTES + 1)
            except asyncio.IncompleteReadError as ended:
                return ended.partial
            except ConnectionResetError:  # CometBFT has left a part of the introduction unread
                return b""
    return None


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
            copies = [asyncio.create_task(_copy(reader, to_comet)), asyncio.create_task(_copy(from_comet, writer))]
            try:
                await asyncio.wait(copies, return_when=asyncio.FIRST_COMPLETED)
            finally:
                writer.transport.abort()  # a close would wait for an end that does not read
                to_comet.transport.abort()
                await cancel_and_wait(*copies)


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await reader.read(_CHUNK_BYTES):
            writer.write(data)
            async with asyncio.timeout(WRITE_DEADLINE_S):
                await writer.drain()
