"""Asks the kernel at which ports the programs of a network namespace listen. Source: sock_diag(7)."""

import socket
import struct

from veil.host.runtime.machine.netlink import DUMP, NetlinkMessage, ask, open_socket

_NETLINK_SOCK_DIAG = 4
_BY_FAMILY = 20
_STATES = {socket.IPPROTO_TCP: 1 << 10, socket.IPPROTO_UDP: 1 << 7}
"""TCP_LISTEN, and TCP_CLOSE for a UDP socket without a peer."""
_MAPPED = bytes(10) + b"\xff\xff"


def diagnosis_socket() -> socket.socket:
    """Returns a socket for :func:`listening_at`, about the network of the calling thread. Raises OSError."""
    return open_socket(_NETLINK_SOCK_DIAG)


def listening_at(kernel: socket.socket, address: str) -> frozenset[tuple[int, int]]:
    """Returns protocol and port of each listener that is bound to ``address`` or to all addresses. Raises OSError."""
    packed = socket.inet_aton(address)
    return frozenset(
        (protocol, int.from_bytes(answer.body[4:6]))
        for family, bound_address in ((socket.AF_INET, packed + bytes(12)), (socket.AF_INET6, _MAPPED + packed))
        for protocol, states in _STATES.items()
        for answer in ask(kernel, NetlinkMessage(_BY_FAMILY, struct.pack("=BB2xI48x", family, protocol, states), DUMP))
        if answer.body[8:24] in (bound_address, bytes(16), _MAPPED + bytes(4))
    )
