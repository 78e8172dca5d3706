"""Accepts other nodes' connections to this node's Instances, with a home node's ticket or the committee's confirmation."""

import asyncio
import logging
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from ipaddress import IPv4Address
from typing import NamedTuple

from veil.base.concurrency.slots import namespace_share
from veil.base.identity import Identity
from veil.base.types import ClusterId, Generation, NamespaceId, ObjectId, PeerId, ReplicaKey
from veil.errors import Forbidden, LimitExceeded, NotFound, VeilError
from veil.host.services.carrier.connections import POOLED_S
from veil.host.services.carrier.datagrams import answer
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.client_addresses import PodEnd
from veil.host.services.encryption import has_sources
from veil.host.services.policies import ConnectionSource
from veil.host.services.relay import Failed, Stream, relay
from veil.host.services.sockets import NO, NOBODY, YES, dial_pod
from veil.host.services.tickets import check
from veil.host.services.uplink_requests import requested_uplink
from veil.model.wire.network_policies import Protocol
from veil.model.wire.peers.services import OPEN_MAX_BYTES, AddressOpen, ServiceOpen

log = logging.getLogger(__name__)

IDLE_S = POOLED_S + 30.0
"""How long an idle connection is kept: longer than the other end keeps it."""

INSTANCE_S = 1.5
"""How long an Instance of this node has to accept a connection: less than the other end waits to hear of it."""

CONNECTIONS_MAX = 16384
"""How many connections all Instances of the node may have from other nodes at a time."""

Attach = Callable[[Stream, PeerId, ReplicaKey], Awaitable[None]]
"""Such a function serves a member that asks for a replica's uplink."""


class _Admitted(NamedTuple):
    """Says where a connection may go. ``end`` returns the way to the Instance now, or None."""

    namespace: NamespaceId
    end: Callable[[], PodEnd | None]
    port: int
    protocol: Protocol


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
            source = IPv4Address(await shared.reader.readexactly(4) if has_sources(shared.writer) else 0)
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
            admitted = self._admit(data, source, on_identified)
            namespace = admitted.namespace
            if self._open[namespace] >= namespace_share(CONNECTIONS_MAX):
                raise LimitExceeded(f"the namespace has its share of CONNECTIONS_MAX={CONNECTIONS_MAX} connections")
            if (end := admitted.end()) is None:
                raise NotFound("the replica has just left this node")
        except VeilError as error:
            log.warning("%s is refused: %s", shared.writer.get_extra_info("peername")[0], error.message)
            shared.writer.write(NO)
            return False
        self.count += 1
        self._open[namespace] += 1
        try:
            if admitted.protocol == "TCP":
                return await _connect(shared, end, admitted.port)
            shared.writer.write(YES)
            return await answer(shared, admitted.end, admitted.port)
        finally:
            self.count -= 1
            self._open[namespace] -= 1
            if not self._open[namespace]:
                del self._open[namespace]

    def _uplink_in(self, data: bytes) -> tuple[PeerId, ReplicaKey] | None:
        lookups = self._lookups()
        cluster = ClusterId(lookups.state.cluster)
        return requested_uplink(data, cluster=cluster, me=self._identity.peer_id, now_s=time.time(), members=lookups.members)

    def _admit(self, data: bytes, claimed: IPv4Address, on_identified: Callable[[PeerId], None]) -> _Admitted:
        """Checks a request that comes from the ``claimed`` address. Raises Forbidden, SignatureInvalid, WireInvalid."""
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
        client = "" if isinstance(request, ServiceOpen) and request.client else lookups.client_of(peer, claimed)

        def admitted(address: Callable[[Lookups], str]) -> _Admitted:
            def end() -> PodEnd | None:
                present = self._lookups()
                return present.end_of(address(present), client)

            return _Admitted(request.namespace, end, request.port, request.protocol)

        if isinstance(request, AddressOpen):
            if not lookups.addressed(request, peer):
                raise Forbidden(f"no Pod of its namespace accepts connections from {request.workload} at that address and port")
            return admitted(lambda present: present.addressed(request, peer))
        key = ReplicaKey(ObjectId(request.object_id), Generation(request.generation), request.replica)
        source = ConnectionSource(request.workload, request.client)
        if not lookups.here(key, request.port, request.protocol, source):
            raise NotFound("the replica is not here, or does not list the port")
        if not lookups.admits(key, request.port, request.protocol, source, peer):
            raise Forbidden(f"no NetworkPolicy allows connections from {request.workload or request.client}")
        return admitted(lambda present: present.here(key, request.port, request.protocol, source))


async def _connect(shared: Stream, end: PodEnd, port: int) -> bool:
    """Relays between ``shared`` and an Instance. True if both have ended in order."""
    try:
        program = await dial_pod(end, port, INSTANCE_S)
    except OSError, TimeoutError:
        shared.writer.write(NOBODY)
        return False
    shared.writer.write(YES)
    return await relay(program, shared)
