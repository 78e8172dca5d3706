"""Asks the kernel where a datagram was sent to before the firewall redirected it here. The kernel remembers that of each flow.

For TCP the connection itself reports it (SO_ORIGINAL_DST). Source: linux/netfilter/nfnetlink_conntrack.h.
"""

import socket
import struct
from collections.abc import Iterator

_NETLINK_NETFILTER = 12
_GET = 1 << 8 | 1
"""This is the message IPCTNL_MSG_CT_GET of the subsystem of connection tracking."""

_REQUEST = 1
_ERROR = 2
_NESTED = 0x8000
_HEADER = struct.Struct("=IHHII")
_FAMILY = struct.pack("=BBH", socket.AF_INET, 0, 0)
_ATTRIBUTE = struct.Struct("=HH")
_ORIGINAL = 1
_REPLY = 2
_ADDRESSES = 1
_PORTS = 2
_SOURCE = 1
_DESTINATION = 2
_PROTOCOL = 1
_SOURCE_PORT = 2
_DESTINATION_PORT = 3
ANSWER_S = 1.0
_BUFFER_BYTES = 1 << 13


class Flows:
    """Looks up the UDP flows that end at one socket, ``here``. Needs CAP_NET_ADMIN."""

    def __init__(self, here: tuple[str, int]) -> None:
        self._here = here
        self._socket: socket.socket | None = None

    def kernel(self) -> socket.socket:
        """Returns the socket for the queries. They concern the network namespace of the thread that calls this first."""
        if self._socket is None:
            self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER)
            self._socket.settimeout(ANSWER_S)
        return self._socket

    def original_destination(self, client: tuple[str, int]) -> tuple[str, int]:
        """Returns the original destination of the datagram that has just come from ``client``.

        It returns ``("", 0)`` if the datagram was not redirected. Raises OSError if the kernel does not report the destination.
        """
        reply_tuple = _tuple(_REPLY, self._here, client)
        request = _FAMILY + reply_tuple
        kernel = self.kernel()
        kernel.send(_HEADER.pack(_HEADER.size + len(request), _GET, _REQUEST, 0, 0) + request)
        reply = kernel.recv(_BUFFER_BYTES)
        _, kind, *_ = _HEADER.unpack_from(reply)
        if kind == _ERROR:
            return "", 0
        original = _parts(_parts(reply[_HEADER.size + len(_FAMILY) :])[_ORIGINAL])
        address = _parts(original[_ADDRESSES])[_DESTINATION]
        port = _parts(original[_PORTS])[_DESTINATION_PORT]
        destination = socket.inet_ntoa(address), int.from_bytes(port)
        return ("", 0) if destination == self._here else destination

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()


def _tuple(kind: int, source: tuple[str, int], destination: tuple[str, int]) -> bytes:
    addresses = _attribute(_SOURCE, socket.inet_aton(source[0])) + _attribute(_DESTINATION, socket.inet_aton(destination[0]))
    ports = _attribute(_PROTOCOL, bytes([socket.IPPROTO_UDP]))
    ports += _attribute(_SOURCE_PORT, source[1].to_bytes(2)) + _attribute(_DESTINATION_PORT, destination[1].to_bytes(2))
    return _attribute(kind | _NESTED, _attribute(_ADDRESSES | _NESTED, addresses) + _attribute(_PORTS | _NESTED, ports))


def _attribute(kind: int, value: bytes) -> bytes:
    size = _ATTRIBUTE.size + len(value)
    return _ATTRIBUTE.pack(size, kind) + value + bytes(-size % 4)


def _parts(value: bytes) -> dict[int, bytes]:
    """Returns netlink attributes by their kind."""
    return dict(_each(value))


def _each(value: bytes) -> Iterator[tuple[int, bytes]]:
    at = 0
    while at + _ATTRIBUTE.size <= len(value):
        size, kind = _ATTRIBUTE.unpack_from(value, at)
        yield kind & ~_NESTED, value[at + _ATTRIBUTE.size : at + size]
        at += max(_ATTRIBUTE.size, size + 3 & ~3)
