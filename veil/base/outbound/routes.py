"""Reads where this machine's packets go, from the kernel's tables of routes.

Source: proc(5), rtnetlink(7), netdevice(7), ip(7).
"""

import fcntl
import socket
import struct
import sys
from collections.abc import Iterator
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path
from typing import NamedTuple

ROUTES = Path("/proc/net/route")
IPV6_ROUTES = Path("/proc/net/ipv6_route")
LOOPBACK = "127.0.0.1"
ETHERNET_MTU = 1500

_FAR_AWAY = ("203.0.113.1", 9)
"""An address that RFC 5737 keeps for examples, so that the default route leads to it."""

_IP_MTU = 14
_SIOCGIFADDR = 0x8915
_RTF_GATEWAY = 0x2
_RTF_CACHE = 0x1000000


class Route(NamedTuple):
    """Describes one IPv4 route. It is ``direct`` if its destination is on the interface's own network, behind no router."""

    interface: str
    to: IPv4Network
    direct: bool


def routes(table: str) -> Iterator[Route]:
    """Yields the routes in ``table``, the text of ROUTES. The kernel writes addresses there as numbers in native byte order.

    The default route is left out, also in the two halves that some VPNs make of it.
    """
    for line in table.splitlines()[1:]:
        interface, destination, gateway, _, _, _, _, mask, *_ = line.split()
        if (bits := int(mask, 16).bit_count()) > 1:
            to = IPv4Network((int(destination, 16).to_bytes(4, sys.byteorder), bits), strict=False)
            yield Route(interface, to, direct=int(gateway, 16) == 0)


def direct_ipv6_routes(table: str) -> Iterator[IPv6Network]:
    """Yields the networks behind no router in ``table``, the text of IPV6_ROUTES.

    Cached routes are left out, because each is only a note on one destination.
    """
    for line in table.splitlines():
        destination, bits, _, _, _, _, _, _, flags, *_ = line.split()
        if not int(flags, 16) & (_RTF_GATEWAY | _RTF_CACHE):
            yield IPv6Network((int(destination, 16), int(bits, 16)), strict=False)


def own_address(table: str) -> str:
    """Returns the address of the interface with the best default route in ``table``; LOOPBACK if there is no such route."""
    default_routes = []
    for line in table.splitlines()[1:]:
        interface, destination, _, _, _, _, metric, mask, *_ = line.split()
        if int(destination, 16) == int(mask, 16) == 0:
            default_routes.append((int(metric), interface))
    if not default_routes:
        return LOOPBACK
    _, interface = min(default_routes)
    return address_of(interface)


def address_of(interface: str) -> str:
    """Returns the first IPv4 address of an interface; the loopback's for one without."""
    request = struct.pack("16s24x", interface.encode())
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        try:
            return socket.inet_ntoa(fcntl.ioctl(any_socket, _SIOCGIFADDR, request)[20:24])
        except OSError:
            return LOOPBACK


def outward_mtu() -> int:
    """Returns the MTU of this machine's way out, and at most ETHERNET_MTU. Sends nothing.

    The kernel chooses the route, so a VPN's own table and a route's own MTU count too.
    """
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        try:
            any_socket.connect(_FAR_AWAY)
            return min(any_socket.getsockopt(socket.IPPROTO_IP, _IP_MTU), ETHERNET_MTU)
        except OSError:
            return ETHERNET_MTU
