"""Decides by a caller's address whether it may begin a handshake, before a byte is read.

A handshake costs milliseconds of CPU and nobody is known before its end, so what is limited is handshakes that lead to nothing:
each takes a token of its address and one of all together, and a handshake of a registered peer gives both back. Peers behind one
address are therefore not in each other's way. A registered peer that connects over and over has tokens of its own, and stops
giving them back when those are used up.
"""

import ipaddress
from collections.abc import Callable
from typing import NamedTuple

from veil.mesh.budget import Bucket, Buckets
from veil.types import PeerId

ADDRESSES_MAX = 4096
PEERS_MAX = 4096

IPV6_PREFIX = 64
"""Whoever has one IPv6 address has 2^64 of them."""


class Rate(NamedTuple):
    """So many at once, and so many more each second."""

    burst: float
    per_s: float


class Admission:
    """Admits connections; is told of those that became a registered peer's."""

    def __init__(self, now_s: Callable[[], float], *, address: Rate, total: Rate, peer: Rate) -> None:
        self.refused = 0
        """Connections turned away without a handshake."""
        self._now_s = now_s
        self._total = Bucket.full(*total, now_s())
        self._addresses: Buckets[str] = Buckets(*address, ADDRESSES_MAX, now_s)
        self._peers: Buckets[PeerId] = Buckets(*peer, PEERS_MAX, now_s)

    def admit(self, address: str) -> bool:
        """Whether a connection from the IP ``address`` may begin its handshake."""
        if self._addresses.take(network_of(address)):
            if self._total.take(1, self._now_s()):
                return True
            self._addresses.give_back(network_of(address))
        self.refused += 1
        return False

    def known(self, address: str) -> None:
        """The caller of a connection from ``address`` has proven who it is by other means."""
        self._addresses.give_back(network_of(address))
        self._total.give_back(1)

    def passed(self, address: str, peer: PeerId) -> None:
        """The handshake of ``address`` ended well, with a registered peer."""
        if self._peers.take(peer):
            self._addresses.give_back(network_of(address))
            self._total.give_back(1)


def network_of(address: str) -> str:
    """Whose handshakes those of an IP address count with."""
    ip = ipaddress.ip_address(address.partition("%")[0])
    if isinstance(ip, ipaddress.IPv6Address):
        if ip.ipv4_mapped is not None:
            return str(ip.ipv4_mapped)
        return str(ipaddress.ip_network((ip, IPV6_PREFIX), strict=False))
    return str(ip)
