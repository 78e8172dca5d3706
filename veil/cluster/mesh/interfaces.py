"""Finds the addresses at which other machines may reach this one."""

import socket
from collections.abc import Iterator
from ipaddress import ip_address
from pathlib import Path

import psutil

from veil.base.outbound.inside import IpAddress, is_private

NETWORKS = Path("/sys/class/net")
IPV6_ADDRESSES = Path("/proc/net/if_inet6")

CONTAINER_PORTS = ("veth", "vnet", "tap")
"""The names of containers' and virtual machines' ports at a bridge begin with these."""

CONTAINER_LINK = "veth"
"""The name of the machine's end of a container's link begins with this. Its address is the same on every link of every node."""

SHORT_LIVED = 0x01 | 0x20 | 0x40
"""These flags mark IPv6 addresses that are temporary, deprecated or tentative. Each new one would have to be published."""


def machine_addresses() -> list[IpAddress]:
    """Returns the addresses of the interfaces that are up, public ones first.

    It leaves out loopback, link-local addresses, and bridges that are only for containers.
    """
    states = psutil.net_if_stats()
    addresses = [
        address
        for name, entries in psutil.net_if_addrs().items()
        if name in states and states[name].isup and not _is_for_containers(name)
        for address in _addresses([entry.address for entry in entries if entry.family in (socket.AF_INET, socket.AF_INET6)])
    ]
    return sorted(addresses, key=is_private)


def _addresses(texts: list[str]) -> Iterator[IpAddress]:
    short_lived = _short_lived()
    for text in texts:
        address = ip_address(text.partition("%")[0])
        if not (address.is_loopback or address.is_link_local or address in short_lived):
            yield address


def _is_for_containers(name: str) -> bool:
    """True for a container's link, or a bridge without a way out of this machine. Every machine's has the same address."""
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
