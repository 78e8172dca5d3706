"""Assigns the addresses by which one node's Instances know services.

They never leave the node, so no two nodes have to agree on any.

They are of the range that is kept for benchmarks of networks, which nobody has at home, at work or in a VPN (RFC 2544). A service
keeps its address while it exists: many programs ask for a name once and never again.
"""

import hashlib
from collections.abc import Collection, Iterable
from ipaddress import IPv4Address

from veil.model.manifest.network.service_addresses import POOL as POOL

NAMES_PORT = 7953
"""The firewall redirects DNS queries from port 53 of the node's end of each link to this port: another program may have 53."""

SERVICES_PORT = 7954
"""The firewall leads connections to an address of POOL to this port of the node's end of each link."""


class AddressBook:
    """Holds the ``addresses`` of services (``namespace/name``) and of their replicas (``namespace/name/replica``).

    A change makes a new dictionary, so other threads may keep reading the one that they have.
    """

    def __init__(self, addresses: dict[str, str]) -> None:
        self.addresses = addresses
        self._taken = set(addresses.values())
        self._names: dict[str, list[str]] = {}
        """The names that have an address, by their service."""
        for name in addresses:
            self._names.setdefault(_service_of(name), []).append(name)

    def update(self, wanted: Iterable[str], gone: Collection[str] = ()) -> None:
        """Gives each ``wanted`` name an address, and frees those of the ``gone`` services and their replicas.

        Raises ValueError, and changes nothing, when there are more names than addresses.
        """
        new = sorted({name for name in wanted if name not in self.addresses})
        freed = sum(len(self._names.get(service, ())) for service in gone)
        if (count := len(self.addresses) + len(new) - freed) > POOL.num_addresses - 2:
            raise ValueError(f"{count} services on one node")
        if new or freed:
            self.addresses = self.addresses.copy()
        for service in gone:
            self._taken.difference_update(map(self.addresses.pop, self._names.pop(service, ())))
        for name in new:
            self.addresses[name] = _free(name, self._taken)
            self._taken.add(self.addresses[name])
            self._names.setdefault(_service_of(name), []).append(name)


def _service_of(name: str) -> str:
    return "/".join(name.split("/")[:2])


def usual(service: str) -> str:
    """Returns the address that a node gives ``service`` (``namespace/name``), unless another service has it there already."""
    return _free(service, set())


def _free(service: str, taken: set[str]) -> str:
    """Returns the first free address from the service's hash on, so that it mostly gets the same one after all state was lost."""
    start = int.from_bytes(hashlib.sha256(service.encode()).digest()[:8])
    while (address := str(_at(start))) in taken:
        start += 1
    return address


def _at(number: int) -> IPv4Address:
    """Returns an address of POOL that is neither the network's own nor the broadcast one."""
    return POOL[1 + number % (POOL.num_addresses - 2)]
