"""Runs the libp2p host, with only TCP, Noise and yamux, and for registered peers only.

The stock host also accepts /plaintext and secio, with which an attacker who knows a public key can pass for its owner. And its
connection gate knows only IP addresses, so registration is checked here, right after the Noise handshake has proved the peer ID
and before a muxer exists, and again for each stream, because a peer can be struck off while it connects.
:mod:`veil.cluster.mesh.meshd.handshake_limit` limits how many handshakes an address may cause, and
:mod:`veil.cluster.mesh.meshd.muxer` what a peer's connection may hold.
"""

import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from functools import lru_cache
from importlib.metadata import version
from typing import Any

import trio
from libp2p import new_host
from libp2p.abc import INotifee
from libp2p.connection_types import ConnectionType
from libp2p.crypto.ed25519 import create_new_key_pair as ed25519_key_pair
from libp2p.crypto.x25519 import create_new_key_pair as x25519_key_pair
from libp2p.custom_types import TProtocol
from libp2p.discovery.mdns.mdns import MDNSDiscovery
from libp2p.exceptions import BaseLibp2pError
from libp2p.io.trio import TrioTCPStream
from libp2p.network.config import ConnectionConfig, RetryConfig
from libp2p.network.connection.raw_connection import RawConnection
from libp2p.network.connection_gate import ConnectionGate
from libp2p.peer.id import ID
from libp2p.rcmgr import ResourceLimits, ResourceManager
from libp2p.security.noise.transport import PROTOCOL_ID as NOISE
from libp2p.security.noise.transport import Transport as NoiseTransport
from libp2p.stream_muxer.yamux.yamux import PROTOCOL_ID as YAMUX
from multiaddr.multiaddr import Multiaddr

from veil.base.identity import parse_peer_id, peer_id_text
from veil.base.settings.groups import MeshLimits
from veil.base.types import PeerId, Secret
from veil.cluster.dialling.tunnel import is_from_tunnel
from veil.cluster.mesh.addresses import parse_place
from veil.cluster.mesh.capture import Capture
from veil.cluster.mesh.meshd.circuit import RelayedConnection
from veil.cluster.mesh.meshd.dialling import check_free, first_to_answer, notice_breaks, resolve
from veil.cluster.mesh.meshd.handshake_limit import HandshakeLimit
from veil.cluster.mesh.meshd.muxer import BoundedYamux, check_version
from veil.cluster.mesh.meshd.readahead import BufferedSession, QuickTcp, ReadAhead
from veil.cluster.mesh.meshd.wire import Wire, libp2p_errors
from veil.errors import ConfigInvalid, DeadlineExceeded, MeshUnavailable

HANDSHAKE_TIMEOUT_S = 10.0
"""How long Noise and yamux may take: 30 ms on loopback, but seconds when a hundred nodes start on one machine."""

STREAM_OPEN_TIMEOUT_S = 15.0
"""How long the two round trips of opening a stream may take. Giving up too early costs both ends more, as with a dial."""

IDS_KEPT = 8192
"""How many conversions of peer IDs are cached: base58 is slow, and libp2p's form is compared with ours at each event."""

CONNECTIONS_MAX = 1_000_000
"""This limit is high on purpose; the gate decides which peers may connect.

libp2p 0.8.1 takes an inbound slot for each connection ever accepted, and gives it back when the host ends, not when the
connection does. A low number would in time refuse every peer.
"""

STREAMS_MAX = 1_000_000
"""How many streams all connections may have together.

Each connection has its own bounds, and a node keeps streams to each peer that it asks. At libp2p's 10,000 the next stream would
wait for another's end.
"""

Allowed = Callable[[PeerId], bool]
StreamHandler = Callable[[Wire], Awaitable[None]]


class _NotRegistered(BaseLibp2pError):
    pass


class GatedNoise(NoiseTransport):
    """Secures connections by Noise, and lets only registered peers through."""

    allowed: Allowed
    handshakes: HandshakeLimit
    refused = 0

    async def secure_inbound(self, conn: Any) -> Any:
        if isinstance(conn.stream, TrioTCPStream):
            notice_breaks(conn.stream.stream)
            conn.stream = QuickTcp(conn.stream.stream)
        reading: Any = ReadAhead(conn)
        secured = await self._gate(await super().secure_inbound(reading))
        remote = conn.get_remote_address()
        peer = _peer_of(secured.get_remote_peer())
        if remote is not None and peer is not None:
            self.handshakes.passed(remote[0], peer)
        return secured

    async def secure_outbound(self, conn: Any, peer_id: ID) -> Any:
        reading: Any = ReadAhead(conn)
        return await self._gate(await super().secure_outbound(reading, peer_id))

    async def _gate(self, secured: Any) -> Any:
        peer = _peer_of(secured.get_remote_peer())
        if peer is not None and self.allowed(peer):
            return BufferedSession(secured)
        self.refused += 1
        await secured.close()
        raise _NotRegistered(f"{secured.get_remote_peer()} is not registered")


class _HandshakeGate(ConnectionGate):
    """libp2p asks it about every connection that it accepts, before the first byte, and about nothing else that Veil does."""

    def __init__(self, handshakes: HandshakeLimit) -> None:
        super().__init__()
        self._handshakes = handshakes

    async def is_allowed(self, remote_addr: Multiaddr) -> bool:
        text = str(remote_addr)
        return self._handshakes.admit(text.split("/")[2]) if text.startswith(("/ip4/", "/ip6/")) else False


class _ConnectionEvents(INotifee):
    """Tells the host when a peer's connection is made or ends."""

    def __init__(self, host: Host) -> None:
        self._host = host

    async def connected(self, network: Any, conn: Any) -> None:
        self._host.report_change(conn.muxed_conn.peer_id)

    async def disconnected(self, network: Any, conn: Any) -> None:
        self._host.report_change(conn.muxed_conn.peer_id)

    async def opened_stream(self, network: Any, stream: Any) -> None:
        return

    async def closed_stream(self, network: Any, stream: Any) -> None:
        return

    async def listen(self, network: Any, multiaddr: Any) -> None:
        return

    async def listen_close(self, network: Any, multiaddr: Any) -> None:
        return


class Host:
    """Provides one node's end of the mesh. Peers that ``allowed`` denies cannot connect, be dialled or open a stream.

    Raises ConfigInvalid where another libp2p is installed than the one it was made for.
    """

    def __init__(self, seed: Secret, allowed: Allowed, capture: Capture | None = None, limits: MeshLimits | None = None) -> None:
        check_version(version("libp2p"))
        keys = ed25519_key_pair(seed.reveal())
        self.noise = GatedNoise(keys, noise_privkey=x25519_key_pair().private_key)
        self.noise.allowed = allowed
        self.handshakes = HandshakeLimit(time.monotonic, limits or MeshLimits())
        self.noise.handshakes = self.handshakes
        if limits is not None:
            BoundedYamux.limits = limits
        self.local = True
        """True if the whole cluster is on this machine. Otherwise the host dials no name that leads back to this machine."""
        self.on_connection: Callable[[PeerId, bool], None] = lambda peer, connected: None
        """The host calls this with True when a peer is connected, and with False when its last connection has ended.

        True may come twice: a peer that restarts can be back before its last connection was seen to end.
        """
        self._allowed = allowed
        self._capture = capture
        self._newest: dict[PeerId, Any] = {}
        """The connection of each peer that was last reported to ``on_connection``."""
        self._peer_connected = trio.Event()
        """This event is set when the next peer is connected."""
        self._changed: dict[PeerId, trio.Event] = {}
        """A peer's event is set when a connection with it comes or goes."""
        self._relayed: set[PeerId] = set()
        """The peers that were reached over a neighbour. A direct connection may have come since."""
        self._host = new_host(
            key_pair=keys,
            sec_opt={NOISE: self.noise},
            muxer_opt={TProtocol(YAMUX): BoundedYamux},
            # Only what the registry says is dialled: no automatic connections, no addresses learnt from peers.
            connection_config=ConnectionConfig(
                max_connections=CONNECTIONS_MAX,
                min_connections=0,
                low_watermark=0,
                high_watermark=CONNECTIONS_MAX,
                inbound_upgrade_timeout=HANDSHAKE_TIMEOUT_S,
                outbound_upgrade_timeout=HANDSHAKE_TIMEOUT_S,
            ),
            disable_identify_address_discovery=True,
            # Its circuit breaker shuts the host for a minute after five failed dials; its rate limit is one for all peers.
            resource_manager=ResourceManager(
                limits=ResourceLimits(max_connections=CONNECTIONS_MAX, max_streams=STREAMS_MAX),
                enable_metrics=False,
                enable_connection_tracking=False,
                enable_memory_limits=False,
                enable_circuit_breaker=False,
                enable_graceful_degradation=False,
                enable_rate_limiting=False,
            ),
        )
        # libp2p asks each connecting peer to identify itself, both ways: as much work again as the handshake. The registry has
        # all of that. This node still answers peers that ask.
        setattr(self._host, "_should_identify_peer", lambda peer_id: False)  # noqa: B010 (it is private)
        network: Any = self._host.get_network()
        self._network = network
        self._network.connection_gate = _HandshakeGate(self.handshakes)
        # It would dial every peer that it has an address of, revoked ones too, up to the middle between the watermarks.
        setattr(self._network.auto_connector, "maybe_connect", _connect_to_none)  # noqa: B010 (it is a method)
        setattr(self._network, "_select_connection", _newest)  # noqa: B010 (it is a method)
        self._network.retry_config = RetryConfig(max_retries=0)
        self._network.register_notifee(_ConnectionEvents(self))

    def run(self, listen: Sequence[str]) -> AbstractAsyncContextManager[None]:
        """Listens while the context is open. Raises ConfigInvalid for a bad address, MeshUnavailable for a taken one."""

        @asynccontextmanager
        async def running() -> AsyncIterator[None]:
            places = [place for text in listen for place in await resolve(parse_place(text))]
            for place in places:
                check_free(place)
            async with self._host.run(listen_addrs=[Multiaddr(str(place)) for place in places]):
                if len(self.addresses()) < len(places):
                    raise MeshUnavailable(f"cannot listen on {', '.join(listen)}", hint="is another node using this port?")
                try:
                    yield
                finally:
                    # Without it the remote ends keep every connection.
                    with trio.CancelScope(shield=True), trio.move_on_after(2):
                        await self._host.close()

        return running()

    def addresses(self) -> list[str]:
        """Returns the bound multiaddrs, without the /p2p part."""
        return [str(address) for address in self._host.get_transport_addrs()]

    def discovery(self, service: str, addresses: Sequence[str]) -> MDNSDiscovery:
        """Returns an mDNS discovery that announces ``addresses``, for the caller to start and stop.

        Blocks while it finds interfaces.
        """
        peer = self._host.get_id()
        port = int(self.addresses()[0].rsplit("/", 1)[1])
        announced = [f"{address}/p2p/{peer}" for address in addresses]
        return MDNSDiscovery(self._network, port=port, listen_addrs=announced, service_type=service)

    def serve(self, protocol: str, handler: StreamHandler) -> None:
        """Runs ``handler`` for each stream of ``protocol`` that a registered peer opens."""

        async def on_stream(stream: Any) -> None:
            peer = _peer_of(stream.muxed_conn.peer_id)
            if peer is None or not self._allowed(peer):
                await stream.reset()
                return
            await handler(Wire(stream, peer, protocol, self._capture, beside=self._open_connections(peer)))

        self._host.set_stream_handler(TProtocol(protocol), on_stream)

    def _open_connections(self, peer: PeerId) -> list[Any]:
        """Returns the open connections with ``peer``, the oldest first. libp2p also lists those that are ending."""
        return [connection for connection in self._network.get_connections(_id_of(peer)) if not connection.is_closed]

    def addresses_of(self, peer: PeerId) -> list[str]:
        """Returns the IP addresses at the other ends of the peer's direct connections. One through a tunnel has none."""
        direct = [
            connection for connection in self._open_connections(peer) if connection.get_connection_type() is ConnectionType.DIRECT
        ]
        remotes = [connection.muxed_conn.secured_conn.get_remote_address() for connection in direct]
        return list(dict.fromkeys(str(remote[0]) for remote in remotes if remote and not is_from_tunnel(str(remote[0]))))

    def connected(self, peer: PeerId) -> bool:
        """True if ``peer`` is connected now. :attr:`on_connection` reports that a moment later."""
        return bool(self._open_connections(peer))

    def neighbours(self) -> list[PeerId]:
        """Returns the peers that are connected directly."""
        return [peer for peer in self._newest if self.is_neighbour(peer)]

    def is_neighbour(self, peer: PeerId) -> bool:
        """True if ``peer``, which is connected, has a direct connection with this node."""
        return peer not in self._relayed or any(
            connection.get_connection_type() is ConnectionType.DIRECT for connection in self._open_connections(peer)
        )

    def is_relayed(self, peer: PeerId) -> bool:
        """True if ``peer`` is connected, and new streams to it would pass through a neighbour."""
        return any(connection.get_connection_type() is ConnectionType.RELAYED for connection in self._open_connections(peer)[-1:])

    def is_current(self, wire: Wire) -> bool:
        """True if the stream's connection is open, and its peer has made no other since the stream began.

        Peers that dial each other at once have two connections, and each may take another for the newer one.
        """
        connections = self._open_connections(wire.peer)
        others = [connection for connection in connections if connection.muxed_conn is not wire.connection]
        return len(others) < len(connections) and all(connection in wire.beside for connection in others)

    async def until_replaced(self, wire: Wire) -> None:
        """Returns when :meth:`is_current` no longer holds."""
        while self.is_current(wire):
            await self._changed.setdefault(wire.peer, trio.Event()).wait()

    def allows(self, peer: PeerId) -> bool:
        """True if ``peer`` is registered."""
        return self._allowed(peer)

    async def until_connected(self, peer: PeerId) -> None:
        while not self.connected(peer):
            await self._peer_connected.wait()

    def connections(self) -> int:
        """Returns how many peers are connected."""
        return len(self._newest)

    async def dial(self, peer: PeerId, *addresses: str) -> None:
        """Connects to ``peer`` at the first of ``addresses`` where it answers. Others wrote them, and they may be anything.

        Raises MeshUnavailable with the reason for each.
        """
        places = []
        reasons = []
        for text in addresses:
            try:
                places.append(parse_place(text))
            except ConfigInvalid as error:
                reasons.append(error.message)
        while places:
            try:
                place, stream = await first_to_answer(places, away=not self.local)
            except MeshUnavailable as error:
                reasons.append(error.message)
                break
            places.remove(place)
            try:
                with libp2p_errors(str(place)):
                    await self._handshake(peer, RawConnection(QuickTcp(stream), True))
                return
            except MeshUnavailable as error:
                await trio.aclose_forcefully(stream)
                reasons.append(error.message)
        raise MeshUnavailable(f"{peer_id_text(peer)}: {'; '.join(reasons) or 'no known address'}")

    async def probe_address(self, peer: PeerId, address: str) -> str:
        """Returns the IP address, or a tunnel's HOST:PORT, at which ``peer`` answers a dial of ``address``; empty for none.

        The connection ends after Noise's handshake.
        """
        try:
            place, stream = await first_to_answer([parse_place(address)], away=not self.local)
            host = str(place.machine if place.is_tunnel else stream.socket.getpeername()[0])
        except ConfigInvalid, MeshUnavailable, OSError:
            return ""
        try:
            with trio.fail_after(HANDSHAKE_TIMEOUT_S), libp2p_errors(address):
                await self._network.upgrader.upgrade_security(RawConnection(QuickTcp(stream), True), True, _id_of(peer))
        except MeshUnavailable, trio.TooSlowError:
            return ""
        finally:
            await trio.aclose_forcefully(stream)
        return host

    async def join(self, peer: PeerId, wire: Wire, *, dialled: bool) -> None:
        """Makes ``wire``, whose bytes a neighbour passes on, a connection to ``peer``. Raises MeshUnavailable."""
        connection = RawConnection(RelayedConnection(wire), dialled, ConnectionType.RELAYED)
        self._relayed.add(peer)
        try:
            with libp2p_errors(f"{peer_id_text(peer)} over {peer_id_text(wire.peer)}"):
                if dialled:
                    await self._handshake(peer, connection)
                else:
                    await self._network.upgrade_inbound_raw_conn(connection, Multiaddr("/p2p-circuit"))
        except BaseException:
            await wire.reset()
            raise

    async def _handshake(self, peer: PeerId, connection: RawConnection) -> None:
        """Sets up Noise and yamux over a new connection. Raises whatever libp2p does."""
        try:
            with trio.fail_after(HANDSHAKE_TIMEOUT_S):
                await self._network.upgrade_outbound_raw_conn(connection, _id_of(peer))
        except trio.TooSlowError as error:
            raise MeshUnavailable(f"no handshake with {peer_id_text(peer)} in {HANDSHAKE_TIMEOUT_S} s") from error
        self.report_change(_id_of(peer))

    async def open(self, peer: PeerId, protocol: str) -> Wire:
        """Returns a new stream over an existing connection. Raises MeshUnavailable or DeadlineExceeded."""
        if not self._allowed(peer) or not self.connected(peer):
            raise MeshUnavailable(f"{peer_id_text(peer)} is not connected")
        try:
            with trio.fail_after(STREAM_OPEN_TIMEOUT_S), libp2p_errors(f"opening a stream to {peer_id_text(peer)}"):
                stream = await self._host.new_stream(_id_of(peer), [TProtocol(protocol)])
        except trio.TooSlowError as error:
            raise DeadlineExceeded(f"{peer_id_text(peer)}: no stream in {STREAM_OPEN_TIMEOUT_S} s") from error
        return Wire(stream, peer, protocol, self._capture, beside=self._open_connections(peer))

    async def cut_off(self, peer: PeerId) -> None:
        """Ends every connection with ``peer``, live streams included, also when the peer reads nothing."""
        with suppress(MeshUnavailable), libp2p_errors(f"closing {peer_id_text(peer)}"):
            for connection in self._open_connections(peer):
                await connection.muxed_conn.secured_conn.close()
            await self._network.close_peer(_id_of(peer))
        self.report_change(_id_of(peer))

    def report_change(self, peer_id: ID) -> None:
        """Compares a peer's connection with the one that was reported last, and reports a change."""
        peer = _peer_of(peer_id)
        if peer is None:
            return
        self._changed.pop(peer, trio.Event()).set()
        *earlier, newest = self._open_connections(peer) or [None]
        if newest is self._newest.get(peer):
            return
        for connection in earlier if self._network.manager.is_running else ():
            self._network.manager.run_task(connection.muxed_conn.examine)
        if newest is None:
            del self._newest[peer]
            self._relayed.discard(peer)
        else:
            self._newest[peer] = newest
            self._peer_connected.set()
            self._peer_connected = trio.Event()
        self.on_connection(peer, newest is not None)


def _newest(connections: Sequence[Any], peer_id: ID) -> Any:
    """Chooses the connection for new streams: the newest.

    libp2p takes the one with the most streams, but a peer that dials again has lost that one, or soon will.
    """
    return connections[-1]


async def _connect_to_none() -> None:
    """Does nothing, in place of libp2p's automatic connections."""


@lru_cache(IDS_KEPT)
def _id_of(peer: PeerId) -> ID:
    return ID.from_base58(peer_id_text(peer))


@lru_cache(IDS_KEPT)
def _peer_of(peer_id: ID) -> PeerId | None:
    """Returns the peer for libp2p's ID; None for a key that is not Ed25519, which no registered peer has."""
    try:
        return parse_peer_id(str(peer_id))
    except ConfigInvalid:
        return None
