"""Accepts other nodes' connections to this node's Instances, with a home node's ticket or the committee's confirmation."""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import Awaitable, Callable

from veil.base.concurrency.slots import namespace_share
from veil.base.identity import Identity
from veil.base.types import ClusterId, Generation, ObjectId, PeerId, ReplicaKey
from veil.errors import Forbidden, LimitExceeded, NotFound, VeilError
from veil.host.services.carrier.connections import POOLED_S
from veil.host.services.carrier.datagrams import answer
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.policies import ConnectionSource
from veil.host.services.relay import LIMIT_BYTES, Failed, Stream, relay
from veil.host.services.sockets import NO, NOBODY, YES
from veil.host.services.tickets import check
from veil.host.services.uplink_requests import requested_uplink
from veil.model.wire.network_policies import Protocol
from veil.model.wire.peers.services import OPEN_MAX_BYTES, AddressOpen

log = logging.getLogger(__name__)

IDLE_S = POOLED_S + 30.0
"""How long an idle connection is kept: longer than the other end keeps it."""

INSTANCE_S = 1.5
"""How long an Instance of this node has to accept a connection: less than the other end waits to hear of it."""

CONNECTIONS_MAX = 16384
"""How many connections all Instances of the node may have from other nodes at a time."""

Attach = Callable[[Stream, PeerId, ReplicaKey], Awaitable[None]]
"""Such a function serves a member that asks for a replica's uplink."""


class Incoming:
    """Serves other nodes' connections to one node. ``lookups`` returns what is known now."""

    def __init__(self, identity: Identity, lookups: Callable[[], Lookups], attach: Attach | None = None) -> None:
        self._attach = attach
        self._identity = identity
        self._lookups = lookups
        self._open: Counter[bytes] = Counter()
        self.count = 0
        """How many connections are in use."""

    async def serve(self, shared: Stream, on_identified: Callable[[PeerId], None] = lambda peer: None) -> None:
        """Serves one request after the other, as long as each ends in order.

        It calls ``on_identified`` with the member that asks.
        """
        try:
            while await self._serve_one(shared, on_identified):
                pass
        except (*Failed, TimeoutError):
            pass
        finally:
            shared.writer.close()

    async def _serve_one(self, shared: Stream, on_identified: Callable[[PeerId], None]) -> bool:
        async with asyncio.timeout(IDLE_S):
            size = int.from_bytes(await shared.reader.readexactly(4))
            if size > OPEN_MAX_BYTES:
                return False
            data = await shared.reader.readexactly(size)
        try:
            if self.count >= CONNECTIONS_MAX:
                raise LimitExceeded(f"CONNECTIONS_MAX={CONNECTIONS_MAX} connections are open")
            if self._attach is not None and (uplink := self._uplink_in(data)) is not None:
                on_identified(uplink[0])
                await self._attach(shared, *uplink)
                return False
            namespace, host, port, protocol = self._admit(data, on_identified)
            if self._open[namespace] >= namespace_share(CONNECTIONS_MAX):
                raise LimitExceeded(f"the namespace has its share of CONNECTIONS_MAX={CONNECTIONS_MAX} connections")
            if not (address := host()):
                raise NotFound("the replica has just left this node")
        except VeilError as error:
            log.warning("%s is refused: %s", shared.writer.get_extra_info("peername")[0], error.message)
            shared.writer.write(NO)
            return False
        self.count += 1
        self._open[namespace] += 1
        try:
            if protocol == "TCP":
                return await _connect(shared, address, port)
            shared.writer.write(YES)
            return await answer(shared, host, port)
        finally:
            self.count -= 1
            self._open[namespace] -= 1
            if not self._open[namespace]:
                del self._open[namespace]

    def _uplink_in(self, data: bytes) -> tuple[PeerId, ReplicaKey] | None:
        lookups = self._lookups()
        cluster = ClusterId(lookups.state.cluster)
        return requested_uplink(data, cluster=cluster, me=self._identity.peer_id, now_s=time.time(), members=lookups.members)

    def _admit(self, data: bytes, on_identified: Callable[[PeerId], None]) -> tuple[bytes, Callable[[], str], int, Protocol]:
        """Checks a request. Returns the Instance's namespace, a function for its address, and its port and protocol.

        Raises Forbidden, SignatureInvalid, WireInvalid.
        """
        lookups = self._lookups()
        peer, request = check(
            data,
            cluster=ClusterId(lookups.state.cluster),
            me=self._identity.peer_id,
            now_s=time.time(),
            members=lookups.members,
            homes=lookups.homes,
            holders=lookups.holders,
        )
        on_identified(peer)
        if isinstance(request, AddressOpen):
            if not lookups.addressed(request, peer):
                raise Forbidden(f"no Pod of its namespace accepts connections from {request.workload} at that address and port")
            return request.namespace, lambda: self._lookups().addressed(request, peer), request.port, request.protocol
        key = ReplicaKey(ObjectId(request.object_id), Generation(request.generation), request.replica)
        source = ConnectionSource(request.workload, request.client)
        if not lookups.here(key, request.port, request.protocol, source):
            raise NotFound("the replica is not here, or does not list the port")
        if not lookups.admits(key, request.port, request.protocol, source, peer):
            raise Forbidden(f"no NetworkPolicy allows connections from {request.workload or request.client}")
        return (
            key.namespace_id,
            lambda: self._lookups().here(key, request.port, request.protocol, source),
            request.port,
            request.protocol,
        )


async def _connect(shared: Stream, address: str, port: int) -> bool:
    """Relays between ``shared`` and an Instance. True if both have ended in order."""
    try:
        async with asyncio.timeout(INSTANCE_S):
            program = Stream(*await asyncio.open_connection(address, port, limit=LIMIT_BYTES))  # noqa: TID251 - an Instance here
    except (OSError, TimeoutError):
        shared.writer.write(NOBODY)
        return False
    shared.writer.write(YES)
    return await relay(program, shared)
