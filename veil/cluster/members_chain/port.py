"""Shares the chain's port between CometBFT, introductions and the relay, so that members open no second port.

Every caller first gets CometBFT's greeting, which probes wait for. The caller's first byte decides who serves it. The service
only copies CometBFT's encrypted bytes, until either end closes the connection.
"""

import asyncio
import socket
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress
from typing import NamedTuple

from veil.base.concurrency.task_set import cancel_and_wait
from veil.cluster.members_chain.files import ChainAddress
from veil.cluster.members_chain.relay import ChainRelay
from veil.cluster.members_chain.rules import relay_requests
from veil.cluster.members_chain.rules.introductions import INTRODUCTION_BYTES, TAG
from veil.cluster.members_chain.streams import GREETING_BYTES, ChainStream, Connect, join
from veil.cluster.mesh.admission import ADDRESSES_MAX, Rate, network_of
from veil.cluster.mesh.budget import Buckets
from veil.cluster.mesh.loopback import listen_host

CALLERS_MAX = 600
"""How many connections the port holds: twice as many as CometBFT accepts, and those that it relays."""

CALLERS_PER_ADDRESS_MAX = 100
ADDRESS_RATE = Rate(256, 64.0)
"""Limits one address's new connections. Some 30 members can share it: each holds up to three, and opens about one a second."""

INTRODUCTION_DEADLINE_S = 3.0
ANSWER_MAX_BYTES = 1 << 16


class ChainPort(NamedTuple):
    """Serves callers. CometBFT listens at ``comet``, on loopback, and ``answer`` answers an introduction."""

    comet: tuple[str, int]
    answer: Callable[[bytes], bytes]

    async def serve(self, caller: ChainStream, relay: ChainRelay | None = None) -> None:
        reader, writer = caller
        with suppress(OSError, EOFError):
            comet = ChainStream(*await asyncio.open_connection(*self.comet))  # noqa: TID251 - the service's child
            with closing(comet.writer):
                async with asyncio.timeout(INTRODUCTION_DEADLINE_S):
                    writer.write(greeting := await comet.reader.readexactly(GREETING_BYTES))
                    first = await reader.readexactly(1)
                    if TAG.startswith(first):
                        writer.write(self.answer(first + await reader.readexactly(INTRODUCTION_BYTES - 1)))
                        return
                    is_for_relay = relay_requests.TAG.startswith(first)
                    rest = await reader.readexactly(relay_requests.REQUEST_BYTES - 1) if is_for_relay else b""
                if not is_for_relay:
                    comet.writer.write(first)
                    await join(caller, comet)
            if is_for_relay and relay is not None:
                await relay.serve(caller, first + rest, greeting)


@asynccontextmanager
async def listening(
    address: ChainAddress, answer: Callable[[bytes], bytes], relay: ChainRelay | None = None
) -> AsyncIterator[ChainPort]:
    """Listens while the ``with`` body runs. Raises OSError."""
    callers: dict[asyncio.Task[None], str] = {}
    rates: Buckets[str] = Buckets(*ADDRESS_RATE, ADDRESSES_MAX, time.monotonic)

    def has_room(network: str) -> bool:
        return len(callers) < CALLERS_MAX and list(callers.values()).count(network) < CALLERS_PER_ADDRESS_MAX

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        network = network_of(writer.get_extra_info("peername")[0])
        if not has_room(network) or not rates.take(network):
            writer.close()
            return
        task = asyncio.create_task(port.serve(ChainStream(reader, writer), relay))
        callers[task] = network
        task.add_done_callback(callers.pop)
        task.add_done_callback(lambda _: writer.close())

    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # CometBFT can bind it too, as this one never listens
        reserved.bind((address.rpc_host, 0))
        port = ChainPort(reserved.getsockname(), answer)
        server = await asyncio.start_server(accept, listen_host(address.host, usual=""), address.port)  # IPv4 and IPv6
        try:
            yield port
        finally:
            server.close()
            await cancel_and_wait(*callers)


async def ask(connect: Connect, introduction: bytes) -> bytes | None:
    """Returns a machine's answer, or None. It is empty if the machine greets and hangs up, as 0.9.0 does."""
    with suppress(OSError, EOFError):
        reader, writer = await connect()
        with closing(writer):
            async with asyncio.timeout(INTRODUCTION_DEADLINE_S):
                await reader.readexactly(GREETING_BYTES)
                writer.write(introduction)
                try:
                    await reader.readexactly(ANSWER_MAX_BYTES + 1)
                except asyncio.IncompleteReadError as ended:
                    return ended.partial
                except ConnectionResetError:  # CometBFT has left a part of the introduction unread
                    return b""
    return None
