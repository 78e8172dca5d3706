"""Turns NetworkPolicies into firewall rules for the traffic of one node's Instances, with each other and the world. Pure.

Connections by a service's address do not pass these rules: the process that carries them asks the same policies. A rule lets a
packet go on to where it would have been judged without policies; a packet that no rule matches is refused.

Only addresses, numbers and members of a Literal come from the policies. So no text that others have written gets into the rules.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from veil.errors import LimitExceeded
from veil.host.services.policies import SHUT, Policies
from veil.model.wire.network_policies import OutsideNetwork, PolicyRule, PortRange, Rules

RULES_MAX = 2048
"""How many rules all namespaces of a node may have together.

nft needs some four seconds for as many, and its time grows with the square of the count. Other Instances wait meanwhile.
"""

ADDRESSES_A_RULE = 32
"""A rule with more addresses than this in its sets counts as several: they cost nft as much."""

Members = Mapping[str, list[IPv4Address]]
"""The Instances of one namespace, by their workload."""


class Narrowed(NamedTuple):
    """Holds the chains, and the elements of the verdict maps that say which addresses they apply to."""

    chains: str
    leaving: tuple[str, ...]
    entering: tuple[str, ...]
    closed: tuple[str, ...]
    """Namespaces that are closed, because their policies come to more rules than there is room for."""


class _Chain(NamedTuple):
    """What the packets of one workload have to pass in one direction."""

    addresses: Collection[IPv4Address]
    is_leaving: bool
    lines: tuple[str, ...]


def narrowed(
    spaces: Mapping[str, Members], policies: Mapping[str, Policies], subnets: Sequence[IPv4Network], own: Collection[str] = ()
) -> Narrowed:
    """Returns chains for all workloads that are narrowed. ``subnets`` have all Instances.

    The operator's ``own`` namespaces come first where there is no room for the rules of all, then those with few rules.
    """
    chains_of: dict[str, list[_Chain]] = {}
    needs: dict[str, int] = {}
    for namespace in (name for name in spaces if policies.get(name)):
        try:
            chains_of[namespace], needs[namespace] = _read(spaces[namespace], policies[namespace], subnets)
        except LimitExceeded:
            needs[namespace] = RULES_MAX + 1
    room = RULES_MAX
    closed = []
    for namespace in sorted(needs, key=lambda name: (name not in own, needs[name], name)):
        if needs[namespace] > room:
            chains_of[namespace], _ = _read(spaces[namespace], SHUT, subnets)
            closed.append(namespace)
        else:
            room -= needs[namespace]
    return _render_chains([chain for namespace in sorted(chains_of) for chain in chains_of[namespace]], closed)


def _render_chains(chains: Iterable[_Chain], closed: Iterable[str]) -> Narrowed:
    """Returns the chains as text, with their verdict maps. Workloads with the same rules share a chain."""
    numbers: dict[tuple[str, ...], int] = {}
    leaving: list[str] = []
    entering: list[str] = []
    for chain in chains:
        number = numbers.setdefault(chain.lines, len(numbers))
        (leaving if chain.is_leaving else entering).extend(f"{address} : jump narrowed{number}" for address in chain.addresses)
    texts = [
        "\n".join([f"chain narrowed{number} {{", *(f"  {line}" for line in lines), "}"]) for lines, number in numbers.items()
    ]
    return Narrowed("\n".join(texts), tuple(leaving), tuple(entering), tuple(closed))


def _read(members: Members, policies: Policies, subnets: Sequence[IPv4Network]) -> tuple[list[_Chain], int]:
    """Returns the chains of one namespace, and for how many rules they count. Raises LimitExceeded past RULES_MAX."""
    chains: list[_Chain] = []
    count = 0
    for workload in sorted(members):
        for is_leaving, rules in ((True, policies.leaving(workload)), (False, policies.entering(workload))):
            if rules is None:
                continue
            lines: dict[str, None] = {}
            for line, addresses in _lines(rules, "daddr" if is_leaving else "saddr", members, subnets):
                if line not in lines:
                    lines[line] = None
                    count += 1 + addresses // ADDRESSES_A_RULE
                if count > RULES_MAX:
                    raise LimitExceeded(f"the policies of a namespace need more than RULES_MAX={RULES_MAX} rules")
            chains.append(_Chain(members[workload], is_leaving, (*lines, "goto refuse" if is_leaving else "goto keep_out")))
    return chains, count


def _lines(rules: Rules, side: str, members: Members, subnets: Sequence[IPv4Network]) -> Iterator[tuple[str, int]]:
    """Yields each line of a chain with its count of addresses. ``side`` names the other end's address in a packet."""
    for rule in rules or ():
        for other, addresses in _others(rule, side, members, subnets):
            if not rule.ports:
                yield f"{other}return", addresses
            for protocol in ("TCP", "UDP"):
                if ports := _merged(port_range for port_range in rule.ports if port_range.protocol == protocol):
                    yield (
                        f"{other}meta l4proto {protocol.lower()} th dport {{ {', '.join(ports)} }} return",
                        addresses + len(ports),
                    )


def _others(rule: PolicyRule, side: str, members: Members, subnets: Sequence[IPv4Network]) -> Iterator[tuple[str, int]]:
    """Yields the matches for the permitted other ends, each with its count of addresses."""
    if rule.anybody:
        yield "", 0
        return
    named = members if rule.workloads is None else members.keys() & {*rule.workloads}
    if addresses := sorted(address for name in named for address in members[name]):
        yield f"ip {side} {{ {', '.join(map(str, addresses))} }} ", len(addresses)
    if ranges := _outside(rule.networks, subnets):
        yield f"ip {side} {{ {', '.join(f'{IPv4Address(first)}-{IPv4Address(last)}' for first, last in ranges)} }} ", len(ranges)


def _outside(networks: Iterable[OutsideNetwork], subnets: Sequence[IPv4Network]) -> list[tuple[int, int]]:
    """Returns the addresses that are in one of ``networks`` and in none of ``subnets``, as ranges that do not touch."""
    ranges: list[tuple[int, int]] = []
    for outside in networks:
        first, end = _range(outside.network)
        for without in _joined(map(_range, (*subnets, *outside.without))):
            if without[0] > first:
                ranges.append((first, min(end, without[0] - 1)))
            first = max(first, without[1] + 1)
        ranges.append((first, end))
    return _joined((first, last) for first, last in ranges if first <= last)


def _range(network: IPv4Network) -> tuple[int, int]:
    return int(network.network_address), int(network.broadcast_address)


def _merged(ranges: Iterable[PortRange]) -> list[str]:
    joined = _joined((ports.first, ports.last) for ports in ranges if ports.first <= ports.last)
    return [f"{first}-{last}" if first < last else f"{first}" for first, last in joined]


def _joined(ranges: Iterable[tuple[int, int]]) -> list[tuple[int, int]]:
    """Returns the same numbers in ascending ranges: nft takes no set whose parts overlap."""
    joined: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if joined and first <= joined[-1][1] + 1:
            joined[-1] = joined[-1][0], max(last, joined[-1][1])
        else:
            joined.append((first, last))
    return joined
