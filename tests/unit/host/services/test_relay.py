"""Bytes between two connections: whole, in both directions, and what is made of connections that break."""

import asyncio
import hashlib
import random
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from tests.waiting import ENOUGH_S, until
from veil.base.identity import Identity
from veil.host.services.encryption import client_context, server_context
from veil.host.services.relay import (
    _ROOM,
    CHUNK_BYTES,
    FRAME_MAX_BYTES,
    LIMIT_BYTES,
    RECORD_BYTES,
    RelayOutcome,
    Stream,
    carry,
    join,
    relay,
)

SIZE = 3 << 20


@asynccontextmanager
async def connected(tls: bool = False) -> AsyncIterator[tuple[Stream, Stream]]:
    """Both ends of one connection."""
    accepted: asyncio.Future[Stream] = asyncio.get_running_loop().create_future()

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        accepted.set_result(Stream(reader, writer))

    context = server_context(Identity.generate()) if tls else None
    server = await asyncio.start_server(accept, "127.0.0.1", 0, ssl=context, limit=LIMIT_BYTES)
    port = server.sockets[0].getsockname()[1]
    made = await asyncio.open_connection("127.0.0.1", port, ssl=client_context() if tls else None, limit=LIMIT_BYTES)
    ends = Stream(*made), await accepted
    server.close()
    for end in ends:
        for option in (socket.SO_SNDBUF, socket.SO_RCVBUF):
            end.writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, option, 1 << 16)
    yield ends
    for end in ends:
        end.abort()


@asynccontextmanager
async def carried() -> AsyncIterator[tuple[Stream, Stream, Stream, Stream, list[asyncio.Task[bool]]]]:
    """A program, the shared connection's ends, what is behind it, and the work of both nodes."""
    async with connected() as (client, program), connected(tls=True) as (near, far), connected() as (out, server):
        tasks = [asyncio.create_task(relay(program, near)), asyncio.create_task(relay(out, far))]
        yield client, near, far, server, tasks
        for task in tasks:
            task.cancel()


async def send(end: Stream, data: bytes) -> None:
    """In pieces as they come, and then the end."""
    chance, at = random.Random(len(data)), 0
    while at < len(data):
        piece = data[at : at + chance.choice((1, 3, 1000, CHUNK_BYTES, CHUNK_BYTES + 1, 1 << 20))]
        end.writer.write(piece)
        await end.writer.drain()
        at += len(piece)
    end.writer.write_eof()


async def test_each_direction_is_whole_and_the_shared_connection_serves_the_next() -> None:
    there, back = (random.Random(seed).randbytes(SIZE) for seed in (1, 2))
    async with connected(tls=True) as (near, far):
        for _ in range(3):
            async with connected() as (client, program), connected() as (out, server):
                work = asyncio.gather(relay(program, near), relay(out, far))
                sending = asyncio.gather(send(client, there), send(server, back))
                got = await asyncio.gather(server.reader.read(-1), client.reader.read(-1))
                assert [hashlib.sha256(one).digest() for one in got] == [hashlib.sha256(one).digest() for one in (there, back)]
                await sending
                assert await work == [True, True]
            near.writer.write(b"next")
            assert await far.reader.readexactly(4) == b"next"


async def test_what_came_before_and_what_comes_after_goes_where_it_belongs() -> None:
    async with connected() as (client, program), connected(tls=True) as (near, far):
        client.writer.write(b"early")
        client.writer.write_eof()
        far.writer.write(b"+\0\0\0\4soon\0\0\0\0next")
        assert await near.reader.readexactly(1) == b"+"
        assert await relay(program, near)
        assert await client.reader.read(-1) == b"soon"
        assert await near.reader.readexactly(4) == b"next"
        assert await far.reader.readexactly(13) == b"\0\0\0\5early\0\0\0\0"


async def test_one_end_goes_on_after_the_other_has_said_all() -> None:
    async with carried() as (client, _, _, server, tasks):
        client.writer.write_eof()
        assert await server.reader.read(-1) == b""
        server.writer.write(b"late")
        assert await client.reader.readexactly(4) == b"late"
        server.writer.write_eof()
        async with asyncio.timeout(ENOUGH_S):
            assert await asyncio.gather(*tasks) == [True, True]


async def test_a_slow_reader_holds_the_sender_up() -> None:
    """And not this process's memory."""
    async with carried() as (client, _, _, server, _):
        data = random.Random(1).randbytes(1 << 24)
        sending = asyncio.create_task(send(client, data))
        _, waiting = await asyncio.wait([sending], timeout=0.3)
        assert waiting
        got = await server.reader.read(-1)
        assert hashlib.sha256(got).digest() == hashlib.sha256(data).digest()
        await sending


async def test_many_slow_readers_make_all_read_less_at_a_time(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.host.services.relay.FULL_MAX", 0)
    async with connected() as (client, program), connected() as (far, server):
        work = asyncio.create_task(join(program, far))
        sending = asyncio.create_task(send(client, bytes(SIZE)))
        await until(lambda: _ROOM.full, every_s=0.01)
        assert len(_ROOM.memory_for_read()) == RECORD_BYTES
        await asyncio.gather(sending, send(server, b""), server.reader.read(-1))
        assert await work is RelayOutcome.ENDED
    assert _ROOM.full == 0
    assert len(_ROOM.memory_for_read()) > CHUNK_BYTES


async def test_a_connection_that_ended_well_can_be_given_up_again() -> None:
    """asyncio's own abort fails for one that it has closed after the last byte was written."""
    async with connected() as (client, program), connected() as (far, server):
        work = asyncio.create_task(join(program, far))
        await asyncio.gather(send(server, bytes(SIZE)), send(client, b""), client.reader.read(-1))
        assert await work is RelayOutcome.ENDED
        program.abort()


async def test_a_connection_that_breaks_before_a_byte_leaves_the_program_another_one() -> None:
    async with connected() as (client, program), connected(tls=True) as (near, far):
        work = asyncio.create_task(carry(program, near))
        await asyncio.sleep(0)
        far.abort()
        assert await work is RelayOutcome.UNUSED
        async with connected(tls=True) as (other, server):
            work = asyncio.create_task(carry(program, other))
            server.writer.write(b"\0\0\0\2hi")
            assert await client.reader.readexactly(2) == b"hi"
            server.abort()
            assert await work is RelayOutcome.BROKEN
        with pytest.raises(ConnectionResetError):
            await client.reader.readexactly(1)


async def test_a_program_that_has_gone_ends_the_other_side_at_once() -> None:
    async with carried() as (client, _, _, server, tasks):
        client.writer.write(b"x")
        assert await server.reader.readexactly(1) == b"x"
        client.abort()
        with pytest.raises(ConnectionResetError):
            await server.reader.readexactly(1)
        assert await asyncio.gather(*tasks) == [False, False]


async def test_a_frame_that_no_node_sends_ends_the_connection() -> None:
    async with connected() as (client, program), connected(tls=True) as (near, far):
        far.writer.write((FRAME_MAX_BYTES + 1).to_bytes(4))
        assert not await relay(program, near)
        with pytest.raises(ConnectionResetError):
            await client.reader.readexactly(1)


async def test_a_pace_is_kept() -> None:
    told = []

    def pace(size: int) -> float:
        told.append(size)
        return 0.02 if len(told) < 5 else 0.0

    async with connected() as (client, program), connected() as (far, server):
        work = asyncio.create_task(join(program, far, pace))
        began_s = asyncio.get_running_loop().time()
        await asyncio.gather(send(client, bytes(SIZE)), send(server, b""), server.reader.read(-1))
        assert asyncio.get_running_loop().time() - began_s >= 0.04
        assert sum(told) == SIZE
        assert await work is RelayOutcome.ENDED
