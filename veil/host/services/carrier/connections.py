"""Opens the TLS connections over which a program in an Instance here reaches a replica on another node.

This node's carrier connects to the other node's carrier, and asks it to pass the connection on to the replica. Idle connections
stay in a pool for the next program.

A node that cannot be dialled opens connections in advance and keeps them waiting, either at this node's port or at the port of a
third node that both can reach (:mod:`veil.host.services.meeting`).
"""

import asyncio
import logging
import time
from collections import defaultdict
from collections.abc import Callable
from ipaddress import IPv4Address

from veil.base.concurrency.slots import NamespaceSlots
from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, PeerId
from veil.errors import DeadlineExceeded
from veil.host.services.encryption import client_context, has_sources, peer_of
from veil.host.services.meeting import COMES, Meetings, greeting
from veil.host.services.relay import Failed, Stream
from veil.host.services.sockets import CONNECT_S, NO, YES, dial, stream
from veil.host.services.state import ServiceAddress

log = logging.getLogger(__name__)

POOLED_S = 60.0
POOLED_MAX = 32
"""How many idle connections to one node are kept."""

HANDSHAKES_MAX = 32
"""How many TLS handshakes with one node run at a time. That node slows down callers that it has not identified yet, and a
thousand programs here may connect at once."""

HANDSHAKE_MAX_S = 300.0
"""How long all addresses of a node may take together. Each has a shorter limit of its own."""

AWAY_S = 5.0
"""How often the carrier dials a machine that has vanished. No program waits for it meanwhile, as long as there are others."""

NO_ANSWER = "its machine does not answer"
"""The log gets this message for each program that has waited for a node in vain."""

_WAITS_HERE = ""
"""Stands in for the host of a node that keeps its connections waiting at this node's port, so that there is nothing to dial."""


class Connections:
    """Makes and pools one node's connections to others. ``address_of`` returns where another node accepts them now."""

    def __init__(self, address_of: Callable[[PeerId], ServiceAddress | None], meetings: Meetings) -> None:
        self._address_of = address_of
        self._meetings = meetings
        self._context = client_context(with_sources=True)
        self._pools: dict[PeerId, list[tuple[Stream, float]]] = {}
        self._gates: defaultdict[PeerId, NamespaceSlots] = defaultdict(lambda: NamespaceSlots(HANDSHAKES_MAX, "the handshake"))
        self._away: dict[PeerId, asyncio.Task[None]] = {}

    def is_away(self, peer: PeerId) -> bool:
        """True if the node's machine has stopped answering."""
        return peer in self._away

    async def open(self, peer: PeerId, asked: bytes, namespace_id: NamespaceId, source: str = "") -> Stream:
        """Returns a connection whose other end has said yes to ``asked``, a signed ServiceOpen or AddressOpen.

        ``source`` is the address of the Instance that connects. Raises OSError, EOFError, TimeoutError.
        """
        while (pooled := self._pooled(peer)) is not None:
            try:
                return await _ask(pooled, asked, source)
            except ConnectionRefusedError:
                raise
            except TimeoutError:  # its machine has gone, so all pooled connections are dead
                self._lose(peer)
                raise TimeoutError(NO_ANSWER) from None
            except Failed:
                continue
        was_away = self.is_away(peer)
        try:
            async with self._gates[peer].hold(namespace_id, at_most_s=HANDSHAKE_MAX_S):
                if self.is_away(peer) and not was_away:
                    raise ConnectionError("its machine has just stopped answering")
                return await _ask(await self._connect(peer), asked, source)
        except TimeoutError, DeadlineExceeded:
            self._lose(peer)
            raise TimeoutError(NO_ANSWER) from None

    def keep(self, peer: PeerId, shared: Stream) -> None:
        """Keeps an idle connection for the next program."""
        pool = self._pools.setdefault(peer, [])
        if len(pool) < POOLED_MAX:
            pool.append((shared, time.monotonic()))
        else:
            shared.abort()

    def _pooled(self, peer: PeerId) -> Stream | None:
        pool = self._pools.get(peer, [])
        while pool:
            shared, since_s = pool.pop()
            if time.monotonic() - since_s < POOLED_S and not shared.reader.at_eof() and not shared.writer.is_closing():
                return shared
            shared.abort()
        return None

    async def _connect(self, peer: PeerId) -> Stream:
        """Returns a new connection whose other end has the key of ``peer``."""
        address = self._address_of(peer)
        if address is None:
            raise ConnectionError("its address is not known yet")
        error: Exception = ConnectionError("it has no address")
        hosts = address.hosts
        if not hosts and address.token:
            hosts = (_WAITS_HERE,)
        for host in hosts:
            try:
                shared = await self._reach(peer, address, host)
            except (*Failed, TimeoutError) as failure:
                error = failure
                continue
            if peer_of(shared.writer) == peer:
                return shared
            shared.abort()
            error = ConnectionError(f"a node other than {peer_id_text(peer)} answers at {host}")
        raise error

    async def _reach(self, peer: PeerId, address: ServiceAddress, host: str) -> Stream:
        if host == _WAITS_HERE:
            return await stream(await self._meetings.take(peer), self._context)
        connection = await dial(host, address.port)
        if address.token:
            await asyncio.get_running_loop().sock_sendall(connection, greeting(COMES, address.token))
        return await stream(connection, self._context)

    def _lose(self, peer: PeerId) -> None:
        for shared, _ in self._pools.pop(peer, []):
            shared.abort()
        if not self.is_away(peer):
            self._away[peer] = asyncio.create_task(self._look_for(peer))

    async def _look_for(self, peer: PeerId) -> None:
        """Dials a node again and again, until it answers or its address is no longer needed."""
        try:
            while self._address_of(peer) is not None:
                await asyncio.sleep(AWAY_S)
                try:
                    self.keep(peer, await self._connect(peer))
                except (*Failed, TimeoutError):
                    continue
                log.info("%s answers again", peer_id_text(peer)[-8:])
                return
        finally:
            del self._away[peer]


async def _ask(shared: Stream, request: bytes, source: str) -> Stream:
    """Sends a request, and returns ``shared`` once the other end has accepted it. Raises ConnectionRefusedError if it refuses.

    Any failure ends the connection: a yes that comes late would leave the replica with a client that never speaks or ends.
    """
    try:
        before = IPv4Address(source or 0).packed if has_sources(shared.writer) else b""
        async with asyncio.timeout(CONNECT_S):
            shared.writer.write(before + len(request).to_bytes(4) + request)
            answer = await shared.reader.readexactly(1)
    except BaseException:
        shared.abort()
        raise
    if answer != YES:
        shared.abort()
        raise ConnectionRefusedError("its node refuses the connection" if answer == NO else "nothing listens there")
    return shared
