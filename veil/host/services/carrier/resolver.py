"""Answers DNS queries over UDP and TCP, and forwards those for other names to the machine's resolvers.

Each Instance may have some questions open at a time: one that floods is answered more slowly, and others are not.
Source: RFC 1035, section 4.2; RFC 6891 for how much a client takes over UDP.
"""

import asyncio
import contextlib
import logging
import socket
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from pathlib import Path
from typing import cast

import dns.exception
import dns.message
import dns.rcode
from dns.message import Message

from veil.base import presence
from veil.base.concurrency.task_set import TaskSet
from veil.host.services.carrier.names import Names, failed
from veil.host.services.carrier.takeover import take_over
from veil.host.services.carrier.upstream import ask_resolver

log = logging.getLogger(__name__)

OPEN_MAX = 64
"""How many questions, and connections for them, one Instance may have open at a time; a browser has some 20."""

UPSTREAM_S = 2.0
"""How long each of the machine's resolvers may take; clients ask again after 5 s."""

FIRST_S = 4.0
"""How long an Instance waits until the names of its namespace are known; clients give up after 5 s."""

_POLL_S = 0.1

_ASK_THE_NEXT = {dns.rcode.SERVFAIL, dns.rcode.NOTIMP, dns.rcode.REFUSED}
"""After these answers programs ask the next server. A server in a private network refuses other zones."""

IDLE_S = 10.0
PLAIN_MAX_BYTES = 512
"""How large an answer over UDP may be for a client that does not state its limit."""

_IP_FREEBIND = 15
"""linux/in.h."""

MACHINE = Path("/etc/resolv.conf")


def machines_resolvers(path: Path = MACHINE) -> list[str]:
    """Returns the addresses of the resolvers that this machine asks."""
    lines = path.read_text(errors="replace").splitlines() if presence.exists(path) else []
    return [words[1] for words in map(str.split, lines) if len(words) > 1 and words[0] == "nameserver"]


def bound(address: str, port: int, kind: socket.SocketKind) -> socket.socket:
    """Returns a socket bound to ``address``, even if no interface has that address yet: it is the node's end of each link.

    ``[::]`` takes IPv4 as well.

    Raises OSError.
    """
    family = socket.AF_INET6 if address.startswith("[") else socket.AF_INET
    protocol = socket.IPPROTO_TCP if kind is socket.SOCK_STREAM else 0  # asyncio sends small messages at once only if it is named
    sock = socket.socket(family, kind, protocol)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        if kind is socket.SOCK_STREAM:  # else its closed connections make the port look taken for a minute
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if family is socket.AF_INET6:
            sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        else:
            sock.setsockopt(socket.IPPROTO_IP, _IP_FREEBIND, 1)
        sock.bind((address.strip("[]"), port))
    except OSError:
        sock.close()
        raise
    return sock


class NameResolver:
    """Answers Instances' questions for names. ``names`` returns what is known now, ``resolvers`` the servers for other names."""

    def __init__(self, names: Callable[[], Names], resolvers: Callable[[], Sequence[str]] = machines_resolvers) -> None:
        self._names = names
        self._resolvers = resolvers
        self._open: Counter[str] = Counter()
        self._tasks = TaskSet()

    @contextlib.asynccontextmanager
    async def listening(self, address: str, port: int) -> AsyncIterator[None]:
        """Listens for questions by UDP and TCP.

        A newer process can replace this one by listening at the same port.
        """
        loop = asyncio.get_running_loop()
        datagrams, connections = (bound(address, port, kind) for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM))
        transport, _ = await loop.create_datagram_endpoint(lambda: _Datagrams(self), sock=datagrams)
        try:
            server = await asyncio.start_server(self._serve, sock=connections)
            for listener in (datagrams, connections):
                take_over(listener)
            try:
                yield
            finally:
                server.close()
        finally:
            transport.close()

    def begin(self, data: bytes, client: tuple[str, int], transport: asyncio.DatagramTransport) -> None:
        """Starts to answer a datagram. Beyond OPEN_MAX it drops the datagram, as the network may drop any."""
        if self._open[client[0]] < OPEN_MAX:
            self._tasks.start(self._datagram(data, client, transport))

    async def _datagram(self, data: bytes, client: tuple[str, int], transport: asyncio.DatagramTransport) -> None:
        answer = await self._answer(data, client[0])
        if answer is not None:
            question, reply = answer
            max_bytes = max(PLAIN_MAX_BYTES, question.payload)
            transport.sendto(reply.to_wire(max_size=max_bytes, prefer_truncation=True), client)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        address = writer.get_extra_info("peername")[0]
        with contextlib.suppress(OSError, TimeoutError, asyncio.IncompleteReadError), contextlib.closing(writer):
            if self._open[address] >= OPEN_MAX:
                return
            with self._counted(address):
                while True:
                    async with asyncio.timeout(IDLE_S):
                        size = int.from_bytes(await reader.readexactly(2))
                        data = await reader.readexactly(size)
                    if (answer := await self._answer(data, address)) is None:
                        return
                    writer.write(answer[1].to_wire(prepend_length=True))
                    await writer.drain()

    @contextlib.contextmanager
    def _counted(self, address: str) -> Iterator[None]:
        """Counts one open question or connection of ``address`` while the block runs."""
        self._open[address] += 1
        try:
            yield
        finally:
            self._open[address] -= 1
            if not self._open[address]:
                del self._open[address]

    async def _answer(self, data: bytes, address: str) -> tuple[Message, Message] | None:
        """Returns the question and its answer; None if ``data`` is no valid question."""
        with self._counted(address):
            try:
                question = dns.message.from_wire(data)
                names = await self._ready(question, address)
                reply = names.answer(question, address)
                if reply is None:
                    reply = names.filter_answer(question, await self._elsewhere(question), address)
                return question, reply
            except (dns.exception.DNSException, ValueError) as error:
                log.debug("an invalid DNS query from %s: %s", address, error)
                return None

    async def _ready(self, question: Message, address: str) -> Names:
        """Returns the names, after waiting up to FIRST_S for one that may still come.

        Programs look for each other as soon as they start, and many give up when a name does not exist.
        """
        names = self._names()
        until_s = time.monotonic() + FIRST_S
        while names.may_come(question, address) and time.monotonic() < until_s:
            await asyncio.sleep(_POLL_S)
            names = self._names()
        return names

    async def _elsewhere(self, question: Message) -> Message:
        """Returns the first real answer of the machine's resolvers, else the last refusal.

        Each forwarded question gets a new id, so that the Instance does not know it.
        """
        refused = failed(question)
        for server in self._resolvers():
            forwarded = dns.message.from_wire(question.to_wire())
            forwarded.id = dns.message.Message().id
            with contextlib.suppress(OSError, dns.exception.DNSException, ValueError):
                answer = await ask_resolver(forwarded, server, timeout_s=UPSTREAM_S)
                answer.id = question.id
                if answer.rcode() not in _ASK_THE_NEXT:
                    return answer
                refused = answer
        return refused


class _Datagrams(asyncio.DatagramProtocol):
    def __init__(self, resolver: NameResolver) -> None:
        self._resolver = resolver

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        self._resolver.begin(data, addr, self._transport)
