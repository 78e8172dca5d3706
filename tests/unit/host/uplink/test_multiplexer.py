"""Two multiplexers on a pair of sockets, and one that gets frames written by hand."""

import asyncio
import os
import socket
from collections.abc import AsyncIterator
from contextlib import ExitStack, suppress

import pytest

from tests.waiting import until
from veil.host.uplink import frames, multiplexer
from veil.host.uplink.frames import DATA, END, OPEN, TCP, UDP, FlowTarget, UplinkBroken, frame
from veil.host.uplink.multiplexer import WINDOW_FIRST_BYTES, WINDOW_MAX_BYTES, FlowBudget, Multiplexer

WEB, CLOSED, NAMES = FlowTarget(TCP, "10.0.0.1", 80), FlowTarget(TCP, "10.0.0.1", 81), FlowTarget(UDP, "10.0.0.1", 5353)
OPENED = frame(OPEN, 1, WEB.packed())


class Ends:
    def __init__(self, stack: ExitStack) -> None:
        self.stack, self.budget = stack, FlowBudget()
        self.servers: asyncio.Queue[socket.socket] = asyncio.Queue()
        self.host = Multiplexer(self._dial, lambda *_: None, is_host=True)
        self.far = Multiplexer(self._dial, lambda *_: None, is_host=False, budget=self.budget)
        self.reading: list[asyncio.Task[None]] = []
        self.answers: list[tuple[bytes, int]] = []

    def pair(self, kind: int = socket.SOCK_STREAM) -> list[socket.socket]:
        made = [self.stack.enter_context(one) for one in socket.socketpair(type=kind)]
        for one in made:
            one.setblocking(False)
        return made

    async def _dial(self, target: FlowTarget) -> socket.socket:
        if target == CLOSED:
            raise ConnectionRefusedError
        own, server = self.pair(socket.SOCK_STREAM if target.protocol == TCP else socket.SOCK_SEQPACKET)
        self.servers.put_nowait(server)
        return own

    def connect(self, target: FlowTarget = WEB) -> socket.socket:
        own, client = self.pair()
        self.host.carry(target, own)
        return client

    def sendto(self, data: bytes, sender: tuple[str, int]) -> None:
        self.answers.append((data, sender[1]))

    async def attach(self) -> None:
        for end, one in zip((self.host, self.far), self.pair(), strict=True):
            reader, writer = await asyncio.open_connection(sock=one)
            end.attach(writer)
            self.reading.append(asyncio.create_task(self._read(end, reader)))

    async def _read(self, end: Multiplexer, reader: asyncio.StreamReader) -> None:
        with suppress(ConnectionResetError, BrokenPipeError):
            while data := await reader.read(10_000):
                end.feed(data)


@pytest.fixture
async def ends() -> AsyncIterator[Ends]:
    with ExitStack() as stack:
        made, before = Ends(stack), asyncio.all_tasks()
        yield made
        made.host.close()
        made.far.close()
        await asyncio.gather(*made.reading)
        await until(lambda: len(asyncio.all_tasks()) <= len(before))


async def heard(connection: socket.socket) -> bytes:
    return await asyncio.get_running_loop().sock_recv(connection, 1 << 20)


async def say_all(connection: socket.socket, data: bytes) -> None:
    await asyncio.get_running_loop().sock_sendall(connection, data)
    connection.shutdown(socket.SHUT_WR)


async def hear_all(connection: socket.socket) -> bytes:
    pieces = []
    while piece := await heard(connection):
        pieces.append(piece)
    return b"".join(pieces)


async def test_a_held_connection_ends_each_direction_alone_and_returns_its_budget(ends: Ends) -> None:
    client, data = ends.connect(), os.urandom(2 * WINDOW_MAX_BYTES)
    await ends.attach()
    server = await ends.servers.get()
    assert (await asyncio.gather(hear_all(server), say_all(client, data)))[0] == data
    assert 0 < FlowBudget().window_bytes - ends.budget.window_bytes < WINDOW_MAX_BYTES
    assert (await asyncio.gather(hear_all(client), say_all(server, data)))[0] == data
    await until(lambda: vars(ends.budget) == vars(FlowBudget()))


async def test_a_program_that_does_not_read_holds_up_no_other(ends: Ends) -> None:
    await ends.attach()
    data = bytes(2 * WINDOW_MAX_BYTES)
    stuck, slow = asyncio.create_task(say_all(ends.connect(), data)), await ends.servers.get()
    client = ends.connect()
    assert (await asyncio.gather(hear_all(await ends.servers.get()), say_all(client, 2 * data)))[0] == 2 * data
    assert not stuck.done()
    assert await hear_all(slow) == data


async def test_a_connection_ends_without_a_stream_or_a_target(ends: Ends, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(multiplexer, "HOLD_S", 0)
        assert await heard(ends.connect()) == b""
    await ends.attach()
    assert await heard(ends.connect(CLOSED)) == b""
    client, server = ends.connect(), await ends.servers.get()
    await ends.attach()
    assert await heard(client) == await heard(server) == b""
    ends.connect().send(b"again")
    assert await heard(await ends.servers.get()) == b"again"


@pytest.mark.parametrize("is_shared", [True, False])
async def test_flows_are_limited(ends: Ends, monkeypatch: pytest.MonkeyPatch, is_shared: bool) -> None:
    monkeypatch.setattr(*((ends.budget, "flows") if is_shared else (multiplexer, "FLOWS_MAX")), 1)
    await ends.attach()
    ends.connect().send(b"first")
    assert await heard(ends.connect()) == b""
    assert await heard(await ends.servers.get()) == b"first"


async def test_datagrams_are_held_answered_and_limited(ends: Ends, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(multiplexer, "SENDERS_MAX", 1)
    monkeypatch.setattr(multiplexer, "HELD_DATAGRAMS_MAX", 2)
    for data in (b"a", b"b", b"dropped"):
        ends.host.carry_datagram(NAMES, ends, ("", 1), data)
    await ends.attach()
    server = await ends.servers.get()
    server.send(b"answer")
    await until(lambda: ends.answers == [(b"answer", 1)])
    ends.host.carry_datagram(NAMES, ends, ("", 2), b"another sender")
    assert [await heard(server) for _ in range(3)] == [b"a", b"b", b""]
    assert await heard(await ends.servers.get()) == b"another sender"


async def test_an_end_that_asks_and_never_reads_loses_its_stream(ends: Ends, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(multiplexer, "UNSENT_MAX_BYTES", 100)
    ends.budget.flows = 0
    await ends.attach()
    ends.far.feed(OPENED * 100_000)
    assert ends.far.writer is None


BROKEN = {
    "no credit": OPENED + frame(DATA, 1, bytes(WINDOW_FIRST_BYTES + 1)),
    "after its end": OPENED + frame(END, 1) + frame(DATA, 1, b"a"),
    "opened twice": OPENED * 2,
    "the other end's number": frame(OPEN, 2, WEB.packed()),
    "no target": frame(OPEN, 1, b"a"),
    "too large": frame(DATA, 1, bytes(frames.BODY_MAX_BYTES + 1))[:20],
}


@pytest.mark.parametrize("fault", BROKEN)
async def test_a_broken_protocol_is_refused(ends: Ends, fault: str) -> None:
    with pytest.raises(UplinkBroken):
        ends.far.feed(BROKEN[fault])


def test_ports_are_limited() -> None:
    packed = frames.packed_ports((protocol, port) for protocol in (UDP, TCP) for port in range(1, 999))
    assert frames.ports_in(packed) == {(TCP, port + 1) for port in range(frames.PORTS_MAX)}
    with pytest.raises(UplinkBroken):
        frames.ports_in(2 * packed)
