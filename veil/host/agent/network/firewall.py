"""Writes what Instances may reach as the rules of one nftables table. Pure.

Each Instance is at the end of a link of its own, so all its packets pass this table: by ``forward`` if they are for others, by
``input`` if they are for the node. An accept holds for this table alone, and other programs' tables still count. A refusal is
final, whatever Docker or ufw accept. Source: nft(8).

Each packet is judged, also of a connection that was let through once: ``ct state established`` would keep open for good what
earlier rules allowed, or what passed while there were none.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, collapse_addresses
from string import Template

from veil.base.outbound.inside import CLOSED, is_lan
from veil.base.settings.values import Destination
from veil.host.agent.network.dataset_rules import LimitedLink, database_rules, limited_chains
from veil.host.agent.network.policy_rules import narrowed
from veil.host.datasets.addresses import DatabaseAddress
from veil.host.runtime.ports import PortMapping
from veil.host.services.addresses import NAMES_PORT, POOL, SERVICES_PORT
from veil.host.services.client_addresses import CARRIER_MARK, STAND_INS
from veil.host.services.policies import Policies
from veil.host.services.state import SiteLimit, Uplink

REFUSED = "refused"
"""This set of the table holds refused connections: source, destination, protocol and port."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Attached:
    """One Instance as the firewall sees it. ``interface`` is the node's end of its link; empty for one on the shared bridge."""

    interface: str
    address: IPv4Address
    namespace: str
    own: bool
    """True if the Instance is of a namespace of the node's operator."""
    names: tuple[str, ...] = ()
    """Its neighbours know the Instance by these names."""
    instance: str = ""
    """The agent's name for the Instance."""
    listens: tuple[int, ...] = ()
    """Its neighbours may connect to these TCP ports of it."""
    datagrams: tuple[int, ...] = ()
    """Its neighbours may send to these UDP ports of it."""
    ports: tuple[PortMapping, ...] = ()
    reach: SiteLimit | None = None
    """The site's limit, for an Instance with a dataset."""
    uplink: Uplink | None = None
    """An Instance with an uplink has no neighbours."""
    network: str = ""
    """The path of its network namespace, if it has an uplink."""
    alias: str = ""
    """Its workload's alias, if the name is hidden."""

    @property
    def workload(self) -> str:
        """What policies and other nodes call the Instance's workload."""
        return self.alias or (self.names[1] if self.names[1:] else "")


@dataclass(frozen=True, slots=True)
class PodRanges:
    """The Pod ``network`` of all nodes, if the operator names one, and the ``blocks`` of this node's Instances."""

    network: IPv4Network | None = None
    blocks: tuple[IPv4Network, ...] = ()


NO_POD_RANGES = PodRanges()

RULES = Template("""\
set links { type ifname; $links }
set closed { type ipv4_addr; flags interval; $closed }
set own { type ipv4_addr; $own }
set refused {                                     # what Instances asked for lately, so that their owners can be told
  type ipv4_addr . ipv4_addr . inet_proto . inet_service; size 4096; flags dynamic,timeout; timeout 10m;
}
$members
map neighbours { type ipv4_addr : verdict; $neighbours }
$narrowed
map narrow_leaving { type ipv4_addr : verdict; $narrow_leaving }    # what NetworkPolicies let through goes on
map narrow_entering { type ipv4_addr : verdict; $narrow_entering }
$limited
chain sources {
  type filter hook prerouting priority raw; policy accept;
  iifname @links meta nfproto ipv6 drop           # Instances have no such addresses but the link's own
  iifname @links fib saddr . iif oif missing drop # nor any but the one behind the link
}
chain forward {
  type filter hook forward priority filter - 10; policy accept;
  iifname @links goto leaving
  oifname @links goto arriving
  ip saddr $subnets iifname != "$bridge" drop      # iptables lets these addresses pass, and here they are nobody's
  ip daddr $subnets oifname != "$bridge" drop
}
chain leaving {
  ct direction reply accept
  meta l4proto icmp ct state related accept
  ip saddr vmap @narrow_leaving
  ip daddr vmap @narrow_entering
  ip saddr vmap @neighbours
  ip daddr $subnets goto refuse                    # all others, by their published ports too
  jump databases
  ip saddr @own jump allowed
  ip daddr @closed goto refuse
}
chain arriving {
  ct direction reply accept
  meta l4proto icmp ct state related accept
  ip daddr vmap @narrow_entering
  ct status dnat accept                           # a published port
  iifname "$bridge" ip saddr vmap @neighbours
  drop
}
chain input {
  type filter hook input priority filter - 10; policy accept;
  iifname @links goto node
}
chain node {
  ct direction reply accept
  meta l4proto icmp ct state related accept
  ip daddr $gateway meta l4proto { tcp, udp } th dport $names_port accept
  ip daddr $gateway meta l4proto { tcp, udp } th dport $services_port accept
  ip saddr vmap @narrow_leaving
  jump databases
  ip saddr @own jump allowed
  goto refuse
}
chain databases {
$databases
}
chain allowed {
$allowed
}
chain keep_out {
  iifname @links goto refuse
  drop                                            # who is outside is told nothing, and not noted
}
chain refuse {
  meta l4proto { tcp, udp } update @$refused { ip saddr . ip daddr . meta l4proto . th dport }
  meta l4proto tcp reject with tcp reset          # the kernel is sparing with ICMP: most clients would wait in vain
  reject with icmpx admin-prohibited
}

chain published {
$published
}
chain other_nodes {
  jump databases                                  # they may be in the Pod network's range
$other_nodes
}
chain from_outside {
  type nat hook prerouting priority dstnat; policy accept;
  iifname @links ip daddr $gateway meta l4proto { tcp, udp } th dport 53 redirect to :$names_port
  iifname @links ip daddr $services meta l4proto { tcp, udp } redirect to :$services_port
  fib daddr type local jump published
  iifname @links fib daddr type != local jump other_nodes
}
chain from_node {
  type nat hook output priority -100; policy accept;
  fib daddr type local jump published
$to_server
}
chain way_out {
  type nat hook postrouting priority srcnat; policy accept;
$from_client
  ip saddr $subnets ip daddr != $subnets masquerade
  ip saddr { $listed, 127.0.0.0/8 } ip daddr $subnets ct status dnat masquerade  # who asks itself, and who asks 127.0.0.1
}
""")


def rules(
    attached: Iterable[Attached],
    *,
    subnet: IPv4Network,
    bridge: str,
    pods: PodRanges = NO_POD_RANGES,
    lans: Iterable[IPv4Network] = (),
    allowed: Iterable[Destination] = (),
    policies: Mapping[str, Policies] | None = None,
    on_closed: Callable[[tuple[str, ...]], None] = lambda namespaces: None,
) -> str:
    """Returns the table's text, without its name: the same for the same Instances, in whatever order.

    ``lans`` are networks that the machine is in; they may have public addresses. What is ``allowed`` is open to the operator's
    own namespaces. ``policies`` are those of namespaces, by their names. ``on_closed`` is called with the namespaces that are
    closed, because theirs need more rules than there is room for.
    """
    instances = sorted(attached, key=lambda instance: instance.address)
    members: dict[str, list[IPv4Address]] = {}
    neighbours = [instance for instance in instances if instance.uplink is None]
    for instance in neighbours:
        members.setdefault(instance.namespace, []).append(instance.address)
    number = {namespace: position for position, namespace in enumerate(sorted(members))}
    workloads: dict[str, dict[str, list[IPv4Address]]] = {}
    for instance in instances:
        workloads.setdefault(instance.namespace, {}).setdefault(instance.workload, []).append(instance.address)
    subnets = [*collapse_addresses([subnet, *pods.blocks])]
    allowed = [*allowed]
    narrow = narrowed(workloads, policies or {}, subnets, {instance.namespace for instance in instances if instance.own})
    on_closed(narrow.closed)
    closed = collapse_addresses([*CLOSED, *subnets, *filter(is_lan, lans)])
    limited = list(_limited(instances))
    to_server, from_client = _client_addresses(instances, pods.network, gateway_of(subnet))
    return RULES.substitute(
        to_server=to_server,
        from_client=from_client,
        subnets=_set(subnets),
        listed=", ".join(map(str, subnets)),
        other_nodes="\n".join(_to_other_nodes(pods.network, subnets, allowed)) if pods.network else "",
        bridge=bridge,
        links=_elements(f'"{instance.interface}"' for instance in instances if instance.interface),
        closed=_elements(closed),
        own=_elements(instance.address for instance in instances if instance.own),
        members="\n".join(f"chain members{at} {{ ip daddr {_set(members[name])} accept; }}" for name, at in number.items()),
        neighbours=_elements(f"{instance.address} : jump members{number[instance.namespace]}" for instance in neighbours),
        narrowed=narrow.chains,
        limited=limited_chains(limited, gateway_of(subnet), _set(subnets)),
        databases=database_rules(limited),
        narrow_leaving=_elements(narrow.leaving),
        narrow_entering=_elements(narrow.entering),
        gateway=gateway_of(subnet),
        names_port=NAMES_PORT,
        services=POOL,
        services_port=SERVICES_PORT,
        allowed="\n".join(map(_allow, allowed)),
        published="\n".join(_publish(instances)),
        refused=REFUSED,
    )


def _to_other_nodes(network: IPv4Network, subnets: Iterable[IPv4Network], allowed: Iterable[Destination]) -> Iterator[str]:
    """Leads the Pod network into the carrier, apart from machines in it that the operator has opened to its own namespaces."""
    yield from (f"  ip saddr @own {_allow(to).strip()}" for to in allowed if to.network.subnet_of(network))
    yield f"  ip daddr {network} ip daddr != {_set(subnets)} meta l4proto {{ tcp, udp }} redirect to :{SERVICES_PORT}"


def _client_addresses(instances: Iterable[Attached], network: IPv4Network | None, gateway: IPv4Address) -> tuple[str, str]:
    """Returns the two rules that translate a stand-in of the carrier (:mod:`veil.host.services.client_addresses`)."""
    servers = [f'"{instance.interface}" : {instance.address}' for instance in instances if instance.interface]
    if network is None or not servers:
        return "", ""
    client = f"ct original ip daddr & {network.hostmask} | {network.network_address}"
    return (
        f"  ip daddr {STAND_INS} meta mark {CARRIER_MARK} dnat ip to oifname map {_set(servers)}",
        f"  oifname @links ip saddr {gateway} ct status dnat ct original ip daddr {STAND_INS} snat ip to {client}",
    )


def _limited(instances: Sequence[Attached]) -> Iterator[LimitedLink]:
    addresses: dict[tuple[str, ...], list[IPv4Address]] = {}
    for instance in instances:
        addresses.setdefault((instance.namespace, *instance.names[1:2]), []).append(instance.address)
    for instance in instances:
        if instance.reach is not None:
            named = [address for name in instance.reach.workloads for address in addresses.get((instance.namespace, name), ())]
            databases = tuple(DatabaseAddress(IPv4Address(host), port) for host, port in instance.reach.databases)
            yield LimitedLink(instance.interface, tuple(named), instance.reach.incoming, databases)


def gateway_of(subnet: IPv4Network) -> IPv4Address:
    """Returns the address of the node's end of each link."""
    return subnet[1]


def _set(elements: Iterable[object]) -> str:
    return f"{{ {', '.join(map(str, elements))} }}"


def _elements(elements: Iterable[object]) -> str:
    """Returns the elements clause of a named set; empty for a set without any."""
    items = list(elements)
    return f"elements = {_set(items)}" if items else ""


def _allow(to: Destination) -> str:
    if to.ports is None:
        return f"  ip daddr {to.network} accept"
    protocols = _set([to.protocol] if to.protocol else ["tcp", "udp"])
    return f"  ip daddr {to.network} meta l4proto {protocols} th dport {to.ports[0]}-{to.ports[-1]} accept"


def _publish(instances: Iterable[Attached]) -> Iterator[str]:
    published = [(port, instance.address) for instance in instances if instance.interface for port in instance.ports]
    for protocol in ("tcp", "udp"):
        entries = [
            f"{port.host_port} : {address} . {port.container_port}" for port, address in published if port.protocol == protocol
        ]
        if entries:
            yield f"  dnat ip to {protocol} dport map {_set(entries)}"
