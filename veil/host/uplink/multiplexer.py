"""Carries many flows, each a TCP connection or the datagrams of one sender to one target, over one stream.

Neither end trusts the other. A sender needs credit for each byte of a connection, so a slow program holds up no other, and
reading the stream never waits. Datagrams without room are dropped. Flows end with the stream; new ones wait for the next.
"""

import asyncio
import contextlib
import itertools
import socket
from collections.abc import Awaitable, Callable, Coroutine
from functools import partial

from veil.host.uplink.frames import (
    BODY_MAX_BYTES,
    CREDIT,
    DATA,
    END,
    OPEN,
    RESET,
    TCP,
    FlowTarget,
    UplinkBroken,
    frame,
    take_frames,
    target_in,
)
from veil.host.uplink.sockets import readable, reset, writable

HOLD_S = 60.0
"""How long a new flow waits for a stream, and then for its target."""

FLOWS_MAX = 1024
SENDERS_MAX = 128
"""How many flows of datagrams one end opens. A further one replaces the one that was silent longest."""

SILENT_S = 120.0
DNS_SILENT_S = 10.0
"""A flow of datagrams ends after such a silence. A resolver uses a new flow for each question."""

HELD_DATAGRAMS_MAX = 16

WINDOW_FIRST_BYTES = 1 << 14
WINDOW_MAX_BYTES = 1 << 21
"""The first and the largest window: how many bytes of one connection may be under way.

The window grows while the program reads large pieces.
"""

UNSENT_MAX_BYTES = 1 << 21
"""The stream is given up when this much waits to be sent. Only answers to an end that does not read can pile up so far."""

Dial = Callable[[FlowTarget], Awaitable[socket.socket]]
"""Such a function returns a connected socket that does not block. It raises OSError, also to refuse."""


class FlowBudget:
    """Holds what is left for the multiplexers that share it: flows, and bytes by which their windows may grow."""

    def __init__(self, flows: int = 4 * FLOWS_MAX, window_bytes: int = 32 << 20) -> None:
        self.flows = flows
        self.window_bytes = window_bytes


class _Flow:
    task: asyncio.Task[None]

    def __init__(self, number: int, target: FlowTarget, own: socket.socket | None = None) -> None:
        self.number = number
        self.target = target
        self.socket = own
        self.credit = WINDOW_FIRST_BYTES
        self.granted = WINDOW_FIRST_BYTES
        self.window = WINDOW_FIRST_BYTES
        """How much this end may still send, how much the other end may, and the other end's whole window."""
        self.inbox = bytearray()
        self.arrived = asyncio.Event()
        self.credited = asyncio.Event()
        self.has_ended = False
        self.is_broken = False
        self.is_complete = False
        self.held: list[bytes] = []
        self.deliver: Callable[[bytes], object] = self.hold

    def hold(self, datagram: bytes) -> None:
        if len(self.held) < HELD_DATAGRAMS_MAX and sum(map(len, self.held)) < WINDOW_FIRST_BYTES:
            self.held.append(datagram)


class Multiplexer:
    """Runs one end of an uplink. ``on_notice`` gets kind and body of each frame that belongs to no flow.

    ``before_sending`` is called before a program's bytes are sent.
    """

    def __init__(
        self,
        dial: Dial,
        on_notice: Callable[[int, bytes], None],
        *,
        is_host: bool,
        budget: FlowBudget | None = None,
        before_sending: Callable[[], None] = lambda: None,
    ) -> None:
        self._dial = dial
        self._on_notice = on_notice
        self._before_sending = before_sending
        self._parity = int(is_host)
        self._numbers = itertools.count(self._parity, 2)
        self._budget = budget or FlowBudget()
        self._flows: set[_Flow] = set()
        self._open: dict[int, _Flow] = {}
        """The flows that the other end knows."""
        self._senders: dict[tuple[tuple[str, int], FlowTarget], _Flow] = {}
        self._received = bytearray()
        self._attached = asyncio.Event()
        self._turn = asyncio.Lock()
        self.writer: asyncio.StreamWriter | None = None

    # the stream

    def attach(self, writer: asyncio.StreamWriter) -> None:
        """Uses this stream in place of any other. The caller gives what it reads to :meth:`feed`."""
        self.detach()
        self.writer = writer
        self._attached.set()

    def detach(self) -> None:
        """Ends the stream and its flows."""
        if self.writer is not None:
            self.writer.transport.abort()
        self.writer = None
        self._attached.clear()
        self._received.clear()
        while self._open:
            self._open.popitem()[1].task.cancel()

    def close(self) -> None:
        """Ends the stream and all flows, also those that wait for a stream."""
        self.detach()
        for flow in self._flows:
            flow.task.cancel()

    def send(self, kind: int, body: bytes = b"", number: int = 0) -> None:
        """Sends a frame if there is a stream."""
        if self.writer is not None and not self.writer.is_closing():
            self.writer.write(frame(kind, number, body))
            if self.writer.transport.get_write_buffer_size() > UNSENT_MAX_BYTES:
                self.detach()

    def feed(self, data: bytes) -> None:
        """Handles bytes of the stream. Raises UplinkBroken."""
        self._received += data
        for kind, number, body in take_frames(self._received):
            if kind == OPEN:
                self._on_open(number, target_in(body))
            elif kind not in (DATA, END, RESET, CREDIT):
                self._on_notice(kind, body)
            elif number in self._open:
                self._on_frame(self._open[number], kind, body)

    def _on_open(self, number: int, target: FlowTarget) -> None:
        if number % 2 == self._parity or number in self._open:
            raise UplinkBroken("a new flow has a number that is not free")
        if self._start(flow := _Flow(number, target), self._answer):
            self._open[number] = flow
        else:
            self.send(RESET, number=number)

    def _on_frame(self, flow: _Flow, kind: int, body: bytes) -> None:
        if kind == RESET:
            self._open.pop(flow.number).task.cancel()
        elif kind == CREDIT:
            flow.credit = min(flow.credit + int.from_bytes(body[:4]), WINDOW_MAX_BYTES)
            flow.credited.set()
            return
        elif kind == END:
            flow.has_ended = True
        elif flow.target.protocol != TCP:
            with contextlib.suppress(OSError):
                flow.deliver(body)
        elif len(body) > flow.granted or flow.has_ended:
            raise UplinkBroken("a flow has sent more than it may")
        else:
            flow.granted -= len(body)
            flow.inbox += body
        flow.arrived.set()

    # flows

    def carry(self, target: FlowTarget, connection: socket.socket) -> None:
        """Takes over an accepted connection. It is reset if it cannot be carried."""
        if not self._start(_Flow(next(self._numbers), target, connection), self._ask):
            reset(connection)

    def carry_datagram(self, target: FlowTarget, listener: socket.socket, sender: tuple[str, int], data: bytes) -> None:
        """Sends a datagram that ``listener`` has received. Answers go back the same way."""
        flow = self._senders.pop((sender, target), None)
        if flow is None or flow not in self._flows:
            if len(self._senders) >= SENDERS_MAX:
                self._senders.pop(next(iter(self._senders))).task.cancel()
            if not self._start(flow := _Flow(next(self._numbers), target), self._ask):
                return
        flow.deliver = lambda answer: listener.sendto(answer, sender)
        self._senders[sender, target] = flow
        if flow.number in self._open:
            self._send_datagram(flow, data)
        else:
            flow.hold(data)

    def _start(self, flow: _Flow, run: Callable[[_Flow], Coroutine[None, None, None]]) -> bool:
        async def until_it_fails() -> None:
            try:
                await run(flow)
            except* OSError:
                flow.is_broken = True

        if len(self._flows) >= FLOWS_MAX or self._budget.flows <= 0:
            return False
        self._budget.flows -= 1
        self._flows.add(flow)
        flow.task = asyncio.create_task(until_it_fails())
        flow.task.add_done_callback(partial(self._finish, flow))
        return True

    def _finish(self, flow: _Flow, _: object) -> None:
        self._flows.remove(flow)
        self._budget.flows += 1
        self._budget.window_bytes += flow.window - WINDOW_FIRST_BYTES
        if self._open.get(flow.number) is flow:
            del self._open[flow.number]
            if not flow.is_complete:
                self.send(RESET, number=flow.number)
        if flow.socket is None:
            return
        if flow.inbox:  # what a server sent just before its reset
            with contextlib.suppress(OSError):
                flow.socket.send(flow.inbox)
        flow.inbox.clear()
        if flow.is_complete:
            flow.socket.close()
        else:
            reset(flow.socket)

    def _send_for_flow(self, flow: _Flow, kind: int, body: bytes = b"") -> None:
        if self._open.get(flow.number) is flow:
            self.send(kind, body, flow.number)

    async def _ask(self, flow: _Flow) -> None:
        """Runs a flow that begins here."""
        async with asyncio.timeout(HOLD_S):
            while self.writer is None:
                await self._attached.wait()
        self._open[flow.number] = flow
        self._send_for_flow(flow, OPEN, flow.target.packed())
        if flow.socket is not None:
            await self._relay(flow, flow.socket)
            return
        while flow.held:
            self._send_datagram(flow, flow.held.pop(0))
        while True:
            flow.arrived.clear()
            async with asyncio.timeout(DNS_SILENT_S if flow.target.port == 53 else SILENT_S):
                await flow.arrived.wait()

    async def _answer(self, flow: _Flow) -> None:
        """Runs a flow that the other end has opened."""
        async with asyncio.timeout(HOLD_S):
            sock = await self._dial(flow.target)
            flow.socket = sock
        if flow.target.protocol == TCP:
            await self._relay(flow, sock)
            return
        flow.deliver = sock.send
        while flow.held:
            sock.send(flow.held.pop(0))
        while True:
            await readable(sock)
            with contextlib.suppress(BlockingIOError):
                self._send_datagram(flow, sock.recv(BODY_MAX_BYTES))

    def _send_datagram(self, flow: _Flow, data: bytes) -> None:
        flow.arrived.set()
        if self.writer is not None and self.writer.transport.get_write_buffer_size() < UNSENT_MAX_BYTES // 2:
            self._send_for_flow(flow, DATA, data)

    async def _relay(self, flow: _Flow, sock: socket.socket) -> None:
        async with asyncio.TaskGroup() as both:
            both.create_task(self._from_program(flow, sock))
            both.create_task(self._to_program(flow, sock))
        flow.is_complete = not flow.is_broken

    async def _from_program(self, flow: _Flow, sock: socket.socket) -> None:
        while True:
            while not flow.credit:
                flow.credited.clear()
                await flow.credited.wait()
            await readable(sock)
            async with self._turn:  # otherwise all waiting flows would write when the stream has room for one
                if self.writer is not None:
                    await self.writer.drain()
                try:
                    data = sock.recv(min(flow.credit, BODY_MAX_BYTES))
                except BlockingIOError:
                    continue
                if not data:
                    break
                flow.credit -= len(data)
                self._before_sending()
                self._send_for_flow(flow, DATA, data)
        if not flow.is_broken:
            self._send_for_flow(flow, END)

    async def _to_program(self, flow: _Flow, sock: socket.socket) -> None:
        try:
            while flow.inbox or not flow.has_ended:
                if not flow.inbox:
                    flow.arrived.clear()
                    await flow.arrived.wait()
                    continue
                try:
                    sent = sock.send(flow.inbox)
                except BlockingIOError:
                    await writable(sock)
                    continue
                del flow.inbox[:sent]
                self._grant(flow, sent)
            sock.shutdown(socket.SHUT_WR)
        except OSError:
            flow.is_broken = True  # what the program has written until then is still sent

    def _grant(self, flow: _Flow, sent: int) -> None:
        if sent >= WINDOW_FIRST_BYTES // 4:
            more = min(3 * sent, WINDOW_MAX_BYTES - flow.window, self._budget.window_bytes)
            self._budget.window_bytes -= more
            flow.window += more
        if (free := flow.window - flow.granted - len(flow.inbox)) >= flow.window // 4:
            flow.granted += free
            self._send_for_flow(flow, CREDIT, free.to_bytes(4))
