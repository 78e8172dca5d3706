"""Lets the carrier connect to a Pod of this node from the address of the client's Pod, which the server then sees.

The machine does not have that address, so the answers would not come back to a socket that is bound to it. The carrier connects
on the Pod's link to a stand-in, which has the client's address in its last bits. The firewall puts the Pod's address in place of
the stand-in, and the client's in place of the source (:mod:`veil.host.agent.network.firewall`). So the machine needs no further
route, and the kernel translates the answers back.
"""

import socket
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

STAND_INS = IPv4Network("240.0.0.0/4")
"""No packet leaves for this range, which is reserved (RFC 1112). It has room for a Pod network of 20 bits, and for 8 more."""

CARRIER_MARK = 0x56
"""The firewall translates only packets with this mark. No container has the capability to set one, also with hostNetwork."""


class PodEnd(NamedTuple):
    """Says how the carrier reaches one Instance here, for one client. With a ``link``, ``host`` is a stand-in."""

    host: str
    link: str = ""

    def open(self, kind: socket.SocketKind) -> socket.socket:
        """Returns a socket that does not block, to be connected to ``host``. Raises OSError."""
        new_socket = socket.socket(socket.AF_INET6 if ":" in self.host else socket.AF_INET, kind)
        try:
            new_socket.setblocking(False)
            if self.link:
                new_socket.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, self.link.encode())
                new_socket.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, CARRIER_MARK)
        except OSError:
            new_socket.close()
            raise
        return new_socket


def pod_end(server: str, link: str, client: str, network: IPv4Network | None) -> PodEnd:
    """Returns the way to ``server`` on which it sees ``client``, if that is another Pod of ``network``. Else it sees its node.

    A stand-in also has the server's last byte. So the kernel tells apart one client's connections to two servers.
    """
    if not link or not client or client == server or network is None or IPv4Address(client) not in network:
        return PodEnd(server)
    number = IPv4Address(server).packed[-1] * network.num_addresses + (int(IPv4Address(client)) & int(network.hostmask))
    return PodEnd(str(STAND_INS[number]), link)
