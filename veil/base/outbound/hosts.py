"""Decides which servers a node may connect to for a GitSource, an image's name or a registry's answer.

The author of a manifest may have no right to reach the networks of the node that acts on it. A name is resolved once, and the
connection goes to an address that was allowed: asked again, the name's server could give another one.
"""

import socket
from collections.abc import Iterable
from ipaddress import ip_address, ip_network
from typing import Any, TypeVar

import msgspec

from veil.base.outbound.inside import IpAddress, is_inside, is_local, plain, this_machine
from veil.base.outbound.servers import Server
from veil.errors import Forbidden

ANY = "*"

T = TypeVar("T")


class Hosts(msgspec.Struct, frozen=True):
    """Admits public servers, and those that are ``listed``: by name, ``*.`` and a domain, address, network, or ``*`` for all.

    With ``private`` it also admits servers that are inside (:mod:`veil.base.outbound.inside`). This machine's loopback,
    link-local addresses, and what gives a machine its credentials have to be listed in any case.
    """

    listed: tuple[str, ...] = ()
    private: bool = False
    setting: str = "VEIL_GIT_HOSTS"
    """The setting that the operator extends to allow more servers. Refusals name it."""
    on: str = "each home node of the namespace"
    """The nodes on which the operator has to change that setting."""

    def lists(self, server: Server) -> bool:
        """True if the server is listed as it is written, whatever its name resolves to."""
        return any(_fits(entry, server, server.address) for entry in self.listed)

    def admits(self, server: Server, address: str) -> bool:
        """True if a connection to the server may go to this address."""
        ip = ip_address(address)
        if any(_fits(entry, server, ip) for entry in self.listed):
            return True
        return not (is_local(ip) if self.private else is_inside(ip, this_machine()))

    def allowed(self, server: Server, answers: Iterable[tuple[str, T]]) -> list[T]:
        """Returns the answers for a name whose addresses are admitted. Raises Forbidden if there are answers, and none is."""
        candidates = list(answers)
        admitted = [answer for address, answer in candidates if self.admits(server, address)]
        if candidates and not admitted:
            raise Forbidden(
                f"{server} is not a public server, and the operator of the requesting node has not allowed it",
                hint=f"set {self.setting}={server} on {self.on}, keeping the hosts already listed there, and restart the node",
            )
        return admitted

    def addresses_of(self, server: Server, port: int) -> list[str]:
        """Returns the addresses to connect to, the best first. Blocks. Raises Forbidden, and OSError for an unknown name."""
        answers: list[Any] = socket.getaddrinfo(server.host, port, type=socket.SOCK_STREAM)  # noqa: TID251 - this package judges the addresses
        return self.allowed(server, ((answer[4][0], answer[4][0]) for answer in answers))

    def check_address(self, server: Server) -> None:
        """Raises Forbidden for a server that is named by an address which is not admitted. No resolver would check that one."""
        if server.address is not None:
            self.allowed(server, [(server.host, None)])


ANYWHERE = Hosts((ANY,))


def _fits(entry: str, server: Server, address: IpAddress | None) -> bool:
    if entry == ANY:
        return True
    try:
        network = ip_network(entry, strict=False)
    except ValueError:
        name = str(server)
        wanted = entry.lower().rstrip(".")
        return server.address is None and (name.endswith(wanted[1:]) if wanted.startswith("*.") else name == wanted)
    return address is not None and plain(address) in network
