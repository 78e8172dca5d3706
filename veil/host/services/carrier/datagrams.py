"""Carries UDP datagrams between Instances and services, or Pods' addresses on other nodes.

Between two nodes they travel on a connection, each in a frame: four bytes that say how many follow, four for the number of its
flow, and what was sent. All flows from one Instance here to one port of a replica share a connection. So nothing
is lost or out of order between the nodes, and a late datagram keeps others waiting. Where a connection is full, datagrams are
dropped, as a network would.

A flow is all that one socket sends to one address. It stays with its replica until it has been silent for IDLE_S.
"""

import asyncio
import logging
import math
import socket
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Protocol, cast

from veil.base.concurrency.task_set import TaskSet
from veil.base.types import PeerId
from veil.errors import VeilError
from veil.host.services.carrier.connections import Connections
from veil.host.services.carrier.lookups import AddressGoal, Goal, Lookups, ReplicaPort, Target
from veil.host.services.carrier.outgoing import AVOIDED_S, Outgoing, in_order
from veil.host.services.client_addresses import PodEnd
from veil.host.services.policies import ConnectionSource
from veil.host.services.relay import Failed, Stream

log = logging.getLogger(__name__)

IDLE_S = 60.0
"""A program that is silent for longer may be led to another replica."""

KERNEL_REMEMBERS_S = 25.0
"""How long the kernel surely remembers where a flow goes. After a longer silence the carrier asks it again."""

FLOWS_MAX = 1024
"""How many flows one Instance may have at a time."""

WAITING_MAX = 16
"""How many datagrams of a flow wait while no replica has been found for it."""

BUFFER_MAX_BYTES = 1 << 20
"""What may wait to be sent on a connection."""

DATAGRAM_MAX_BYTES = 65507
"""No datagram of UDP over IPv4 is larger than this."""

ADDRESS_CACHE_S = 0.1
"""How long datagrams go to an Instance's address before it is looked up again: a pod that moves gets another one."""

HEAD_BYTES = 4
_END = bytes(HEAD_BYTES)

DatagramHandler = Callable[[int, bytes], None]
"""A handler receives a flow's number and a datagram."""


class FlowDestinations(Protocol):
    """Knows where the flows that end at one socket were meant to go."""

    def original_destination(self, client: tuple[str, int]) -> tuple[str, int]:
        """Returns the service's address and port; ``("", 0)`` for none. Raises OSError."""
        ...

    def close(self) -> None: ...


class Sockets:
    """Keeps one socket for each flow to one port of an Instance of this node. ``end`` returns the way to it now, or None."""

    def __init__(self, end: Callable[[], PodEnd | None], port: int, on_datagram: DatagramHandler) -> None:
        self._find_end = end
        self._end: PodEnd | None = None
        self._port = port
        self._look_s = -math.inf
        self._on_datagram = on_datagram
        self._open: dict[int, tuple[socket.socket, float]] = {}
        """Each flow's socket and when it was last used. The flow that was used last comes last."""

    def send(self, flow: int, data: bytes) -> None:
        """Sends a datagram of a flow; it is lost if no program listens."""
        now_s = asyncio.get_running_loop().time()
        if now_s >= self._look_s:
            self._look_s = now_s + ADDRESS_CACHE_S
            if (end := self._find_end()) != self._end:
                self.close()
                self._end = end
        if self._end is None:
            return
        try:
            sock = self._open.pop(flow)[0] if flow in self._open else self._connect(flow, self._end)
            self._open[flow] = sock, now_s
            sock.send(data)
        except OSError as error:
            log.debug("cannot send to %s:%d: %s", self._end.host, self._port, error.strerror)

    def _connect(self, flow: int, end: PodEnd) -> socket.socket:
        """Opens a flow's socket. It first closes the silent ones and, at FLOWS_MAX, the one that has been silent for longest."""
        loop = asyncio.get_running_loop()
        for silent in [number for number, (_, used_s) in self._open.items() if loop.time() - used_s > 2 * IDLE_S]:
            self._close(silent)
        if len(self._open) >= FLOWS_MAX:
            self._close(next(iter(self._open)))
        sock = end.open(socket.SOCK_DGRAM)
        try:
            sock.connect((end.host, self._port))
        except OSError:
            sock.close()
            raise
        loop.add_reader(sock, self._read, flow, sock)
        return sock

    def _read(self, flow: int, sock: socket.socket) -> None:
        try:
            data = sock.recv(DATAGRAM_MAX_BYTES)
        except OSError:
            return  # nobody listens there
        self._on_datagram(flow, data)

    def _close(self, flow: int) -> None:
        sock, _ = self._open.pop(flow)
        asyncio.get_running_loop().remove_reader(sock)
        sock.close()

    def close(self) -> None:
        for flow in [*self._open]:
            self._close(flow)


def write(stream: Stream, flow: int, data: bytes) -> None:
    """Writes a datagram in a frame, unless too much waits already."""
    if stream.writer.transport.get_write_buffer_size() < BUFFER_MAX_BYTES:
        stream.writer.write((HEAD_BYTES + len(data)).to_bytes(HEAD_BYTES) + flow.to_bytes(HEAD_BYTES) + data)


async def read(stream: Stream, on_datagram: DatagramHandler) -> None:
    """Calls ``on_datagram`` with each datagram until the other end has ended its direction. Raises OSError, EOFError."""
    while size := int.from_bytes(await stream.reader.readexactly(HEAD_BYTES)):
        if not HEAD_BYTES <= size <= HEAD_BYTES + DATAGRAM_MAX_BYTES:
            raise ConnectionError(f"a datagram of {size} bytes")
        frame = await stream.reader.readexactly(size)
        on_datagram(int.from_bytes(frame[:HEAD_BYTES]), frame[HEAD_BYTES:])


async def answer(stream: Stream, end: Callable[[], PodEnd | None], port: int) -> bool:
    """Carries what another node's Instances send to one of this node. True if the connection can be used again."""
    sockets = Sockets(end, port, lambda flow, data: write(stream, flow, data))
    try:
        await read(stream, sockets.send)
        stream.writer.write(_END)
    except Failed:
        return False
    finally:
        sockets.close()
    return True


@dataclass(slots=True, kw_only=True)
class _Flow:
    client: tuple[str, int]
    number: int
    to: tuple[str, int]
    """The flow's destination, as the program knows it."""
    used_s: float
    is_refused: bool = False
    """True if the flow leads nowhere. The carrier remembers that, so as not to look it up for each datagram."""
    lane: _Lane | None = None
    waiting: list[bytes] = field(default_factory=list)


class _Lane:
    """Carries the flows of one Instance to one port of a replica."""

    def __init__(self, target: Target, source: ConnectionSource) -> None:
        self.target = target
        self.source = source
        self.flows: dict[int, _Flow] = {}
        self.send: DatagramHandler = lambda flow, data: None
        self.end: Callable[[], None] = lambda: None


class Datagrams(asyncio.DatagramProtocol):
    """Carries what this node's Instances send to services.

    ``lookups`` returns what is known now, and ``kernel`` says where a flow goes. Objects that share ``count`` share FLOWS_MAX.
    """

    def __init__(
        self,
        me: PeerId,
        outgoing: Outgoing,
        connections: Connections,
        lookups: Callable[[], Lookups],
        kernel: FlowDestinations,
        count: Counter[str] | None = None,
    ) -> None:
        self._me = me
        self._connections = connections
        self._avoided: dict[Target, float] = {}
        self._outgoing = outgoing
        self._lookups = lookups
        self._kernel = kernel
        self._flows: dict[tuple[str, int], _Flow] = {}
        self._lanes: dict[tuple[Target, ConnectionSource], asyncio.Task[_Lane]] = {}
        self._count = Counter[str]() if count is None else count
        self._next = 0
        self._has_warned = False
        self._tasks = TaskSet()

    @property
    def is_idle(self) -> bool:
        """True if it has no flow and no lane to a replica."""
        return not (self._flows or self._lanes)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.DatagramTransport, transport)

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        now_s = asyncio.get_running_loop().time()
        flow = self._flows.get(addr)
        if flow is not None and now_s - flow.used_s > KERNEL_REMEMBERS_S and self._destination_of(addr) != flow.to:
            self._forget(flow)
            flow = None
        if flow is None:
            flow = self._begin(addr, now_s)
        if flow is None or flow.is_refused:
            return
        flow.used_s = now_s
        if flow.lane is not None:
            flow.lane.send(flow.number, data)
        elif len(flow.waiting) < WAITING_MAX:
            flow.waiting.append(data)

    def sweep(self) -> None:
        """Ends the flows that are silent or whose replica is no target any more. The next datagram then finds another lane."""
        now_s = asyncio.get_running_loop().time()
        lookups = self._lookups()
        targets: dict[tuple[str, tuple[str, int]], Sequence[Target]] = {}
        for flow in [*self._flows.values()]:
            flow_key = flow.client[0], flow.to
            if flow_key not in targets:
                goal = self._goal(lookups, flow.client, flow.to)
                targets[flow_key] = goal.targets(flow.to[1], "UDP") if goal is not None else []
            is_stale = flow.lane is not None and flow.lane.target not in targets[flow_key]
            if is_stale or flow.is_refused or now_s - flow.used_s > IDLE_S:
                self._forget(flow)
        for key, opening in [*self._lanes.items()]:
            if opening.done() and not opening.cancelled() and opening.exception() is None and not opening.result().flows:
                del self._lanes[key]
                opening.result().end()

    def close(self) -> None:
        self._transport.close()
        self._kernel.close()

    def _destination_of(self, client: tuple[str, int]) -> tuple[str, int]:
        try:
            return self._kernel.original_destination(client)
        except OSError as error:
            if not self._has_warned:
                log.warning(
                    "UDP is not forwarded, because the kernel does not report a datagram's destination: %s",
                    error.strerror or error,
                )
            self._has_warned = True
            return "", 0

    def _goal(self, lookups: Lookups, client: tuple[str, int], to: tuple[str, int]) -> Goal | AddressGoal | None:
        asker = lookups.asker(client[0])
        return lookups.goal(asker, *to, "UDP") if asker is not None else None

    def _begin(self, client: tuple[str, int], now_s: float) -> _Flow | None:
        if self._count[client[0]] >= FLOWS_MAX:
            return None
        to = self._destination_of(client)
        goal = self._goal(self._lookups(), client, to)
        self._next = (self._next + 1) % 2**32
        flow = _Flow(client=client, number=self._next, to=to, used_s=now_s, is_refused=goal is None)
        self._flows[client] = flow
        self._count[client[0]] += 1
        if goal is not None:
            self._tasks.start(self._assign_lane(flow, goal))
        return flow

    def _forget(self, flow: _Flow) -> None:
        if self._flows.get(flow.client) is not flow:
            return
        del self._flows[flow.client]
        self._count[flow.client[0]] -= 1
        if flow.lane is not None:
            flow.lane.flows.pop(flow.number, None)

    async def _assign_lane(self, flow: _Flow, goal: Goal | AddressGoal) -> None:
        """Leads a flow to the first replica that is reached; where none is, the next datagram tries again."""
        now_s = asyncio.get_running_loop().time()
        self._avoided = {avoided: until_s for avoided, until_s in self._avoided.items() if until_s > now_s}
        for target in in_order(goal.targets(flow.to[1], "UDP"), self._avoided, now_s, self._connections.is_away):
            key = target, goal.source
            opening = self._lanes.get(key) or asyncio.get_running_loop().create_task(self._open(target, goal))
            self._lanes[key] = opening
            try:
                lane = await asyncio.shield(opening)
            except (*Failed, TimeoutError, VeilError) as error:
                if self._lanes.get(key) is opening:
                    del self._lanes[key]
                    self._avoided[target] = now_s + AVOIDED_S
                    log.info("%s, %s: %s", goal.called, target.called, error)
                continue
            if self._flows.get(flow.client) is flow:
                flow.lane = lane
                lane.flows[flow.number] = flow
                for data in flow.waiting:
                    lane.send(flow.number, data)
                flow.waiting.clear()
            return
        self._forget(flow)

    async def _open(self, target: Target, goal: Goal | AddressGoal) -> _Lane:
        lane = _Lane(target, goal.source)

        def on_datagram(number: int, data: bytes) -> None:
            if (flow := lane.flows.get(number)) is not None:
                flow.used_s = asyncio.get_running_loop().time()
                self._transport.sendto(data, flow.client)

        lookups = self._lookups()
        if isinstance(target, ReplicaPort) and target.peer == self._me:

            def end() -> PodEnd | None:
                present = self._lookups()
                return present.end_of(present.here(target.key, target.port, "UDP", goal.source), goal.source.address)

            if end() is None:
                raise ConnectionError("the replica has left this node")
            sockets = Sockets(end, target.port, on_datagram)
            lane.send = sockets.send
            lane.end = sockets.close
            return lane
        stream = await self._outgoing.open_at(lookups, target, goal.source, "UDP")
        lane.send = lambda flow, data: write(stream, flow, data)
        lane.end = lambda: stream.writer.write(_END)
        self._tasks.start(self._read_answers(lane, stream, on_datagram))
        return lane

    async def _read_answers(self, lane: _Lane, stream: Stream, on_datagram: DatagramHandler) -> None:
        """Reads answers until the connection is free for others, or broken."""
        try:
            await read(stream, on_datagram)
        except Failed:
            stream.abort()
            self._lanes.pop((lane.target, lane.source), None)
            for flow in [*lane.flows.values()]:
                self._forget(flow)
            return
        self._connections.keep(lane.target.peer, stream)
