"""Turns a site's limits on the connections of Instances with datasets into chains of the firewall. Pure.

The chains hook in before all others, and the others judge only what these accept. So no NetworkPolicy, and nothing that the
operator opens for its own namespaces, widens a limit. They do not note what they refuse: the owner reads those notes, and a
program could encode rows of the dataset in the addresses that it tries.
"""

from collections.abc import Iterable, Iterator
from ipaddress import IPv4Address
from typing import NamedTuple

from veil.host.datasets.addresses import DatabaseAddress
from veil.host.services.addresses import NAMES_PORT, SERVICES_PORT


class LimitedLink(NamedTuple):
    """The link of one Instance, and the addresses of the named workloads' Instances on this node."""

    interface: str
    named: tuple[IPv4Address, ...]
    incoming: bool
    databases: tuple[DatabaseAddress, ...] = ()


_REFUSE = "chain limited_refuse {\n  meta l4proto tcp reject with tcp reset\n  reject with icmpx admin-prohibited\n}\n"


def database_rules(links: Iterable[LimitedLink]) -> str:
    """Returns the rules that open each link's databases, for chains that would refuse a private address."""
    return "\n".join(f'  iifname "{link.interface}" {match} accept' for link in links for match in _databases(link, "original"))


def limited_chains(links: Iterable[LimitedLink], gateway: IPv4Address, subnets: str) -> str:
    """Returns the chains; none without links. Leaving and entering have one each, so that both ends' limits hold.

    ``subnets`` is the set of this node's Instances' addresses.
    """
    if not (all_links := list(links)):
        return ""
    chains = (
        ("leaving", "forward", [line for link in all_links for line in _leaving(link, subnets)]),
        ("entering", "forward", [line for link in all_links for line in _entering(link)]),
        ("node", "input", [line for link in all_links for line in _to_node(link, gateway)]),
    )
    return _REFUSE + "".join(
        f"chain limited_{name} {{\n  type filter hook {hook} priority filter - 20; policy accept;\n  "
        + "\n  ".join(lines)
        + "\n}\n"
        for name, hook, lines in chains
    )


def _databases(link: LimitedLink, direction: str) -> Iterator[str]:
    """Yields a match for each database, by the address that the program asked for: Docker may have translated that address."""
    for host, port in link.databases:
        yield f"meta l4proto tcp ct direction {direction} ct original ip daddr {host} ct original proto-dst {port}"


def _leaving(link: LimitedLink, subnets: str) -> Iterator[str]:
    """Yields the rules for what the Instance sends. No Instance can pose as a database by getting its address or port."""
    yield from (f'iifname "{link.interface}" ip daddr != {subnets} {match} accept' for match in _databases(link, "original"))
    if link.named:
        yield f'iifname "{link.interface}" ip daddr {_nft_set(link)} {"" if link.incoming else "ct direction original "}accept'
    yield f'iifname "{link.interface}" goto limited_refuse'


def _entering(link: LimitedLink) -> Iterator[str]:
    yield from (f'oifname "{link.interface}" {match} accept' for match in _databases(link, "reply"))
    if link.named:
        yield f'oifname "{link.interface}" ip saddr {_nft_set(link)} {"" if link.incoming else "ct direction reply "}accept'
    yield f'oifname "{link.interface}" drop'


def _to_node(link: LimitedLink, gateway: IPv4Address) -> Iterator[str]:
    """Yields the rules for what the Instance sends to its node.

    The process that answers names and carries connections keeps the same limit (:mod:`veil.host.services.carrier.lookups`).
    """
    ports = f"meta l4proto {{ tcp, udp }} th dport {{ {NAMES_PORT}, {SERVICES_PORT} }}"
    yield f'iifname "{link.interface}" ip daddr {gateway} {ports} ct direction original accept'
    yield from (f'iifname "{link.interface}" {match} accept' for match in _databases(link, "original"))
    if link.incoming:
        yield f'iifname "{link.interface}" ct direction reply accept'
    yield f'iifname "{link.interface}" goto limited_refuse'


def _nft_set(link: LimitedLink) -> str:
    return f"{{ {', '.join(map(str, link.named))} }}"
