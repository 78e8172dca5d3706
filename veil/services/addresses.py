"""Assigns the addresses by which one node's Instances know services.

They never leave the node, so no two nodes have to agree on any.

They are of the range that is kept for benchmarks of networks, which nobody has at home, at work or in a VPN (RFC 2544). A service
keeps its address while it exists: many programs ask for a name once and never again.
"""

import hashlib
from collections.abc import Iterable, Mapping
from ipaddress import IPv4Address

from veil.manifest.network.service_addresses import POOL as POOL

NAMES_PORT = 7953
"""The firewall leads questions for names from port 53 of the node's end of each link to this port: 53 may be another
program's."""

SERVICES_PORT = 7954
"""The firewall leads connections to an address of POOL to this port of the node's end of each link."""


def assign(services: Iterable[str], before: Mapping[str, str]) -> dict[str, str]:
    """Returns an address for each service; those of ``before`` stay.

    Raises ValueError when there are more services than addresses.
    """
    wanted = sorted(set(services))
    if len(wanted) > POOL.num_addresses - 2:
        raise ValueError(f"{len(wanted)} services on one node")
    found = {service: before[service] for service in wanted if service in before}
    taken = set(found.values())
    for service in wanted:
        if service not in found:
            found[service] = _free(service, taken)
            taken.add(found[service])
    return found


def usual(service: str) -> str:
    """Returns the address that a node gives ``service`` (``namespace/name``), unless another service has it there already."""
    return _free(service, set())


def _free(service: str, taken: set[str]) -> str:
    """Returns a free address from the service's own place on, so that it is mostly the same one after everything was lost."""
    start = int.from_bytes(hashlib.sha256(service.encode()).digest()[:8])
    while (address := str(_at(start))) in taken:
        start += 1
    return address


def _at(number: int) -> IPv4Address:
    """Returns an address of POOL that is neither the network's own nor the broadcast one."""
    return POOL[1 + number % (POOL.num_addresses - 2)]
