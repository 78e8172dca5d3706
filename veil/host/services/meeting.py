"""Offers a rendezvous at this node's port: for two nodes that cannot dial each other, or one that this node cannot dial.

A node that cannot be dialled keeps some connections waiting here. When the other node comes, this node passes their bytes on. The
traffic is TLS from end to end, so this node learns only who talks with whom, when and how much. Both show a token that this node
has made, which only this node can read.
"""

import asyncio
import logging
import socket
import time
from collections import Counter, deque
from collections.abc import Callable

from veil.base.identity import Identity, peer_id_text, seal
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.budget import Buckets
from veil.errors import Forbidden, LimitExceeded, VeilError
from veil.host.services.relay import Failed, join
from veil.host.services.sockets import CONNECT_S, is_silent, stream
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.meetings import TOKEN_MAX_BYTES, ServiceMeeting
from veil.model.wire.signed import Signed, open_signed, sign

log = logging.getLogger(__name__)

WAITS = b"w"
COMES = b"c"
"""A connection for a meeting begins with one of these bytes. A TLS connection begins with 0x16."""

TOKEN_S = 7200
"""How long a token holds; a node asks for a new one after half of that."""

WAIT_S = 300.0
"""How long a connection waits before another takes its place. Meanwhile TCP's probes keep it in the routers' tables."""

WAITING_MAX = 256
"""How many connections one member may keep waiting here, for all others together."""

RELAYED_MAX = 256
"""How many connections of one member are passed on at a time."""

RELAYED_BYTES_PER_S = 32 << 20
"""How fast one member's bytes are passed on: more than most lines behind NAT carry."""

PAIR_SURE = 16
PAIR_SURE_BYTES_PER_S = 2 << 20
"""Two members get so many connections of each kind, and about this rate, even if the limits of one of them are used up.

Both ends show the same token, so a liar can play both, and use up the limits of any other member. Only a seeker can get a token
by itself, so all its pairs together get no more than its own limits again.
"""

MEMBERS_MAX = 4096

Pair = tuple[PeerId, PeerId]
"""The node that comes to a meeting, and the node that waits."""


def make_token(identity: Identity, cluster: ClusterId, pair: Pair, now_s: float) -> bytes:
    """Returns the token that lets both of ``pair`` meet at the node ``identity``."""
    seeker, waiter = pair
    meeting = ServiceMeeting(seeker=seeker, waiter=waiter, until_s=int(now_s) + TOKEN_S)
    return seal(identity.peer_id, encode(sign(identity, cluster, meeting)))


def read_token(identity: Identity, cluster: ClusterId, token: bytes, now_s: float) -> Pair:
    """Returns the pair that a token is for. Raises Forbidden, SignatureInvalid, Untrusted, WireInvalid."""
    signed = decode(identity.open(token), Signed, max_bytes=TOKEN_MAX_BYTES)
    meeting = open_signed(signed, cluster, ServiceMeeting, by=identity.peer_id)
    if meeting.until_s < now_s:
        raise Forbidden("the token for a relayed connection has expired")
    return PeerId(meeting.seeker), PeerId(meeting.waiter)


def greeting(how: bytes, token: bytes) -> bytes:
    """Returns the first bytes that a node sends to the node at which the meeting is."""
    return how + len(token).to_bytes(2) + token


class Meetings:
    """Holds the meetings at one node. ``cluster`` gives the cluster as it is known now."""

    def __init__(self, identity: Identity, cluster: Callable[[], ClusterId]) -> None:
        self._identity = identity
        self._cluster = cluster
        self._waiting: dict[Pair, deque[socket.socket]] = {}
        self._sought: dict[Pair, deque[asyncio.Future[socket.socket]]] = {}
        self._open: Counter[PeerId] = Counter()
        self._rates: Buckets[PeerId] = Buckets(RELAYED_BYTES_PER_S, RELAYED_BYTES_PER_S, MEMBERS_MAX, time.monotonic)
        self._open_by_pair: Counter[Pair] = Counter()
        self._open_by_seeker: Counter[PeerId] = Counter()
        self._sure_rates: Buckets[Pair] = Buckets(PAIR_SURE_BYTES_PER_S, PAIR_SURE_BYTES_PER_S, MEMBERS_MAX, time.monotonic)
        self._sure_totals: Buckets[PeerId] = Buckets(RELAYED_BYTES_PER_S, RELAYED_BYTES_PER_S, MEMBERS_MAX, time.monotonic)

    @property
    def count(self) -> int:
        """How many connections are being passed on."""
        return self._open.total() // 2

    async def serve(self, connection: socket.socket, on_identified: Callable[[PeerId], None]) -> None:
        """Serves a connection that begins with a greeting, and calls ``on_identified`` with the member that it comes from."""
        try:
            async with asyncio.timeout(CONNECT_S):
                how, token = await _read_greeting(connection)
            pair = read_token(self._identity, self._cluster(), token, time.time())
            seeker, waiter = pair
            on_identified(waiter if how == WAITS else seeker)
            if how == WAITS:
                self._keep(pair, connection)
            else:
                await self._bring_together(pair, connection)
        except (*Failed, TimeoutError, VeilError) as error:
            log.info("a relayed connection failed: %s", error)
            connection.close()

    async def take(self, waiter: PeerId) -> socket.socket:
        """Returns a connection that ``waiter`` keeps for this node itself. Raises TimeoutError, ConnectionError."""
        return await self._next((self._identity.peer_id, waiter))

    def close(self) -> None:
        """Closes the waiting connections, whose nodes then go elsewhere. Connections that are being passed on stay open."""
        for waiting in self._waiting.values():
            for connection in waiting:
                connection.close()
        self._waiting.clear()

    def _keep(self, pair: Pair, connection: socket.socket) -> None:
        sought = self._sought.get(pair, ())
        for future in sought:
            if not future.done():
                future.set_result(connection)
                return
        self._waiting = {other_pair: kept for other_pair, waiting in self._waiting.items() if (kept := _alive(waiting))}
        waiting_count = sum(len(waiting) for (_, waiter), waiting in self._waiting.items() if waiter == pair[1])
        if waiting_count >= WAITING_MAX and len(self._waiting.get(pair, ())) >= PAIR_SURE:
            raise LimitExceeded(f"WAITING_MAX={WAITING_MAX} connections of {peer_id_text(pair[1])} wait here")
        self._waiting.setdefault(pair, deque()).append(connection)

    async def _next(self, pair: Pair) -> socket.socket:
        waiting = self._waiting.get(pair, deque())
        while waiting:
            if is_silent(connection := waiting.popleft()):
                return connection
            connection.close()
        sought = self._sought.setdefault(pair, deque())
        future: asyncio.Future[socket.socket] = asyncio.get_running_loop().create_future()
        sought.append(future)
        try:
            async with asyncio.timeout(CONNECT_S):
                return await future
        finally:
            sought.remove(future)
            if not sought:
                self._sought.pop(pair, None)

    async def _bring_together(self, pair: Pair, connection: socket.socket) -> None:
        is_sure = self._open_by_pair[pair] < PAIR_SURE and self._open_by_seeker[pair[0]] < 2 * RELAYED_MAX
        if not is_sure and any(self._open[member] >= RELAYED_MAX for member in pair):
            raise LimitExceeded(f"this node already relays RELAYED_MAX={RELAYED_MAX} connections for that member")
        self._open.update(pair)
        self._open_by_pair[pair] += 1
        self._open_by_seeker[pair[0]] += 1
        try:
            other = await self._next(pair)
            await join(await stream(connection), await stream(other), lambda size: self._pace(pair, size))
        finally:
            self._open.subtract(pair)
            self._open_by_pair -= Counter([pair])
            self._open_by_seeker[pair[0]] -= 1

    def _pace(self, pair: Pair, size: int) -> float:
        if self._sure_rates.take(pair, size) and self._sure_totals.take(pair[0], size):
            return 0.0
        return max(self._rates.spend(member, size) for member in pair)


def _alive(waiting: deque[socket.socket]) -> deque[socket.socket]:
    kept = deque[socket.socket]()
    for connection in waiting:
        if is_silent(connection):
            kept.append(connection)
        else:
            connection.close()
    return kept


async def _read_greeting(connection: socket.socket) -> tuple[bytes, bytes]:
    how = await _read(connection, 1)
    size = int.from_bytes(await _read(connection, 2))
    if how not in (WAITS, COMES) or size > TOKEN_MAX_BYTES:
        raise ConnectionError("it speaks another protocol")
    return how, await _read(connection, size)


async def _read(connection: socket.socket, size: int) -> bytes:
    """Reads exactly ``size`` bytes, and nothing of what follows."""
    loop = asyncio.get_running_loop()
    data = b""
    while len(data) < size:
        more = await loop.sock_recv(connection, size - len(data))
        if not more:
            raise EOFError("the connection ended during the greeting")
        data += more
    return data
