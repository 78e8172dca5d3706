"""Adds limits to libp2p's yamux, and removes its waits: 0.8.1 neither limits a peer's streams nor enforces the window.

A peer that ignores the receive window is only warned of in libp2p's log, and its bytes are kept: one stream that nobody reads
would take all memory. Both bounds are far above what a Veil peer uses, so crossing one ends the connection or the stream.

Three settings make a blob twice as fast. A writer whose window is used up sleeps 10 ms at a time, so the window is large from
the first read. A frame of 64 KB does not fit into one Noise message, and the rest of it costs a second one. And credit is
given when half the window is used, as go-yamux does, not with each read.

A small message on an open stream passes without a turn for other tasks (:mod:`veil.cluster.mesh.meshd.turns`). All else, such as
a full window or a stream's end, is left to libp2p.

Every exchange has a deadline, so streams are given up at any moment. libp2p keeps something of each that is cancelled while it
opens or resets: its place among the connection's 256, a task that reads for ever, or the peer's end. On a busy node they add up
until nothing passes any more, and only a restart helps. Here nothing stays.

Methods of libp2p are replaced, some of them private (`_write_frame`, `_read_data_body`, `_measure_rtt_loop`,
`_finalize_stream_locked`, `_sweep_stale_streams`, a stream's `_auto_tune_and_send_window_update`): its exact version is pinned
and looked at when a host is made, and `make test-interop` shows that others still understand it.
"""

import logging
import math
import struct
from contextlib import nullcontext, suppress
from typing import Any

import trio
from libp2p.io.exceptions import ConnectionClosedError, IncompleteReadError
from libp2p.network.connection.swarm_connection import SwarmConn
from libp2p.stream_muxer import muxer_multistream
from libp2p.stream_muxer.yamux import yamux
from libp2p.stream_muxer.yamux.yamux import Yamux, YamuxStream

from veil.base.settings.groups import MeshLimits
from veil.cluster.mesh.meshd.readahead import BufferedSession
from veil.cluster.mesh.meshd.turns import QuickLock
from veil.cluster.mesh.meshd.wire import libp2p_errors
from veil.errors import ConfigInvalid, MeshUnavailable

logger = logging.getLogger(__name__)

LIBP2P_VERSION = "0.8.1"
"""The version of libp2p whose private methods are replaced here and in :mod:`veil.cluster.mesh.meshd.host`."""

WINDOW_BYTES = 2 * 1024 * 1024
"""How much a peer may send on a stream before it hears that some was read: a piece of a blob and the next."""

FRAME_MAX_BYTES = 65_519
"""The size of the largest frame with its header: the most that one Noise message holds besides its tag."""

DATA_TIMEOUT_S = 30.0
"""How long a frame may take from its header to its last byte; libp2p's figure."""

WRITE_TIMEOUT_S = 10.0
"""A connection that accepts no byte for this long is ended."""

ECHO_TIMEOUT_S = 10.0
"""How long a peer that has made another connection may take to answer on one that it had before."""

UNREAD_CHECK_BYTES = 1024 * 1024
"""How much comes in between two looks at what is unread."""


class BoundedYamux(Yamux):
    """Multiplexes the streams of one connection, within limits."""

    limits = MeshLimits()
    """The limits hold for the whole process, because libp2p makes the instances and does not tell them their host."""

    streams_lock: Any
    _write_lock: Any
    _unchecked_bytes = 0

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self.streams_lock = QuickLock()
        self._write_lock = QuickLock()
        self._later, self._due = trio.open_memory_channel[tuple[bytes, YamuxStream | None]](math.inf)
        """The frames that no task waits for, each with the stream that ends with it."""
        self._reader: trio.lowlevel.Task | None = None
        self._examined = False

    async def _measure_rtt_loop(self) -> None:
        """Writes the frames that no task waits for, for as long as the connection lives.

        libp2p has its pings here: with 30 peers they would cost as much as membership, and are only to size windows.
        """
        async for frame, ended in self._due:
            with suppress(MeshUnavailable), libp2p_errors("writing a frame"):
                await self._write_frame(frame)
            if ended is not None:
                await self._finalize_stream(ended, fully_closed=True)

    async def examine(self) -> None:
        """Ends the connection if the peer does not answer on it.

        A peer that lost its power has forgotten the connection, and a peer's router may have changed its address. Exchanges on it
        would wait until their deadlines, and hold up those that come after them.
        """
        if self._examined:
            return
        self._examined = True
        self._ping_event = trio.Event()
        self._later.send_nowait((struct.pack(yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_PING, yamux.FLAG_SYN, 0, 0), None))
        with trio.move_on_after(ECHO_TIMEOUT_S) as waiting:
            await self._ping_event.wait()
        self._examined = False
        if waiting.cancelled_caught:
            await self.secured_conn.close()

    async def handle_incoming(self) -> None:
        self._reader = trio.lowlevel.current_task()
        await super().handle_incoming()

    async def _write_frame(self, data: bytes) -> None:
        """Writes all of ``data`` or, if the caller is cancelled while it waits for others' frames, nothing.

        libp2p's method can be cancelled once Noise has counted the message and before TCP has all of it, and then the other end
        can decrypt nothing any more: each expired deadline would cost a connection, and a busy node all of them.

        The task that reads the connection leaves its answers for later. If it waited until the peer takes them, two nodes that
        send each other much would both wait, and neither read.
        """
        if trio.lowlevel.current_task() is self._reader:
            self._later.send_nowait((data, None))
            return
        async with self._write_lock:
            with trio.CancelScope(deadline=trio.current_time() + WRITE_TIMEOUT_S, shield=True) as writing:
                await self.secured_conn.write(data)
        if writing.cancelled_caught:
            await self.secured_conn.close()
            raise ConnectionClosedError(f"a peer read nothing for {WRITE_TIMEOUT_S} s")
        await trio.lowlevel.checkpoint_if_cancelled()

    async def read_stream(self, stream_id: int, n: int = -1) -> bytes:
        """Returns up to ``n`` bytes. It needs no lock, because nothing is awaited between a look at the buffer and its change."""
        stream = self.streams.get(stream_id)
        while stream is not None and n > 0 and not (stream.closed or stream.recv_closed or stream.reset_received):
            if buffer := self.stream_buffers[stream_id]:
                data = bytes(memoryview(buffer)[:n])
                del buffer[:n]
                return data
            if self.stream_events[stream_id].is_set():
                self.stream_events[stream_id] = trio.Event()
            await self.stream_events[stream_id].wait()
        return await super().read_stream(stream_id, n)

    async def open_stream(self) -> Any:
        """Returns a new stream. If the caller is cancelled, nothing of the stream remains."""
        await self.stream_backlog_semaphore.acquire()
        stream = YamuxStream(self.next_stream_id, self, True)
        stream._owns_backlog_slot = True
        stream.target_recv_window = WINDOW_BYTES
        self.next_stream_id += 2
        self.streams[stream.stream_id] = stream
        self.stream_buffers[stream.stream_id] = bytearray()
        self.stream_events[stream.stream_id] = trio.Event()
        try:
            if self.event_shutting_down.is_set():
                raise ConnectionClosedError("the connection has ended")
            await self._write_frame(_control_frame(stream, yamux.FLAG_SYN))
        except BaseException:
            self.give_up(stream)
            raise
        return stream

    def give_up(self, stream: YamuxStream) -> None:
        """Ends ``stream`` at once, also for a task that reads it. The peer is told when the connection takes another frame."""
        stream.closed = True
        stream.send_closed = True
        stream.recv_closed = True
        stream.reset_received = True
        if stream.stream_id in self.stream_events:
            self.stream_events[stream.stream_id].set()
        self._finalize_stream_locked(stream, fully_closed=False)
        self._later.send_nowait((_control_frame(stream, yamux.FLAG_RST), stream))

    def _finalize_stream_locked(self, stream: YamuxStream, *, fully_closed: bool) -> None:
        """Also drops the unread bytes of a stream that was reset. libp2p would keep them for a minute and more."""
        if stream.reset_received and stream.stream_id in self.stream_buffers:
            self.stream_buffers[stream.stream_id].clear()
        super()._finalize_stream_locked(stream, fully_closed=fully_closed)

    def _sweep_stale_streams(self, now: float | None = None) -> int:
        """Also removes the events that readers of ended streams have left."""
        for stream_id in self.stream_events.keys() - self.streams.keys():
            del self.stream_events[stream_id]
        return super()._sweep_stale_streams(now)

    async def accept_stream(self) -> Any:
        """Returns the next stream that is within the limit, and resets the others."""
        while True:
            stream: Any = await super().accept_stream()
            if sum(not other.is_initiator for other in list(self.streams.values())) <= self.limits.streams:
                stream.target_recv_window = WINDOW_BYTES
                return stream
            await stream.reset()

    async def _read_data_body(self, length: int) -> bytes:
        self._unchecked_bytes += length
        if self._unchecked_bytes >= UNREAD_CHECK_BYTES:
            self._unchecked_bytes = 0
            unread_bytes = length + sum(len(buffer) for buffer in self.stream_buffers.values())
            if unread_bytes > self.limits.unread_mib * 1024**2:
                logger.warning("a peer sent %d unrequested bytes; closing its connection", unread_bytes)
                raise trio.TooSlowError  # what libp2p ends a connection for
        has_come = isinstance(self.secured_conn, BufferedSession) and self.secured_conn.holds(length)
        with nullcontext() if has_come else trio.fail_after(DATA_TIMEOUT_S):
            data: bytes = await self.secured_conn.read(length)
        if len(data) < length:
            raise IncompleteReadError(f"a frame of {length} bytes ends after {len(data)}")
        return data


def check_version(found: str) -> None:
    """Raises ConfigInvalid for a libp2p of another version: what is replaced might not be there, or not be all."""
    if found != LIBP2P_VERSION:
        raise ConfigInvalid(
            f"libp2p {found} is installed, and the mesh was made for {LIBP2P_VERSION}",
            hint=f"pip install libp2p=={LIBP2P_VERSION}",
        )


def _control_frame(stream: YamuxStream, flag: int) -> bytes:
    return struct.pack(yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_WINDOW_UPDATE, flag, stream.stream_id, 0)


async def _reset(stream: YamuxStream) -> None:
    """Ends a stream without waiting for the connection. libp2p's method tells the peer nothing if the caller times out first."""
    connection: Any = stream.conn
    if not stream.reset_received:
        connection.give_up(stream)


async def _new_stream(connection: SwarmConn) -> Any:
    """Returns a stream that the caller has to end. libp2p's method loses it if the caller is cancelled just after the opening."""
    stream = await connection.muxed_conn.open_stream()
    with trio.CancelScope(shield=True):
        return await connection._add_stream(stream)


async def _credit(stream: YamuxStream, *, bytes_read: int = 0) -> None:
    """Gives the peer new credit once half of the window is used.

    libp2p's method gives it with each read of a small message, which costs as much as the message.
    """
    buffered = len(stream.conn.stream_buffers.get(stream.stream_id, b""))
    missing = stream.target_recv_window - stream.recv_window - buffered
    if missing >= stream.target_recv_window // 2:
        stream.recv_window += missing
        await stream.send_window_update(missing)


_write_in_frames = YamuxStream.write


async def _write(stream: YamuxStream, data: bytes) -> None:
    """Sends what fits into one frame and the window without libp2p's locks."""
    if stream.closed or stream.send_closed or not 0 < len(data) <= min(stream.send_window, FRAME_MAX_BYTES - yamux.HEADER_SIZE):
        await _write_in_frames(stream, data)
        return
    stream.send_window -= len(data)
    await stream.conn._write_frame(
        struct.pack(yamux.YAMUX_HEADER_FORMAT, 0, yamux.TYPE_DATA, 0, stream.stream_id, len(data)) + data
    )


yamux.MAX_MESSAGE_SIZE = FRAME_MAX_BYTES

setattr(YamuxStream, "_auto_tune_and_send_window_update", _credit)  # noqa: B010 (it is private)
setattr(YamuxStream, "write", _write)  # noqa: B010 (it is a method)
setattr(YamuxStream, "reset", _reset)  # noqa: B010 (it is a method)
setattr(SwarmConn, "new_stream", _new_stream)  # noqa: B010 (it is a method)

# libp2p 0.8.1 makes a Yamux of its own for this protocol, whatever class its host is given.
setattr(muxer_multistream, "Yamux", BoundedYamux)  # noqa: B010 (the module does not export the name)
