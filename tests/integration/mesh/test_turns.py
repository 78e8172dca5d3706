"""What small messages cost in turns and writes, and the socket calls that save them."""

import socket

import pytest
import trio

from tests.integration.mesh import sites
from veil.cluster.mesh.meshd.readahead import QuickTcp
from veil.cluster.mesh.meshd.turns import receive_some, send_all

pytestmark = pytest.mark.mesh

REQUESTS = 50


class Turns(trio.abc.Instrument):
    count = 0

    def before_task_step(self, task) -> None:
        self.count += 1


def test_a_request_takes_a_turn_of_each_reader_and_each_end(tmp_path):
    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            await a.exchange.ask(b.peer, "echo/1", b"opens the stream", 30)
            trio.lowlevel.add_instrument(turns := Turns())
            for _ in range(REQUESTS):
                await a.exchange.ask(b.peer, "echo/1", bytes(1500), 30)
            assert turns.count < 5 * REQUESTS

    sites.play(scenario)


@pytest.mark.parametrize("size_bytes", [0, 1500])
def test_a_small_content_is_pushed_and_answered_in_one_write_each(tmp_path, monkeypatch, size_bytes):
    writes, write = [], QuickTcp.write

    async def counted(self, data):
        writes.append(data)
        await write(self, data)

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            await a.transfer.push(a.store.put(b"opens the stream"), b.peer, 30)
            monkeypatch.setattr(QuickTcp, "write", counted)
            digest = a.store.put(bytes(size_bytes))
            await a.transfer.push(digest, b.peer, 30)
            assert b.store.read(digest) == bytes(size_bytes)
            assert len(writes) == 2

    sites.play(scenario)


def test_more_than_the_kernel_accepts_at_once_arrives_whole():
    async def scenario():
        one, other = trio.socket.socketpair()
        data, got = bytes(range(256)) * 4096, b""
        with one, other:
            one.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(send_all, one, data)
                while len(got) < len(data):
                    got += await receive_some(other)
        assert got == data

    sites.play(scenario)


def test_a_socket_that_was_closed_here_says_so():
    async def scenario():
        one, other = trio.socket.socketpair()
        with other:
            one.close()
            with pytest.raises(trio.ClosedResourceError):
                await receive_some(one)
            with pytest.raises(trio.ClosedResourceError):
                await send_all(one, b"x")
            assert await receive_some(other) == b""

    sites.play(scenario)
