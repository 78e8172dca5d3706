"""Decides by a caller's address whether it may begin a handshake, before a byte is read.

A handshake costs milliseconds of CPU, and the caller is unknown until it ends. So the limit is on handshakes that identify no
peer. Each handshake takes one token from its address and one from the total, and a registered peer's handshake gives both back.
Peers behind one address are therefore not in each other's way. A registered peer also has tokens of its own: if it connects so
often that they are used up, its handshakes give nothing back.
"""

import ipaddress
from collections.abc import Callable
from typing import NamedTuple

from veil.base.types import PeerId
from veil.cluster.mesh.budget import Bucket, Buckets

ADDRESSES_MAX = 4096
PEERS_MAX = 4096

IPV6_PREFIX = 64
"""A host with one IPv6 address has 2^64 of them, so such a network counts as one address."""


class Rate(NamedTuple):
    """Allows ``burst`` at once, and ``per_s`` more each second."""

    burst: float
    per_s: float


class Admission:
    """Admits connections. Its owner reports those that turn out to be a registered peer's."""

    def __init__(self, now_s: Callable[[], float], *, address: Rate, total: Rate, peer: Rate) -> None:
        self.refused = 0
        """How many connections were turned away without a handshake."""
        self._now_s = now_s
        self._total = Bucket.full(*total, now_s())
        self._addresses: Buckets[str] = Buckets(*address, ADDRESSES_MAX, now_s)
        self._peers: Buckets[PeerId] = Buckets(*peer, PEERS_MAX, now_s)

    def admit(self, address: str) -> bool:
        """True if a connection from the IP ``address`` may begin its handshake."""
        if self._addresses.take(network_of(address)):
            if self._total.take(1, self._now_s()):
                return True
            self._addresses.give_back(network_of(address))
        self.refused += 1
        return False

    def refund(self, address: str) -> None:
        """Gives back the tokens of a connection from ``address``, whose caller has proven its identity by other means."""
        self._addresses.give_back(network_of(address))
        self._total.give_back(1)

    def passed(self, address: str, peer: PeerId) -> None:
        """Notes that a registered peer at ``address`` has completed its handshake, and gives the tokens back within its rate."""
        if self._peers.take(peer):
            self._addresses.give_back(network_of(address))
            self._total.give_back(1)


def network_of(address: str) -> str:
    """Returns the key under which an IP address is limited: the address itself, or its IPv6 network."""
    ip = ipaddress.ip_address(address.partition("%")[0])
    if isinstance(ip, ipaddress.IPv6Address):
        if ip.ipv4_mapped is not None:
            return str(ip.ipv4_mapped)
        return str(ipaddress.ip_network((ip, IPV6_PREFIX), strict=False))
    return str(ip)
