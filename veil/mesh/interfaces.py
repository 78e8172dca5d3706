"""Finds the addresses at which other machines may reach this one."""

import socket
from collections.abc import Iterator
from ipaddress import ip_address
from pathlib import Path

import psutil

from veil.outbound.inside import IpAddress, is_private

NETWORKS = Path("/sys/class/net")
IPV6_ADDRESSES = Path("/proc/net/if_inet6")

CONTAINER_PORTS = ("veth", "vnet", "tap")
"""How the ends of containers and virtual machines at a bridge are called."""

CONTAINER_LINK = "veth"
"""How the machine's end of a container's own link is called. Its address is the same on every link of every node."""

SHORT_LIVED = 0x01 | 0x20 | 0x40
"""Flags of IPv6 addresses: temporary, deprecated, tentative. Each new one would be published anew."""


def machine_addresses() -> list[IpAddress]:
    """Of the interfaces that are up, public ones first; not loopback, link-local ones, and bridges for containers only."""
    states = psutil.net_if_stats()
    found = [
        address
        for name, entries in psutil.net_if_addrs().items()
        if name in states and states[name].isup and not _is_for_containers(name)
        for address in _addresses([entry.address for entry in entries if entry.family in (socket.AF_INET, socket.AF_INET6)])
    ]
    return sorted(found, key=is_private)


def _addresses(texts: list[str]) -> Iterator[IpAddress]:
    short_lived = _short_lived()
    for text in texts:
        address = ip_address(text.partition("%")[0])
        if not (address.is_loopback or address.is_link_local or address in short_lived):
            yield address


def _is_for_containers(name: str) -> bool:
    """Whether it is a bridge without a way out of this machine, or a link: every machine's has the same address."""
    if name.startswith(CONTAINER_LINK):
        return True
    try:
        ports = [path.name for path in (NETWORKS / name / "brif").iterdir()]
    except OSError:
        return False
    return all(port.startswith(CONTAINER_PORTS) for port in ports)


def _short_lived() -> set[IpAddress]:
    try:
        lines = [line.split() for line in IPV6_ADDRESSES.read_text().splitlines()]
    except OSError:
        return set()
    return {ip_address(bytes.fromhex(line[0])) for line in lines if int(line[4], 16) & SHORT_LIVED}
