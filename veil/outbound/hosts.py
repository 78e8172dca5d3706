"""Which servers a node connects to because a GitSource, an image's name or a registry's answer says so.

The author of a manifest need not be let into the networks of the node that acts on it. A name is resolved once, and the
connection goes to an address that was allowed: asked again, the name's server could give another one.
"""

import contextlib
import socket
from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, IPv6Network, ip_address, ip_network
from typing import Any, TypeVar

import msgspec
import psutil

from veil.errors import Forbidden

ANY = "*"

_METADATA = frozenset(map(ip_address, ("100.100.100.200", "168.63.129.16", "192.0.0.192", "fd00:ec2::254", "fd20:ce::254")))
"""Where clouds answer their machines with credentials. Most use a link-local address."""

_THIS_NETWORK = ip_network("0.0.0.0/8")
_NAT64 = IPv6Network("64:ff9b::/96")

_Address = IPv4Address | IPv6Address
T = TypeVar("T")


class Hosts(msgspec.Struct, frozen=True):
    """Public servers, and those that are ``listed``: names, ``*.`` and the end of names, addresses and networks, or ``*``.

    With ``private``, servers in private networks as well, and this machine at its public addresses. Its loopback, what is on its
    link only, and what gives a machine its credentials have to be listed in any case.
    """

    listed: tuple[str, ...] = ()
    private: bool = False
    setting: str = "VEIL_GIT_HOSTS"
    """Which the operator extends to allow more."""
    on: str = "each home node of the namespace"
    """Where that has to be done."""

    def admits(self, name: str, address: str) -> bool:
        """Whether a connection to the server ``name`` may go to this address."""
        found = _plain(ip_address(address.partition("%")[0]))
        if any(_fits(entry, name.lower().rstrip("."), found) for entry in self.listed):
            return True
        return not _is_own(found) and (self.private or (found.is_global and not _is_here(found)))

    def allowed(self, name: str, answers: Iterable[tuple[str, T]]) -> list[T]:
        """Of the answers for a name, each with its address, those that may be asked. Raises Forbidden when none is."""
        found = list(answers)
        admitted = [answer for address, answer in found if self.admits(name, address)]
        if found and not admitted:
            raise Forbidden(
                f"{name} is not a public server, and the operator of the requesting node has not allowed it",
                hint=f"set {self.setting}={name} on {self.on}, keeping the hosts already listed there, and restart the node",
            )
        return admitted

    def addresses_of(self, name: str, port: int) -> list[str]:
        """Where to connect to, the best first; blocks. Raises Forbidden, and OSError for a name that is not known."""
        try:
            answers: list[Any] = socket.getaddrinfo(name, port, type=socket.SOCK_STREAM)
        except UnicodeError as error:
            raise OSError(f"{name!r} is not a host name") from error
        return self.allowed(name, ((answer[4][0], answer[4][0]) for answer in answers))

    def check_address(self, name: str) -> None:
        """Of a server that is named by its address, for which nothing is resolved. Raises Forbidden."""
        with contextlib.suppress(ValueError):
            self.allowed(name, [(str(ip_address(name)), None)])


ANYWHERE = Hosts((ANY,))


def _plain(address: _Address) -> _Address:
    """The IPv4 address that an IPv6 one stands for."""
    if isinstance(address, IPv4Address):
        return address
    if address in _NAT64:
        return IPv4Address(int(address) & 0xFFFFFFFF)
    return address.ipv4_mapped or address.sixtofour or address


def _is_own(address: _Address) -> bool:
    return (
        address.is_loopback
        or address.is_link_local
        or address.is_unspecified
        or address.is_multicast
        or address in _THIS_NETWORK
        or address in _METADATA
    )


def _is_here(address: _Address) -> bool:
    """Whether an interface of this machine has it: a connection there comes in behind the firewall in front of the machine."""
    entries = [
        entry for of in psutil.net_if_addrs().values() for entry in of if entry.family in (socket.AF_INET, socket.AF_INET6)
    ]
    return any(ip_address(entry.address.partition("%")[0]) == address for entry in entries)


def _fits(entry: str, name: str, address: _Address) -> bool:
    if entry == ANY:
        return True
    try:
        return address in ip_network(entry, strict=False)
    except ValueError:
        wanted = entry.lower().rstrip(".")
        return name.endswith(wanted[1:]) if wanted.startswith("*.") else name == wanted
