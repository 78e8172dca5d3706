"""Carries connections of this node's Instances to a ready replica of a service, or to a Pod's address, on any node.

The firewall only redirects these connections here, so the carrier can see where a program wanted to go. A replica that does not
answer comes last for a while, and the next one is tried: the program notices nothing but the delay.
"""

import asyncio
import logging
import random
import socket
import struct
import time
from collections import Counter
from collections.abc import Callable, Iterable

from veil.base.identity import Identity
from veil.base.types import ClusterId, PeerId
from veil.errors import VeilError
from veil.host.services.carrier.connections import Connections
from veil.host.services.carrier.lookups import AddressGoal, Goal, HostPort, Lookups, ReplicaPort, Target
from veil.host.services.policies import ConnectionSource
from veil.host.services.relay import Failed, RelayOutcome, Stream, carry, join
from veil.host.services.sockets import CONNECT_S, dial_pod
from veil.model.wire.codec import decode, encode
from veil.model.wire.network_policies import Protocol
from veil.model.wire.peers.services import AddressOpen, ServiceOpen
from veil.model.wire.signed import Signed, sign

log = logging.getLogger(__name__)

HOLD_S = 10.0
"""How long a program waits for a replica where none answers."""

AGAIN_S = 0.5
AVOIDED_S = 5.0
CONNECTIONS_MAX = 4096
"""How many connections one namespace may have open on this node at a time."""

_SO_ORIGINAL_DST = 80
"""This socket option returns a sockaddr_in (linux/netfilter_ipv4.h)."""


class Outgoing:
    """Carries the connections that begin on one node. ``lookups`` returns what is known now."""

    def __init__(self, identity: Identity, lookups: Callable[[], Lookups], connections: Connections) -> None:
        self._identity = identity
        self._lookups = lookups
        self._connections = connections
        self._avoided: dict[Target, float] = {}
        self._open: Counter[str] = Counter()

    @property
    def count(self) -> int:
        """How many connections are open."""
        return self._open.total()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Carries a connection of an Instance that the firewall has led here."""
        await self.lead(*original_destination(writer.get_extra_info("socket")), reader, writer)

    async def lead(self, address: str, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Carries a connection of an Instance to a port of the service or Pod that has this address."""
        asker = self._lookups().asker(writer.get_extra_info("peername")[0])

        def goal() -> Goal | AddressGoal | None:
            return self._lookups().goal(asker, address, port) if asker is not None else None

        await self._begin(Stream(reader, writer), goal, port)

    async def enter(self, at: int, host_port: HostPort, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Carries a connection of a client from outside to a port of this machine."""
        client = str(writer.get_extra_info("peername")[0])
        await self._begin(Stream(reader, writer), lambda: self._lookups().entered(at, host_port, client), host_port.port)

    async def visit(self, host_port: HostPort, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Carries a connection of a client of a site."""
        await self._begin(Stream(reader, writer), lambda: self._lookups().visited(host_port), host_port.port)

    async def _begin(self, program: Stream, goal: Callable[[], Goal | AddressGoal | None], port: int) -> None:
        """Carries a connection within the limit of its namespace; a refused one is reset without a reason."""
        first_goal = goal()
        if first_goal is None or self._open[first_goal.namespace] >= CONNECTIONS_MAX:
            program.abort()
            return
        self._open[first_goal.namespace] += 1
        try:
            await self._carry(program, goal, port)
        finally:
            program.abort()  # nothing is left of it by now, unless something broke
            self._open[first_goal.namespace] -= 1

    async def _carry(self, program: Stream, find: Callable[[], Goal | AddressGoal | None], port: int) -> None:
        """Carries a connection to a replica; where none answers, to the first that does within HOLD_S.

        While a workload is updated, what is known of it may be some seconds old.
        """
        until_s = time.monotonic() + HOLD_S
        while (goal := find()) is not None:
            for target in in_order(goal.targets(port), self._avoided, time.monotonic(), self._connections.is_away):
                if await self._carry_to(target, program, goal):
                    return
            if time.monotonic() > until_s or program.reader.at_eof():
                return
            await asyncio.sleep(AGAIN_S)

    async def _carry_to(self, target: Target, program: Stream, goal: Goal | AddressGoal) -> bool:
        """Carries a connection to one replica until it has ended. False if it could not connect."""
        lookups = self._lookups()
        try:
            if isinstance(target, ReplicaPort) and target.peer == self._identity.peer_id:
                if (
                    end := lookups.end_of(lookups.here(target.key, target.port, "TCP", goal.source), goal.source.address)
                ) is None:
                    raise ConnectionError("the replica has left this node")
                outcome = await join(program, await dial_pod(end, target.port, CONNECT_S))
            else:
                shared = await self.open_at(lookups, target, goal.source)
                outcome = await carry(program, shared)
                if outcome is RelayOutcome.ENDED:
                    self._connections.keep(target.peer, shared)
            if outcome is RelayOutcome.UNUSED:
                raise ConnectionError("the connection ended before any data arrived")
        except (*Failed, TimeoutError, VeilError) as error:
            now_s = time.monotonic()
            self._avoided = {avoided: until_s for avoided, until_s in self._avoided.items() if until_s > now_s}
            self._avoided[target] = now_s + AVOIDED_S
            log.info("%s, %s: %s", goal.called, target.called, error)
            return False
        return True

    async def open_at(self, lookups: Lookups, target: Target, source: ConnectionSource, protocol: Protocol = "TCP") -> Stream:
        """Returns a connection to a replica's port on another node."""
        space = lookups.space(target.namespace_id)
        if space is None or not space.ticket:
            raise ConnectionError("no home node has issued a ticket yet")
        request = _request(target, source, protocol, decode(space.ticket, Signed))
        signed = encode(sign(self._identity, ClusterId(lookups.state.cluster), request))
        return await self._connections.open(target.peer, signed, target.namespace_id, source.address)


def _request(target: Target, source: ConnectionSource, protocol: Protocol, ticket: Signed) -> ServiceOpen | AddressOpen:
    if isinstance(target, ReplicaPort):
        return ServiceOpen(
            to=target.peer,
            at_s=int(time.time()),
            object_id=target.key.object_id,
            generation=target.key.generation,
            replica=target.key.replica,
            protocol=protocol,
            port=target.port,
            workload=source.workload,
            client=source.client,
            ticket=ticket,
        )
    return AddressOpen(
        to=target.peer,
        at_s=int(time.time()),
        namespace=target.namespace_id,
        address=target.address.packed,
        protocol=protocol,
        port=target.port,
        workload=source.workload,
        ticket=ticket,
    )


def in_order(
    targets: Iterable[Target],
    avoided: dict[Target, float],
    now_s: float,
    is_away: Callable[[PeerId], bool] = lambda peer: False,
) -> list[Target]:
    """Returns the targets shuffled, but those last that have just failed, and after them those on a silent machine."""
    shuffled = list(targets)
    random.shuffle(shuffled)
    return sorted(shuffled, key=lambda target: (is_away(target.peer), avoided.get(target, 0.0) > now_s))


def original_destination(connection: socket.socket) -> tuple[str, int]:
    """Returns where the program connected to before the firewall redirected it; ``("", 0)`` if the kernel does not know."""
    try:
        packed = connection.getsockopt(socket.SOL_IP, _SO_ORIGINAL_DST, 16)
    except OSError:
        return "", 0
    port, address = struct.unpack("!2xH4s8x", packed)
    return socket.inet_ntoa(address), port
