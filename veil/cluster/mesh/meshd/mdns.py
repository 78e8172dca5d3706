"""Finds peers on the same network segment by mDNS: for development, where addresses change faster than blocks come.

Any host that answers may say what it likes. So an answer only adds an address to try for a peer that the registry has, and Noise
proves which peer is there. Every cluster has a service name of its own, so that other clusters are not heard at all. zeroconf
runs in threads.
"""

import logging
from collections.abc import Callable, Sequence
from typing import Any

import trio
import zeroconf
from libp2p.discovery.events.peerDiscovery import peerDiscovery

from veil.base.identity import parse_peer_id
from veil.base.types import ClusterId, PeerId
from veil.cluster.mesh.meshd.host import Host
from veil.errors import ConfigInvalid

logger = logging.getLogger(__name__)

ADDRESSES_MAX = 4
"""How many of the addresses that one peer announces are tried."""

Heard = Callable[[PeerId, Sequence[str]], None]


class Neighbours:
    """Announces this host and hears of others."""

    def __init__(self, host: Host, cluster: ClusterId, heard: Heard, addresses: Callable[[], Sequence[str]]) -> None:
        """``addresses`` returns the addresses that this node publishes."""
        self._host = host
        self._service = f"_veil-{cluster.hex()[:8]}._udp.local."
        self._heard = heard
        self._addresses = addresses

    async def run(self) -> None:
        """Runs until it is cancelled; the host must be listening. Without multicast it logs a warning and ends."""
        token = trio.lowlevel.current_trio_token()

        def on_discovered(info: Any) -> None:
            token.run_sync_soon(self._report_peer, str(info.peer_id), [str(address) for address in info.addrs])

        peerDiscovery.register_peer_discovered_handler(on_discovered)
        try:
            await self._announce()
        except (OSError, zeroconf.Error) as error:
            logger.warning("peers cannot be discovered by multicast: %s", error)
        finally:
            peerDiscovery.unregister_peer_discovered_handler(on_discovered)

    async def _announce(self) -> None:
        addresses = self._addresses()
        discovery = await trio.to_thread.run_sync(self._host.discovery, self._service, addresses)
        try:
            if addresses:
                await trio.to_thread.run_sync(discovery.broadcaster.register)
            await trio.sleep_forever()
        finally:
            with trio.CancelScope(shield=True):
                await trio.to_thread.run_sync(discovery.stop)

    def _report_peer(self, text: str, addresses: Sequence[str]) -> None:
        try:
            peer = parse_peer_id(text)
        except ConfigInvalid:
            return
        self._heard(peer, addresses[:ADDRESSES_MAX])
