"""Writes and reads the frames of an uplink: a kind, the number of a flow, and a body. Pure."""

import socket
import struct
from collections.abc import Iterable, Iterator
from typing import NamedTuple

PROTOCOL = "v1.uplink.veil.dev"
"""The WebSocket subprotocol whose binary messages, joined, are these frames."""

OPEN, DATA, END, RESET, CREDIT, PORTS, CATCH_ALL = range(7)
"""END closes one direction of a flow, and CREDIT allows more DATA. By PORTS the host lists where its Instance listens. By
CATCH_ALL the stand-in asks for the Instance's traffic to every address."""

TCP = 6
UDP = 17

BODY_MAX_BYTES = 1 << 16
PORTS_MAX = 256
"""How many of an Instance's ports are open at its stand-in. TCP and low numbers come first."""

_HEAD = struct.Struct("!BQI")
_DESTINATION = struct.Struct("!B4sH")
_PORT = struct.Struct("!BH")

OpenPorts = frozenset[tuple[int, int]]
"""Each element is a protocol and a port number."""


class UplinkBroken(ConnectionError):
    """The other end has broken the protocol."""


class FlowTarget(NamedTuple):
    """Where a flow leads."""

    protocol: int
    address: str
    port: int

    def packed(self) -> bytes:
        return _DESTINATION.pack(self.protocol, socket.inet_aton(self.address), self.port)


def target_in(body: bytes) -> FlowTarget:
    """Reads the body of an OPEN. Raises UplinkBroken."""
    if len(body) != _DESTINATION.size or body[0] not in (TCP, UDP):
        raise UplinkBroken("a flow has no valid target")
    protocol, address, port = _DESTINATION.unpack(body)
    return FlowTarget(protocol, socket.inet_ntoa(address), port)


def packed_ports(ports: Iterable[tuple[int, int]]) -> bytes:
    return b"".join(_PORT.pack(*port) for port in sorted(ports)[:PORTS_MAX])


def ports_in(body: bytes) -> OpenPorts:
    """Reads the body of a PORTS. Raises UplinkBroken."""
    if len(body) % _PORT.size or len(body) > PORTS_MAX * _PORT.size:
        raise UplinkBroken(f"a list of ports is cut off, or longer than PORTS_MAX={PORTS_MAX}")
    return frozenset((protocol, port) for protocol, port in _PORT.iter_unpack(body) if protocol in (TCP, UDP) and port)


def frame(kind: int, number: int = 0, body: bytes = b"") -> bytes:
    return _HEAD.pack(kind, number, len(body)) + body


def take_frames(received: bytearray) -> Iterator[tuple[int, int, bytes]]:
    """Removes the whole frames from ``received`` and yields them. Raises UplinkBroken."""
    while len(received) >= _HEAD.size:
        kind, number, size = _HEAD.unpack_from(received)
        if size > BODY_MAX_BYTES:
            raise UplinkBroken(f"a frame is larger than BODY_MAX_BYTES={BODY_MAX_BYTES}")
        if len(received) < (end := _HEAD.size + size):
            return
        body = bytes(received[_HEAD.size : end])
        del received[:end]
        yield kind, number, body
