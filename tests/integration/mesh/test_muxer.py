"""One connection's streams: what those leave behind that nobody waits for any more, and which end waits for the other."""

import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest
import trio
import trio.testing
from libp2p.io.exceptions import ConnectionClosedError
from libp2p.stream_muxer.yamux.yamux import Yamux

from tests.integration.mesh import sites
from veil.cluster.mesh.meshd import muxer as meshd_muxer
from veil.cluster.mesh.meshd.host import _id_of
from veil.cluster.mesh.meshd.muxer import BoundedYamux
from veil.cluster.mesh.meshd.pool import STREAMS_PER_PEER_MAX
from veil.cluster.mesh.meshd.wire import Wire
from veil.cluster.mesh.messages import REQUEST_PROTOCOL
from veil.errors import DeadlineExceeded, MeshUnavailable, VeilError

pytestmark = pytest.mark.mesh

PROTOCOL = "/veil/test/1"
PATIENCE_S = 0.05
ENOUGH_S = 30.0
"""For what takes milliseconds, on a machine that does much else."""

GIVEN_UP = 10


def muxer(one: sites.Site, other: sites.Site) -> Any:
    """One end of the connection between two sites."""
    (connection,) = one.host._network.get_connections(_id_of(other.peer))
    return connection.muxed_conn


def places(connection: Any) -> int:
    """How many of the connection's 256 are taken."""
    return int(connection.stream_backlog_limit - connection.stream_backlog_semaphore.value)


@asynccontextmanager
async def busy(connection: Any) -> AsyncIterator[None]:
    """Others' frames are on their way for as long as the context is open."""
    async with connection._write_lock:
        yield


@pytest.mark.parametrize("mended", [True, False], ids=["", "as libp2p does it"])
def test_a_stream_that_is_given_up_while_it_opens_takes_no_place(monkeypatch, tmp_path, mended):
    """A connection has 256; without the mend, so many deadlines on a busy node are the end of it."""
    if not mended:
        monkeypatch.setattr(BoundedYamux, "open_stream", Yamux.open_stream)

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            connection = muxer(a, b)

            async def ask() -> None:
                with pytest.raises(VeilError):
                    await a.exchange.ask(b.peer, "echo/1", b"late", PATIENCE_S)

            async with busy(connection), trio.open_nursery() as nursery:
                for _ in range(GIVEN_UP):
                    nursery.start_soon(ask)
            assert (await a.exchange.ask(b.peer, "echo/1", b"in time", ENOUGH_S)).sealed == b"in time"
            if mended:
                await sites.until(lambda: places(connection) == len(connection.streams) == 1)
            else:
                assert places(connection) == len(connection.streams) == 1 + GIVEN_UP

    sites.play(scenario)


@pytest.mark.parametrize("told", [True, False], ids=["", "not told"])
def test_the_peer_hears_that_a_stream_was_given_up_however_busy_the_connection_is(monkeypatch, tmp_path, told):
    """It serves so many streams of one peer, and would refuse new ones until the connection ends."""
    if not told:
        monkeypatch.setattr(BoundedYamux, "_measure_rtt_loop", _silent)

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            await a.exchange.ask(b.peer, "echo/1", b"first", ENOUGH_S)
            async with busy(muxer(a, b)):
                with pytest.raises(VeilError):
                    await a.exchange.ask(b.peer, "echo/1", b"late", PATIENCE_S)
            await a.exchange.ask(b.peer, "echo/1", b"next", ENOUGH_S)
            if told:
                await sites.until(lambda: b.exchange._served[a.peer] == 1)
            else:
                assert b.exchange._served[a.peer] == 2

    sites.play(scenario)


async def _silent(connection: BoundedYamux) -> None:
    """libp2p's resets wait for the connection, and are forgotten when the caller is impatient."""


def test_a_task_that_reads_a_stream_ends_when_it_is_reset(tmp_path):
    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            wire = await a.host.open(b.peer, REQUEST_PROTOCOL)

            async def read() -> None:
                with pytest.raises(MeshUnavailable):
                    await wire.started()

            with trio.fail_after(ENOUGH_S):
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(read)
                    await trio.testing.wait_all_tasks_blocked()
                    await wire.reset()

    sites.play(scenario)


def test_a_reset_that_cannot_be_sent_does_not_hide_the_connections_end(monkeypatch, tmp_path):
    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            connection, tried = muxer(a, b), trio.Event()

            async def broken(data: bytes) -> None:
                tried.set()
                raise ConnectionClosedError("reset by peer")

            wire = await a.host.open(b.peer, REQUEST_PROTOCOL)
            monkeypatch.setattr(connection.secured_conn, "write", broken)
            await wire.reset()
            await tried.wait()
            await b.host.cut_off(a.peer)
            await sites.until(lambda: connection.is_closed)

    sites.play(scenario)


def test_what_came_on_a_stream_that_was_reset_is_not_kept(tmp_path):
    """The connection would end over bytes that this node itself did not want any more."""

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            given = trio.Event()

            async def give(wire: Wire) -> None:
                await wire.write_bytes(bytes(200_000))
                given.set()
                await wire.started()

            b.host.serve(PROTOCOL, give)
            wire = await a.host.open(b.peer, PROTOCOL)
            await given.wait()
            connection = muxer(a, b)
            await sites.until(lambda: sum(map(len, connection.stream_buffers.values())) == 200_000)
            await wire.reset()
            await sites.until(lambda: not connection.streams and not muxer(b, a).streams)
            assert not connection.stream_buffers

    sites.play(scenario)


@pytest.mark.parametrize("mended", [True, False], ids=["", "as libp2p does it"])
def test_what_a_node_reads_does_not_wait_for_what_it_writes(monkeypatch, tmp_path, mended):
    """A new stream is answered. If that waited until the peer reads, two nodes that send each other much would both wait."""
    if not mended:
        monkeypatch.setattr(BoundedYamux, "handle_incoming", Yamux.handle_incoming)

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            heard = trio.Event()

            async def listen(wire: Wire) -> None:
                await wire.started()
                heard.set()

            a.host.serve(PROTOCOL, listen)
            wire = await b.host.open(a.peer, PROTOCOL)
            async with busy(muxer(a, b)), trio.open_nursery() as nursery:
                nursery.start_soon(b.host.open, a.peer, PROTOCOL)
                await sites.until(lambda: len(muxer(a, b).streams) == 2)
                await wire.write_bytes(b"more")
                with trio.move_on_after(ENOUGH_S if mended else 0.5):
                    await heard.wait()
                nursery.cancel_scope.cancel()
            assert heard.is_set() is mended

    sites.play(scenario)


def test_a_request_right_after_a_connection_ended_is_sent_over_the_next(tmp_path):
    """libp2p tells of the end a moment later, on a busy node seconds later."""

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):
            connection = muxer(a, b)
            await muxer(b, a).secured_conn.close()
            await sites.until(lambda: connection.is_closed)
            assert (await a.exchange.ask(b.peer, "echo/1", b"x", ENOUGH_S)).sealed == b"x"

    sites.play(scenario)


@pytest.mark.parametrize("examined", [True, False], ids=["", "not examined"])
def test_a_peer_that_comes_back_is_not_waited_for_on_the_connection_that_it_lost(monkeypatch, tmp_path, examined):
    """Neither end was told: the peer lost its power, or its router has another address."""
    monkeypatch.setattr(meshd_muxer, "ECHO_TIMEOUT_S", 0.2 if examined else math.inf)

    async def scenario():
        async with sites.connected_sites(tmp_path, 2) as (a, b):

            async def ask() -> None:
                with suppress(MeshUnavailable):
                    await a.exchange.ask(b.peer, "echo/1", b"lost", 60.0)

            async with busy(muxer(b, a)), trio.open_nursery() as nursery:
                for _ in range(STREAMS_PER_PEER_MAX):
                    nursery.start_soon(ask)
                await sites.until(lambda: a.pools[0]._limits[b.peer].available_tokens == 0)
                await b.host.dial(a.peer, *a.host.addresses())
                answered = False
                with suppress(DeadlineExceeded):
                    await a.exchange.ask(b.peer, "echo/1", b"x", ENOUGH_S if examined else 0.5)
                    answered = True
                nursery.cancel_scope.cancel()
            assert answered is examined

    sites.play(scenario)
