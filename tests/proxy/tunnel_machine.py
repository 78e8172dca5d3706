"""A machine serves its tunnel through a real haproxy. Its one service tells each caller its address, and then echoes."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path

import pytest
from msgspec import structs

from tests.doubles.ports import free_port
from tests.integration.services.site_machine import Machine, a_machine
from tests.proxy.authority import Authority
from tests.waiting import until
from veil.cluster.dialling import tunnel_client
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.dialling.tunnel import TIMINGS, MemberService
from veil.host.services.state import Tunnel

HOST = "clinic.example"
PUBLIC = Authority("public")
SERVICE = MemberService.WORKLOADS


def shorten(monkeypatch: pytest.MonkeyPatch, **times_s: float) -> None:
    monkeypatch.setitem(TIMINGS, SERVICE, TIMINGS[SERVICE]._replace(**times_s))


class TunnelMachine:
    """Has the tunnel at the port of its web sites. ``connections`` counts the service's open ones."""

    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.by_name = MachineAddress(HOST, machine.https)
        self.by_address = MachineAddress("127.0.0.1", machine.https)
        self.service_port = free_port()
        self.connections = 0
        self.may_read = asyncio.Event()
        self.may_read.set()

    async def lead_to(self, targets: dict[str, tuple[str, int]], pem: str = "") -> None:
        tunnel = Tunnel(port=self.machine.https, pem=pem or PUBLIC.issue(HOST), targets=targets, name=HOST)
        self.machine.state = structs.replace(self.machine.state, tunnel=tunnel)
        assert (await self.machine.serve()).ports == (tunnel.port,)

    async def echo(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.connections += 1
        with closing(writer), suppress(OSError):
            writer.write(writer.get_extra_info("peername")[0].encode() + b"\n")
            while await self.may_read.wait() and (data := await reader.read(1 << 16)):
                writer.write(data)
                if data.endswith(b"bye"):
                    break
                await writer.drain()
        self.connections -= 1


@asynccontextmanager
async def tunnel_machine(directory: Path) -> AsyncIterator[TunnelMachine]:
    async with a_machine(directory) as machine:
        made = TunnelMachine(machine)
        with closing(await asyncio.start_server(made.echo, "127.0.0.1", made.service_port)):
            try:
                await made.lead_to({SERVICE: ("127.0.0.1", made.service_port)})
                yield made
            finally:
                made.may_read.set()
                await asyncio.sleep(0)  # a stream that has not begun could not clean up
                await tunnel_client._streams.close()
                await machine.sites.close_tunnel()
                machine.sites.stop()
            await until(lambda: not made.connections, every_s=0.01)


@asynccontextmanager
async def talking(connection: socket.socket) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    """Yields the stream after the service's first line."""
    reader, writer = await asyncio.open_connection(sock=connection)
    with closing(writer):
        assert (await reader.readline()).startswith(b"127.")
        yield reader, writer
