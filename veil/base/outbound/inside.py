"""Defines which addresses are inside: on this machine, or in a network of its operator.

The node's own connections, the firewall, the answers to Instances' DNS queries and the mesh all go by this module. It has tables
of its own, because what Python calls global differs between versions, and includes site-local and multicast addresses.
Source: IANA's registries of special-purpose addresses.
"""

import socket
import time
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from pathlib import Path
from typing import NamedTuple

from veil.base.outbound.routes import IPV6_ROUTES, ROUTES, direct_ipv6_routes, routes

IpAddress = IPv4Address | IPv6Address

CLOSED = tuple(
    map(
        IPv4Network,
        (
            "0.0.0.0/8",
            "10.0.0.0/8",
            "100.64.0.0/10",
            "127.0.0.0/8",
            "168.63.129.16/32",  # looks public, and is the platform of Azure's machines
            "169.254.0.0/16",
            "172.16.0.0/12",
            "192.0.0.0/24",
            "192.168.0.0/16",
            "198.18.0.0/15",
            "224.0.0.0/3",
        ),
    )
)
"""These IPv4 networks are not the internet."""

DOCUMENTATION = tuple(map(ip_network, ("192.0.2.0/24", "198.51.100.0/24", "203.0.113.0/24", "2001:db8::/32", "3fff::/20")))
"""These are private too. Firewalls close them only as a LAN, so that they can stand for the internet in a test with packets."""

LAN_BITS = {4: 8, 6: 32}
"""By IP version: a direct route with a shorter prefix is a VPN's way to the internet, and no LAN."""

FRESH_S = 2.0
"""How long one reading of the machine's addresses and routes serves: each Instance adds some, and each DNS answer needs them."""

_METADATA = frozenset(map(ip_address, ("100.100.100.200", "168.63.129.16", "192.0.0.192", "fd00:ec2::254", "fd20:ce::254")))
"""Where clouds answer their machines with credentials. Most use a link-local address."""

_THIS_NETWORK = IPv4Network("0.0.0.0/8")
_NAT64 = IPv6Network("64:ff9b::/96")
_IPV6_INTERNET = IPv6Network("2000::/3")
_IPV6_PROTOCOLS = IPv6Network("2001::/23")


class MachineNetworks(NamedTuple):
    """Holds a machine's ``addresses``, and the networks that it reaches without a router."""

    addresses: frozenset[IpAddress] = frozenset()
    direct: tuple[IPv4Network | IPv6Network, ...] = ()


def is_inside(address: IpAddress, machine: MachineNetworks) -> bool:
    """True if a connection from ``machine`` to the address would arrive behind the firewall of its site."""
    return is_private(address) or any(
        form in machine.addresses or any(form in network and is_lan(network) for network in machine.direct)
        for form in {address, plain(address)}
    )


def is_private(address: IpAddress) -> bool:
    """True if the address is inside for every machine."""
    plain_address = plain(address)
    if isinstance(plain_address, IPv6Address) and plain_address not in _IPV6_INTERNET:
        return True
    return any(plain_address in network for network in (*CLOSED, *DOCUMENTATION, _IPV6_PROTOCOLS))


def is_local(address: IpAddress) -> bool:
    """True for those private addresses that mean the asking machine itself, its link, or its cloud's service for it."""
    plain_address = plain(address)
    is_itself = plain_address.is_loopback or plain_address.is_unspecified or plain_address in _THIS_NETWORK
    return is_itself or plain_address.is_link_local or plain_address.is_multicast or plain_address in _METADATA


def is_lan(direct: IPv4Network | IPv6Network) -> bool:
    """True if a direct route leads to neighbours. One to addresses that stand for IPv4 ones leads to a translator."""
    is_translated = isinstance(direct, IPv6Network) and not direct.subnet_of(_IPV6_INTERNET)
    return direct.prefixlen >= LAN_BITS[direct.version] and not is_translated


def plain(address: IpAddress) -> IpAddress:
    """Returns the IPv4 address that an IPv6 one stands for, or else the address without its zone."""
    if isinstance(address, IPv4Address):
        return address
    if address in _NAT64:
        return IPv4Address(int(address) & 0xFFFFFFFF)
    return address.ipv4_mapped or address.sixtofour or IPv6Address(int(address))


def this_machine() -> MachineNetworks:
    """Returns this machine's networks, as they were at most FRESH_S ago. Raises OSError."""
    return _read(time.monotonic() // FRESH_S)


@lru_cache(maxsize=1)
def _read(_period: float) -> MachineNetworks:
    import psutil  # most importers need only the tables, and are spared its memory

    entries = [
        entry
        for interface_entries in psutil.net_if_addrs().values()
        for entry in interface_entries
        if entry.family in (socket.AF_INET, socket.AF_INET6)
    ]
    direct: list[IPv4Network | IPv6Network] = [route.to for route in routes(_table(ROUTES)) if route.direct]
    direct += direct_ipv6_routes(_table(IPV6_ROUTES))
    return MachineNetworks(frozenset(ip_address(entry.address.partition("%")[0]) for entry in entries), tuple(direct))


def _table(path: Path) -> str:
    try:
        return path.read_text()
    except FileNotFoundError:  # the kernel lacks this version of IP
        return ""
