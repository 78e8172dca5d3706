"""Nodes that cannot be dialled, and those that come to them: at their own door, or at a third's."""

import asyncio
import contextlib
import select
import socket
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest

from tests.waiting import ENOUGH_S, until
from veil.base.identity import Identity, seal
from veil.base.types import ClusterId, PeerId
from veil.errors import Forbidden, LimitExceeded, SignatureInvalid, Untrusted
from veil.host.services import meeting, sockets
from veil.host.services.carrier import connections
from veil.host.services.carrier.callbacks import WaitingConnections
from veil.host.services.carrier.connections import YES, Connections
from veil.host.services.carrier.listener import PeerListener
from veil.host.services.encryption import server_context
from veil.host.services.meeting import COMES, RELAYED_BYTES_PER_S, TOKEN_S, WAITS, Meetings, greeting, make_token, read_token
from veil.host.services.relay import Stream
from veil.host.services.state import Meeting, ServiceAddress

CLUSTER = ClusterId(b"c" * 32)


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """A busy machine is no reason to fail."""
    for module in (connections, meeting, sockets):
        monkeypatch.setattr(module, "CONNECT_S", 30.0)
    monkeypatch.setattr("veil.host.services.carrier.listener.HANDSHAKE_S", 30.0)


class Replicas:
    """In the place of what serves Instances: says yes, and then everything back."""

    def __init__(self) -> None:
        self.served = 0

    async def serve(self, shared: Stream, on_identified: Callable[[PeerId], None] = lambda peer: None) -> None:
        with contextlib.suppress(OSError, EOFError):
            await shared.reader.readexactly(4)  # the client's address
            size = int.from_bytes(await shared.reader.readexactly(4))
            on_identified(PeerId(await shared.reader.readexactly(size)))
            self.served += 1
            shared.writer.write(YES)
            while data := await shared.reader.read(1 << 16):
                shared.writer.write(data)
                await shared.writer.drain()
        shared.writer.close()


class Node:
    """With a door, which others may be told of."""

    def __init__(self) -> None:
        self.identity = Identity.generate()
        self.replicas = Replicas()
        self.meetings = Meetings(self.identity, lambda: CLUSTER)
        self.addresses: dict[PeerId, ServiceAddress] = {}
        self.connections = Connections(self.addresses.get, self.meetings)
        listener = socket.socket()
        listener.bind(("127.0.0.1", 0))
        context = server_context(self.identity)
        self.waiting = WaitingConnections(context, self.replicas.serve)
        self.listener = PeerListener(listener, context, self.replicas, self.meetings)  # type: ignore[arg-type]

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id

    def meets(self, other: Node, at: Node) -> None:
        """``other`` waits there for this one."""
        token = make_token(at.identity, CLUSTER, (self.peer, other.peer), time.time())
        host, port = at.listener.place
        self.addresses[other.peer] = ServiceAddress(peer=other.peer, hosts=() if at is self else (host,), port=port, token=token)
        other.waiting.sync((Meeting(peer=self.peer, hosts=(host,), port=port, token=token),))

    async def says(self, other: Node, words: bytes) -> bytes:
        shared = await self.connections.open(other.peer, self.peer, b"shop")
        shared.writer.write(words)
        said = await shared.reader.readexactly(len(words))
        shared.abort()
        return said

    async def close(self) -> None:
        """A connection that is still greeting would be kept after the meetings were closed."""
        await until(lambda: not self.listener._tasks and not select.select([self.listener.listener], [], [], 0)[0])
        self.listener.close()
        await until(lambda: not self.listener._tasks)
        self.meetings.close()


@asynccontextmanager
async def nodes(count: int) -> AsyncIterator[list[Node]]:
    made = [Node() for _ in range(count)]
    yield made
    for node in made:
        node.waiting.close()
    await asyncio.sleep(0)
    for node in made:
        await node.close()


async def test_a_node_that_cannot_be_dialled_waits_at_the_door_of_who_seeks_it() -> None:
    async with nodes(2) as (seeker, waiter):
        seeker.meets(waiter, at=seeker)
        said = await asyncio.gather(*(seeker.says(waiter, str(number).encode()) for number in range(10)))
        assert said == [str(number).encode() for number in range(10)]
        assert waiter.replicas.served == 10


async def test_two_that_cannot_be_dialled_meet_at_a_third_which_reads_nothing() -> None:
    async with nodes(3) as (seeker, waiter, third):
        seeker.meets(waiter, at=third)
        words = b"nobody in between reads this" * 100
        assert await asyncio.gather(*(seeker.says(waiter, words) for _ in range(6))) == [words] * 6
        assert (waiter.replicas.served, third.replicas.served) == (6, 0)
        await until(lambda: not third.meetings.count, every_s=0.01)


async def test_a_third_cannot_take_the_place_of_who_is_sought() -> None:
    async with nodes(3) as (seeker, waiter, third):
        seeker.meets(waiter, at=third)
        waiter.waiting.close()
        token = seeker.addresses[waiter.peer].token
        host, port = third.listener.place
        third.waiting.sync((Meeting(peer=seeker.peer, hosts=(host,), port=port, token=token),))
        with pytest.raises(ConnectionError, match="a node other than"):
            await seeker.says(waiter, b"x")


async def test_who_waits_comes_back_after_the_door_was_away() -> None:
    """As when a newer process takes the port."""
    async with nodes(2) as (seeker, waiter):
        seeker.meets(waiter, at=seeker)
        assert await seeker.says(waiter, b"x") == b"x"
        seeker.meetings.close()
        assert await seeker.says(waiter, b"y") == b"y"


async def test_a_member_has_so_much_of_a_third(monkeypatch: pytest.MonkeyPatch) -> None:
    async with nodes(3) as (seeker, waiter, third):
        began_s = time.monotonic()
        pauses_s = [third.meetings._pace((seeker.peer, waiter.peer), RELAYED_BYTES_PER_S) for _ in range(2)]
        assert pauses_s == [0, pytest.approx(1, abs=time.monotonic() - began_s)]
        monkeypatch.setattr(meeting, "RELAYED_MAX", 2)
        monkeypatch.setattr(meeting, "PAIR_SURE", 1)
        seeker.meets(waiter, at=third)
        first = [await seeker.connections.open(waiter.peer, seeker.peer, b"shop") for _ in range(2)]
        with pytest.raises((OSError, EOFError)):
            await seeker.says(waiter, b"x")
        for shared in first:
            shared.abort()
        await until(lambda: not third.meetings.count, every_s=0.01)
        assert await seeker.says(waiter, b"x") == b"x"


async def test_a_liar_that_plays_both_ends_leaves_room_for_other_pairs(monkeypatch: pytest.MonkeyPatch) -> None:
    for limit in ("WAITING_MAX", "RELAYED_MAX", "PAIR_SURE"):
        monkeypatch.setattr(meeting, limit, 1)
    async with nodes(4) as (liar, honest, victim, third):
        forged = liar.peer, victim.peer
        third.meetings._open.update(forged)
        kept, other_end = socket.socketpair()
        with other_end:
            kept.setblocking(False)
            third.meetings._keep(forged, kept)
            assert third.meetings._pace(forged, 1000 * RELAYED_BYTES_PER_S) > 0
            assert third.meetings._pace((honest.peer, victim.peer), 1) == 0
            honest.meets(victim, at=third)
            assert await honest.says(victim, b"x") == b"x"


@pytest.mark.looptime
async def test_only_the_connections_that_a_member_seeks_use_up_its_sure_room(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(meeting, "RELAYED_MAX", 1)
    meetings = Meetings(Identity.generate(), lambda: CLUSTER)
    liar, victim, honest = (PeerId(letter * 32) for letter in (b"l", b"v", b"h"))
    pairs = [(liar, victim)] * 3 + [(victim, honest)] * 3
    with socket.socket() as connection:
        for _ in range(2):  # the room is free again once these have given up
            attempts = [meetings._bring_together(pair, connection) for pair in pairs]
            errors = await asyncio.gather(*attempts, return_exceptions=True)
            assert [type(error) for error in errors] == [TimeoutError, TimeoutError, LimitExceeded] * 2


def test_a_token_is_its_makers_word_for_a_while() -> None:
    home, other, pair = Identity.generate(), Identity.generate(), (PeerId(b"a" * 32), PeerId(b"b" * 32))
    token = make_token(home, CLUSTER, pair, 1000)
    assert read_token(home, CLUSTER, token, 1000 + TOKEN_S) == pair
    assert len(token) <= meeting.TOKEN_MAX_BYTES
    with pytest.raises(Forbidden):
        read_token(home, CLUSTER, token, 1001 + TOKEN_S)
    with pytest.raises(Untrusted):
        read_token(other, CLUSTER, token, 1000)
    with pytest.raises(SignatureInvalid):
        read_token(home, ClusterId(b"d" * 32), token, 1000)
    others_word = other.open(make_token(other, CLUSTER, pair, 1000))
    with pytest.raises(SignatureInvalid):
        read_token(home, CLUSTER, seal(home.peer_id, others_word), 1000)


@pytest.mark.parametrize("said", [b"", b"GET / HTTP/1.1\r\n\r\n", WAITS + b"\xff\xff", greeting(COMES, b"x" * 200)])
async def test_whoever_says_something_else_is_let_go(said: bytes) -> None:
    async with nodes(1) as (node,):
        reader, writer = await asyncio.open_connection(*node.listener.place)
        writer.write(said)
        writer.write_eof()
        async with asyncio.timeout(ENOUGH_S):
            with contextlib.suppress(ConnectionResetError):
                assert await reader.read() == b""
        writer.close()
