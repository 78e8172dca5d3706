"""Passes bytes between two connections, as they come.

Between two nodes they travel in frames. A frame's head of four bytes says how many bytes follow; 0 ends one direction. So each
direction ends by itself, as in TCP and unlike in TLS, and the connection can be used again when both have ended.

Whatever is read is written on at once, so all connections share the memory that they read to. Nothing is copied on the way but by
TLS, and no task has to wake up.
"""

import asyncio
import socket
import struct
from collections.abc import Callable
from enum import Enum, auto
from typing import NamedTuple, cast

HEAD_BYTES = 4
RECORD_BYTES = 1 << 14
"""No record of TLS is larger than this."""

CHUNK_BYTES = 16 * RECORD_BYTES - HEAD_BYTES
"""What is read at a time: with its head it fills records."""

FRAME_MAX_BYTES = 1 << 18
LIMIT_BYTES = 1 << 16
"""What a stream holds before its sender has to wait."""

FULL_MAX = 256
"""How many connections with slow receivers may each have a chunk waiting. While there are more, all read a record at a time."""

_NO_LINGER = struct.pack("ii", 1, 0)
"""This value of SO_LINGER makes the kernel drop unsent data and reset the connection (socket(7))."""

Failed = (OSError, EOFError)
"""A connection may end with these errors."""


class Stream(NamedTuple):
    """One connection."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    def abort(self) -> None:
        """Ends the connection at once by a reset, so that the other end notices that it was no orderly end.

        Does nothing if it has ended.
        """
        connection = self.writer.get_extra_info("socket")
        if connection is None or connection.fileno() < 0:
            return  # asyncio fails if it has just closed one itself
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)
        self.writer.transport.abort()

    async def close(self) -> None:
        self.writer.close()
        try:
            await self.writer.wait_closed()
        except Failed:
            return

    def read_buffered(self) -> bytes:
        """Reads and returns bytes that have already arrived, without waiting; empty if there are none."""
        reading = self.reader.read(LIMIT_BYTES)
        try:
            reading.send(None)
        except StopIteration as finished:
            return cast(bytes, finished.value)
        reading.close()  # it would have to wait
        return b""


class RelayOutcome(Enum):
    """How the passing of bytes between two connections ended."""

    ENDED = auto()
    """Both directions ended in order."""

    BROKEN = auto()
    """Both connections are gone."""

    UNUSED = auto()
    """The far connection broke before a byte had gone either way. The program has noticed nothing, and can have another one."""


async def relay(program: Stream, shared: Stream) -> bool:
    """Passes bytes between a program's plain connection and one between two nodes.

    True if the latter can be used again; else both are gone.
    """
    outcome = await carry(program, shared)
    if outcome is RelayOutcome.UNUSED:
        program.abort()
    return outcome is RelayOutcome.ENDED


async def carry(program: Stream, shared: Stream) -> RelayOutcome:
    """Passes bytes as :func:`relay` does, for a program that can be led elsewhere if the far connection was unused."""
    outcome = await _run(_Program(program), _Shared(shared))
    if outcome is RelayOutcome.ENDED:
        await program.close()
    return outcome


async def join(program: Stream, far: Stream, pace: Callable[[int], float] | None = None) -> RelayOutcome:
    """Passes bytes between two plain connections, and ends both.

    ``pace`` gets each count of bytes, and returns how long to pause.
    """
    outcome = await _run(_Program(program, pace), _Program(far, pace))
    if outcome is RelayOutcome.ENDED:
        await program.close()
        await far.close()
    return outcome


class _Room:
    """Holds the memory that all connections read into. The first bytes are left free for a frame's head."""

    def __init__(self) -> None:
        self.full = 0
        self.renew()

    def renew(self) -> None:
        self.frame = memoryview(bytearray(HEAD_BYTES + CHUNK_BYTES))

    def memory_for_read(self) -> memoryview:
        """Returns the memory for one read: only a record's worth while too many connections are full."""
        return self.frame if self.full <= FULL_MAX else self.frame[:RECORD_BYTES]


_ROOM = _Room()


class _End(asyncio.BufferedProtocol):
    """Passes one connection's bytes to the ``other`` end. It replaces the stream's protocol until :meth:`give_back`."""

    def __init__(self, stream: Stream, pace: Callable[[int], float] | None = None) -> None:
        self.stream = stream
        self.transport = cast(asyncio.Transport, stream.writer.transport)
        self.other: _End
        self.done: asyncio.Future[None]
        self.is_lost = self.transport.is_closing()
        self.has_ended = False
        self.has_spoken = False
        self.is_full = False
        self._pace = pace
        self._before = self.transport.get_protocol()
        self._holds = 0

    def take(self) -> None:
        self.transport.set_protocol(self)
        self.transport.set_write_buffer_limits(LIMIT_BYTES)

    def begin(self) -> None:
        """Passes on what the stream has already buffered, before anything else."""
        while held := memoryview(self.stream.read_buffered()):
            self.is_read(held)
        if self.stream.reader.at_eof():
            self.eof_received()

    def give_back(self) -> None:
        self.transport.set_protocol(self._before)
        self.transport.resume_reading()

    # what it reads

    def is_read(self, data: memoryview) -> None:
        """Passes on ``data``, which was read from this connection."""
        raise NotImplementedError

    def is_over(self) -> None:
        """Notes that nothing more comes from this end, and tells the other end."""
        self.has_spoken = True
        self.has_ended = True
        self.other.write_end()
        self.look()

    def hold(self) -> None:
        """Stops reading until :meth:`go_on` has been called as often as this method."""
        self._holds += 1
        self.transport.pause_reading()

    def go_on(self) -> None:
        self._holds -= 1
        if not self._holds:
            self.transport.resume_reading()

    def count(self, size: int) -> None:
        """Notes that ``size`` bytes were written on, and pauses if the pace says so."""
        self.has_spoken = True
        if self._pace is not None and (wait_s := self._pace(size)) > 0:
            self.hold()
            asyncio.get_running_loop().call_later(wait_s, self.go_on)

    def look(self) -> None:
        """Sets ``done`` once a connection is lost, or everything was given to the kernel, or nearly so."""
        is_through = all(end.has_ended and not end.is_full for end in (self, self.other))
        if (self.is_lost or is_through) and not self.done.done():
            self.done.set_result(None)

    # what it is given to write

    def write_frame(self, frame: memoryview) -> None:
        """Writes ``frame``, whose first HEAD_BYTES are free for a head."""
        raise NotImplementedError

    def write(self, data: memoryview) -> None:
        self.transport.write(data)

    def write_end(self) -> None:
        raise NotImplementedError

    # calls from the event loop

    def pause_writing(self) -> None:
        self.is_full = True
        _ROOM.full += 1
        self.other.hold()

    def resume_writing(self) -> None:
        self.empty()
        self.other.go_on()
        self.look()

    def empty(self) -> None:
        """Notes that no bytes wait to be written."""
        _ROOM.full -= self.is_full
        self.is_full = False

    def connection_lost(self, exc: Exception | None) -> None:
        self._before.connection_lost(exc)
        self.break_off()

    def break_off(self) -> None:
        self.is_lost = True
        self.look()


class _Program(_End):
    """Serves a plain connection, whose data ends when the program closes its half."""

    def get_buffer(self, sizehint: int) -> memoryview:
        return _ROOM.memory_for_read()[HEAD_BYTES:]

    def buffer_updated(self, nbytes: int) -> None:
        self.other.write_frame(_ROOM.frame[: HEAD_BYTES + nbytes])
        self.count(nbytes)

    def is_read(self, data: memoryview) -> None:
        for start in range(0, len(data), CHUNK_BYTES):
            piece = data[start : start + CHUNK_BYTES]
            _ROOM.frame[HEAD_BYTES : HEAD_BYTES + len(piece)] = piece
            self.buffer_updated(len(piece))

    def eof_received(self) -> bool:
        if not self.has_ended:
            self.is_over()
        return True

    def write_frame(self, frame: memoryview) -> None:
        self.write(frame[HEAD_BYTES:])

    def write(self, data: memoryview) -> None:
        super().write(data)
        if self.transport.get_write_buffer_size():  # it keeps the very memory that it could not send, and no copy
            _ROOM.renew()

    def write_end(self) -> None:
        if not self.transport.is_closing():
            self.transport.write_eof()


class _Shared(_End):
    """Serves the connection to another node, which carries frames."""

    def __init__(self, stream: Stream) -> None:
        super().__init__(stream)
        self._head = bytearray()
        self._left = 0
        self._next = bytearray()

    def get_buffer(self, sizehint: int) -> memoryview:
        return _ROOM.memory_for_read()

    def buffer_updated(self, nbytes: int) -> None:
        self.is_read(_ROOM.frame[:nbytes])

    def is_read(self, data: memoryview) -> None:
        while data and not self.is_lost:
            if self._left:
                piece = data[: self._left]
                self._left -= len(piece)
                self.other.write(piece)
                self.count(len(piece))
            elif self.has_ended:
                piece = data
                self._keep(piece)
            else:
                piece = data[: HEAD_BYTES - len(self._head)]
                self._head += piece
                self._begin_frame()
            data = data[len(piece) :]

    def _begin_frame(self) -> None:
        if len(self._head) < HEAD_BYTES:
            return
        self.has_spoken = True
        self._left = int.from_bytes(self._head)
        self._head.clear()
        if self._left > FRAME_MAX_BYTES:
            self.break_off()
        elif not self._left:
            self.is_over()

    def _keep(self, data: memoryview) -> None:
        """Keeps bytes for the connection's next use, which begins only after both directions have ended."""
        self._next += data
        if len(self._next) > CHUNK_BYTES:
            self.break_off()

    def give_back(self) -> None:
        super().give_back()
        if self._next:
            self.stream.reader.feed_data(bytes(self._next))

    def eof_received(self) -> None:
        self.break_off()

    def write_frame(self, frame: memoryview) -> None:
        frame[:HEAD_BYTES] = (len(frame) - HEAD_BYTES).to_bytes(HEAD_BYTES)
        self.write(frame)

    def write_end(self) -> None:
        self.transport.write(bytes(HEAD_BYTES))


async def _run(near: _End, far: _End) -> RelayOutcome:
    """Passes bytes until both directions have ended, or one connection has."""
    ends = near, far
    near.other = far
    far.other = near
    near.done = asyncio.get_running_loop().create_future()
    far.done = near.done
    outcome = RelayOutcome.BROKEN
    try:
        if not near.is_lost and not far.is_lost:
            for end in ends:
                end.take()
            for end in ends:
                end.begin()
            await near.done
        outcome = _outcome(near, far)
    finally:
        for end in ends:
            end.empty()
        if outcome is RelayOutcome.BROKEN:
            near.stream.abort()
        if outcome is not RelayOutcome.ENDED:
            far.stream.abort()
    for end in ends:
        if not end.transport.is_closing():
            end.give_back()
    return outcome


def _outcome(near: _End, far: _End) -> RelayOutcome:
    if not near.is_lost and not far.is_lost:
        return RelayOutcome.ENDED
    return RelayOutcome.BROKEN if near.is_lost or near.has_spoken or far.has_spoken else RelayOutcome.UNUSED
