"""Finds out where other nodes accept connections to their Instances, and whether this node reaches them there.

Each node reports its own port, and the mesh knows its addresses. A node that accepts no connection is asked to call back
(:mod:`veil.node.peers.callbacks`).
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable

from veil.base.identity import peer_id_text
from veil.base.types import Clock, PeerId
from veil.cluster.dialling.address import MachineAddress
from veil.cluster.mesh.addresses import leads_away, parse_place
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, any_member
from veil.errors import VeilError
from veil.host.services.sockets import dial
from veil.host.services.state import DIALS_OUT, ServiceAddress
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.services import ServicePortReply

log = logging.getLogger(__name__)

SERVICE_PORT = "service-door/1"
ADDRESS_S = 60.0
"""How old the port of another node may be; it keeps it over restarts."""

ASK_DEADLINE_S = 5.0

PATIENCE_S = 1.0
"""How long to wait for other nodes before programs get the addresses that are known so far."""


async def answers(host: str, port: int) -> bool:
    """True if a connection to ``host`` and ``port`` is accepted."""
    try:
        (await dial(host, port)).close()
    except OSError:
        return False
    return True


class Reachability:
    """Finds the addresses of other nodes' services.

    ``port`` gives this node's own, 0 for none; ``local``: the whole cluster is on this machine.
    """

    def __init__(
        self,
        mesh: Mesh,
        projection: Projection,
        clock: Clock,
        *,
        port: Callable[[], int],
        local: bool = False,
        answers: Callable[[str, int], Awaitable[bool]] = answers,
    ) -> None:
        self._mesh = mesh
        self._projection = projection
        self._clock = clock
        self._port = port
        self._local = local
        self._answers = answers
        self._addresses: dict[PeerId, tuple[ServiceAddress, float]] = {}
        self._unreachable: dict[PeerId, str] = {}
        self._lookups: dict[PeerId, asyncio.Task[None]] = {}
        self.call: Callable[[PeerId], Awaitable[ServiceAddress | None]] = _no_callback
        """Asks a node that cannot be dialled to wait at a place that this node reaches, and returns its address."""
        mesh.serve(SERVICE_PORT, CheckedHandler(any_member, self._serve))

    @property
    def closed(self) -> list[str]:
        """The nodes that programs here need and cannot connect to, each with the addresses that were tried."""
        return sorted(self._unreachable.values())

    async def find(self, peers: Iterable[PeerId]) -> list[ServiceAddress]:
        """Returns the addresses of ``peers``, as far as they are known within PATIENCE_S."""
        wanted = [*peers]
        for peer in wanted:
            if peer not in self._lookups and self._is_due(peer):
                self._lookups[peer] = asyncio.create_task(self._look_up(peer))
        if lookups := [self._lookups[peer] for peer in wanted if peer in self._lookups]:
            await asyncio.wait(lookups, timeout=PATIENCE_S)
        self._unreachable = {peer: where for peer, where in self._unreachable.items() if peer in wanted}
        return [self._addresses[peer][0] for peer in wanted if peer in self._addresses]

    async def address_of(self, peer: PeerId) -> ServiceAddress | None:
        """Returns the address of one node, however long it takes to find."""
        if peer not in self._lookups and self._is_due(peer):
            self._lookups[peer] = asyncio.create_task(self._look_up(peer))
        if peer in self._lookups:
            await asyncio.wait([self._lookups[peer]])
        return self._addresses[peer][0] if peer in self._addresses else None

    def _is_due(self, peer: PeerId) -> bool:
        cached = self._addresses.get(peer)
        return cached is None or peer in self._unreachable or self._clock.monotonic_s() - cached[1] >= ADDRESS_S

    async def _look_up(self, peer: PeerId) -> None:
        try:
            if not (port := await self._port_of(peer)):
                self._unreachable.pop(peer, None)
                return
            address = ServiceAddress(peer=peer, hosts=await self.locate(peer) if port != DIALS_OUT else (), port=port)
            if hosts := await self._usable(address.hosts, port):
                address = ServiceAddress(peer=peer, hosts=hosts, port=port)
            else:
                meeting_address = await self.call(peer)
                if meeting_address is None:
                    where = ", ".join(f"{host}:{address.port}" for host in address.hosts) or "no address"
                    self._unreachable[peer] = f"{self._name(peer)} ({where})"
                    self._addresses[peer] = address, self._clock.monotonic_s()
                    return
                address = meeting_address
            self._unreachable.pop(peer, None)
            self._addresses[peer] = address, self._clock.monotonic_s()
        except VeilError as error:
            log.debug("%s does not report where it accepts connections: %s", peer_id_text(peer)[-8:], error.message)
        finally:
            del self._lookups[peer]

    async def hosts_at(self, peer: PeerId, port: int) -> tuple[str, ...]:
        """Returns where this node can connect to ``port``, if ``peer`` confirms that as its port for services."""
        try:
            if await self._port_of(peer) != port:
                return ()
        except VeilError:
            return ()
        return await self._usable(await self.locate(peer), port)

    async def _port_of(self, peer: PeerId) -> int:
        return decode(await self._mesh.request(peer, SERVICE_PORT, b"", deadline_s=ASK_DEADLINE_S), ServicePortReply).port

    async def _usable(self, hosts: tuple[str, ...], port: int) -> tuple[str, ...]:
        """Returns the direct ``hosts`` if one of them accepts a connection, or else the tunnels if one of those does."""
        tunnels = tuple(host for host in hosts if MachineAddress.parse(host).tunnel_port)
        for kind in (tuple(host for host in hosts if host not in tunnels), tunnels):
            if port != DIALS_OUT and any(await asyncio.gather(*(self._answers(host, port) for host in kind))):
                return kind
        return ()

    async def locate(self, peer: PeerId) -> tuple[str, ...]:
        """Returns the hosts at which the mesh has found ``peer``. An address that it merely claims may be another machine's."""
        try:
            return await self._mesh.locate(peer)
        except VeilError:
            return ()

    def published_hosts(self, peer: PeerId) -> tuple[str, ...]:
        """Returns the hosts that the operator of ``peer`` has published in the registry."""
        row = self._projection.node(peer)
        addresses = row.info.addresses if row is not None and row.info is not None else ()
        hosts = [parse_place(text).host for text in addresses if self._local or leads_away(text)]
        return tuple(dict.fromkeys(hosts))

    def _name(self, peer: PeerId) -> str:
        row = self._projection.node(peer)
        return row.info.name if row is not None and row.info is not None else peer_id_text(peer)[-8:]

    async def _serve(self, request: AdmittedRequest[bytes]) -> bytes:
        return encode(ServicePortReply(port=self._port()))


async def _no_callback(_: PeerId) -> None:
    return None
