"""Carries restic's connections out of its empty network, to the repository's server and nowhere else.

The node resolves the name, and connects to an address that its rules admit: a name that resolves differently the next time is
judged again, and a redirect finds no way out. restic speaks TLS and ssh through it, so it still checks the server itself.
"""

import asyncio
import contextlib
import re
import socket
from collections.abc import AsyncIterator
from ipaddress import ip_address

from veil.base.concurrency.task_set import TaskSet
from veil.base.outbound.hosts import Hosts
from veil.base.outbound.servers import Server
from veil.errors import Forbidden
from veil.features.backups.restic.failures import BackupFailed, BackupReason
from veil.features.backups.restic.repositories import S3Place, SftpPlace

INSIDE = ("127.0.0.1", 3128)
"""Where restic finds the relay in its own network."""

CONNECT_TIMEOUT_S = 15.0
ADDRESSES_MAX = 4
"""How many of a name's addresses are tried."""
CONNECTIONS_MAX = 32
"""How many connections the relay carries at a time. restic uses five."""

_CHUNK_BYTES = 1 << 16
_CONNECT = re.compile(rb"CONNECT \[?([A-Za-z0-9.:-]{1,253}?)\]?:([0-9]{1,5}) HTTP/1\.[01]\r\n")
_AMAZON = (".amazonaws.com", ".amazonaws.com.cn")

_Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


def inside_address(place: S3Place | SftpPlace) -> tuple[str, int]:
    """Returns where the relay listens. Go uses no proxy for its own machine, so for that the relay takes the server's address."""
    if isinstance(place, S3Place):
        with contextlib.suppress(ValueError):
            if ip_address(host := "127.0.0.1" if place.host == "localhost" else place.host).is_loopback:
                return host, place.port
    return INSIDE


def belongs(name: str, server: str) -> bool:
    """True if ``name`` is the server or a bucket's name at it. For Amazon, restic chooses the name by the bucket's region."""
    return name == server or name.endswith(f".{server}") or (server.endswith(_AMAZON) and name.endswith(_AMAZON))


class RepositoryRelay:
    """Serves one run of restic. ``failure`` says why the last connection was not made."""

    def __init__(self, place: S3Place | SftpPlace, hosts: Hosts) -> None:
        self._place = place
        self._hosts = hosts
        self._tunnels = isinstance(place, S3Place) and place.tls and inside_address(place) == INSIDE
        self._connections = TaskSet()
        self.failure: BackupFailed | None = None

    @contextlib.asynccontextmanager
    async def serving(self, listener: socket.socket) -> AsyncIterator[None]:
        """Accepts connections, and ends them all afterwards."""
        server = await asyncio.start_server(self._accept, sock=listener)
        try:
            yield
        finally:
            server.close()
            await self._connections.close()

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(self._connections) >= CONNECTIONS_MAX:
            writer.transport.abort()
            return
        task = self._connections.start(self._carry(reader, writer))
        task.add_done_callback(lambda _: writer.close())

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            name = self._requested_host(await reader.readuntil(b"\r\n\r\n")) if self._tunnels else self._place.host
            from_server, to_server = await self._connect(name)
        except BackupFailed as failure:
            self.failure = failure
            return
        except OSError, asyncio.IncompleteReadError, asyncio.LimitOverrunError:
            return
        self.failure = None
        if self._tunnels:
            writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        try:
            await asyncio.gather(_pump(reader, to_server), _pump(from_server, writer))
        finally:
            to_server.transport.abort()

    def _requested_host(self, request: bytes) -> str:
        match = _CONNECT.match(request)
        if not match or int(match[2]) != self._place.port or not belongs(match[1].decode().lower(), self._place.host):
            raise BackupFailed(BackupReason.FORBIDDEN, f"{self._place.host} sends restic to another server")
        return match[1].decode()

    async def _connect(self, name: str) -> _Streams:
        port = self._place.port
        reason = "it has no address"
        try:
            addresses = await asyncio.to_thread(self._hosts.addresses_of, Server(name), port)
        except Forbidden as refusal:
            raise BackupFailed(BackupReason.FORBIDDEN, refusal.message, hint=refusal.hint) from refusal
        except OSError as error:
            addresses = []
            reason = f"its name is not known ({error.strerror or error})"
        for address in addresses[:ADDRESSES_MAX]:
            try:
                return await asyncio.wait_for(asyncio.open_connection(address, port), CONNECT_TIMEOUT_S)  # noqa: TID251 - an address that veil.base.outbound admits
            except OSError as error:
                reason = "it refuses the connection" if isinstance(error, ConnectionRefusedError) else "it does not answer"
        raise BackupFailed(BackupReason.UNREACHABLE, f"{name}, port {port}, cannot be reached: {reason}")


async def _pump(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError):  # restic sees the connection end, and says what that means
        while chunk := await reader.read(_CHUNK_BYTES):
            writer.write(chunk)
            await writer.drain()
    writer.close()
