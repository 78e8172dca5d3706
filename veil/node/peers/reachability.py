"""The node finds out where other nodes take connections to their Instances, and whether it gets there.

The port is asked of the node itself; at which addresses it is, the mesh has found out. One that lets nobody in is called
(:mod:`veil.node.peers.callbacks`).
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable

from veil.errors import VeilError
from veil.identity import peer_id_text
from veil.mesh.addresses import leads_away, parse_place
from veil.mesh.ports import Mesh
from veil.services.state import DIALS_OUT, ServiceAddress
from veil.store.projection import Projection
from veil.types import Clock, PeerId
from veil.wire.codec import decode, encode
from veil.wire.peers.services import ServicePortReply

log = logging.getLogger(__name__)

SERVICE_PORT = "service-door/1"
ADDRESS_S = 60.0
"""How old the port of another node may be; it keeps it over restarts."""

ASK_DEADLINE_S = 5.0
CONNECT_S = 3.0

PATIENCE_S = 1.0
"""What is known goes on to programs after it, even if some nodes have not answered yet."""


async def answers(host: str, port: int) -> bool:
    """True if a connection to ``host`` and ``port`` is accepted."""
    try:
        async with asyncio.timeout(CONNECT_S):
            _, writer = await asyncio.open_connection(host, port)  # noqa: TID251 - a member's address
    except (OSError, TimeoutError):
        return False
    writer.close()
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
        self._known: dict[PeerId, tuple[ServiceAddress, float]] = {}
        self._closed: dict[PeerId, str] = {}
        self._looking: dict[PeerId, asyncio.Task[None]] = {}
        self.call: Callable[[PeerId], Awaitable[ServiceAddress | None]] = _nobody
        """Asks a node that cannot be dialled to wait where this one gets to, and says where that is."""
        mesh.serve(SERVICE_PORT, self._serve)

    @property
    def closed(self) -> list[str]:
        """Returns the nodes with Instances that programs here look for and that accept no connection, each with where that was
        tried.
        """
        return sorted(self._closed.values())

    async def find(self, peers: Iterable[PeerId]) -> list[ServiceAddress]:
        """Returns the addresses of ``peers``, as far as they are known within PATIENCE_S."""
        wanted = [*peers]
        for peer in wanted:
            if peer not in self._looking and self._is_due(peer):
                self._looking[peer] = asyncio.create_task(self._look(peer))
        if looking := [self._looking[peer] for peer in wanted if peer in self._looking]:
            await asyncio.wait(looking, timeout=PATIENCE_S)
        self._closed = {peer: where for peer, where in self._closed.items() if peer in wanted}
        return [self._known[peer][0] for peer in wanted if peer in self._known]

    async def of(self, peer: PeerId) -> ServiceAddress | None:
        """Returns the address of one node, however long it takes to find."""
        if peer not in self._looking and self._is_due(peer):
            self._looking[peer] = asyncio.create_task(self._look(peer))
        if peer in self._looking:
            await asyncio.wait([self._looking[peer]])
        return self._known[peer][0] if peer in self._known else None

    def _is_due(self, peer: PeerId) -> bool:
        known = self._known.get(peer)
        return known is None or peer in self._closed or self._clock.monotonic_s() - known[1] >= ADDRESS_S

    async def _look(self, peer: PeerId) -> None:
        try:
            if not (port := await self._port_of(peer)):
                self._closed.pop(peer, None)
                return
            address = ServiceAddress(peer=peer, hosts=await self.found(peer) if port != DIALS_OUT else (), port=port)
            if not await self._is_open(address.hosts, address.port):
                called = await self.call(peer)
                if called is None:
                    where = ", ".join(f"{host}:{address.port}" for host in address.hosts) or "no address"
                    self._closed[peer] = f"{self._name(peer)} ({where})"
                    self._known[peer] = address, self._clock.monotonic_s()
                    return
                address = called
            self._closed.pop(peer, None)
            self._known[peer] = address, self._clock.monotonic_s()
        except VeilError as error:
            log.debug("%s does not report where it accepts connections: %s", peer_id_text(peer)[-8:], error.message)
        finally:
            del self._looking[peer]

    async def reaches(self, peer: PeerId, port: int) -> bool:
        """True if ``peer`` takes connections for services at ``port``, by its own word, and this node gets there."""
        try:
            if await self._port_of(peer) != port:
                return False
        except VeilError:
            return False
        return await self._is_open(await self.found(peer), port)

    async def _port_of(self, peer: PeerId) -> int:
        return decode(await self._mesh.request(peer, SERVICE_PORT, b"", deadline_s=ASK_DEADLINE_S), ServicePortReply).port

    async def _is_open(self, hosts: Iterable[str], port: int) -> bool:
        return port != DIALS_OUT and any(await asyncio.gather(*(self._answers(host, port) for host in hosts)))

    async def found(self, peer: PeerId) -> tuple[str, ...]:
        """Returns where the mesh has found ``peer``: what it says of itself may be another node's machine, or this one."""
        try:
            return await self._mesh.locate(peer)
        except VeilError:
            return ()

    def published(self, peer: PeerId) -> tuple[str, ...]:
        """Returns where others reach ``peer``, in its operator's words."""
        row = self._projection.node(peer)
        said = row.info.addresses if row is not None and row.info is not None else ()
        hosts = [parse_place(text).host for text in said if self._local or leads_away(text)]
        return tuple(dict.fromkeys(hosts))

    def _name(self, peer: PeerId) -> str:
        row = self._projection.node(peer)
        return row.info.name if row is not None and row.info is not None else peer_id_text(peer)[-8:]

    async def _serve(self, _: PeerId, payload: bytes) -> bytes:
        return encode(ServicePortReply(port=self._port()))


async def _nobody(_: PeerId) -> None:
    return None
