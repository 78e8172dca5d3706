"""Indexes the state for a gateway: what each of its ports stands for, and what pods are told when they ask for names. Pure.

A name leads to its Kubernetes Service, never to a pod. The cluster's own names and addresses do not exist for Instances.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from typing import Any

import dns.exception
import dns.name
import dns.rcode
import dns.reversename
from dns.message import Message
from msgspec import structs

from veil.base.types import ReplicaKey
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.carrier.names import Names, addresses_in, failed, name_parts, reply_with, without_port
from veil.host.services.policies import ConnectionSource
from veil.host.services.routes import GatewayRoute
from veil.host.services.state import CarrierState, ServedInstance
from veil.model.wire.network_policies import Protocol

USUAL_DOMAIN = "cluster.local"


def cluster_zones(resolv_conf: str) -> list[dns.name.Name]:
    """Returns the zones of the cluster's own names, from the search path that the kubelet gives a pod."""
    searched = [name for words in map(str.split, resolv_conf.splitlines()) if words[:1] == ["search"] for name in words[1:]]
    domains = {USUAL_DOMAIN, *(name.removeprefix("svc.") for name in searched if name.startswith("svc."))}
    return [dns.name.from_text(domain) for domain in sorted(domains)]


@dataclass(frozen=True, slots=True, kw_only=True)
class GatewayFacts:
    """Holds what a gateway knows without the node."""

    zones: Collection[dns.name.Name]
    is_open: Callable[[GatewayRoute], bool]
    """True if Kubernetes has put a route into effect."""
    on_missing: Callable[[ServedInstance, str], None]
    """Notes that an Instance has asked for a name that has no route."""
    is_vouched: Callable[[], bool]
    """True while the node follows its pods' addresses."""


class GatewayLookups(Lookups):
    """Answers as :class:`Lookups` does, for Instances whose pods have an address."""

    def __init__(self, state: CarrierState, facts: GatewayFacts) -> None:
        super().__init__(structs.replace(state, served=tuple(instance for instance in state.served if instance.address)))
        self.facts = facts
        self.routes = {route.called: route for route in state.gateway.routes if route.address}
        self.ports = {
            (port.protocol, port.at): (state.addresses[called], port.port)
            for called, route in self.routes.items()
            if called in state.addresses
            for port in route.ports
        }
        """The service's address and port for which each port of the gateway stands."""
        self._names: dict[str, Names] = {}

    def names_of(self, namespace: str) -> Names:
        """Returns what answers at the DNS port of a namespace."""
        if namespace not in self._names:
            self._names[namespace] = _GatewayNames(
                self, namespace, self._unheard, ports=self._named_ports, confined=self._confined
            )
        return self._names[namespace]

    def here(self, key: ReplicaKey, port: int, protocol: Protocol, source: ConnectionSource) -> str:
        """Answers as the base class does while the node vouches. Otherwise an address may be another tenant's pod's by now."""
        return super().here(key, port, protocol, source) if self.facts.is_vouched() else ""


class _GatewayNames(Names):
    def __init__(self, lookups: GatewayLookups, namespace: str, unheard: Collection[str], **others: Any) -> None:
        served = [structs.replace(instance, names=()) for instance in lookups.state.served if instance.namespace == namespace]
        super().__init__(
            served, {called: route.address for called, route in lookups.routes.items() if not route.is_dns}, unheard, **others
        )
        self._lookups = lookups
        self._closed = [ip_network(network) for network in lookups.state.gateway.closed]

    def may_come(self, question: Message, address: str) -> bool:
        """True if the answer may come soon: a pod runs before Kubernetes reports its address, and a name precedes its route."""
        if address not in self._by_address:
            return True
        if not (called := self._without_route(question, address)):
            return super().may_come(question, address)
        if called not in self._lookups.routes:
            self._lookups.facts.on_missing(self._by_address[address], called)
        return called not in self._lookups.state.gateway.refused

    def answer(self, question: Message, address: str) -> Message | None:
        if self._without_route(question, address):
            return failed(question)
        reply = super().answer(question, address)
        if reply is None and self._is_the_clusters(question.question[0].name, self._by_address[address]):
            return reply_with(question, dns.rcode.NXDOMAIN)
        return reply

    def filter_answer(self, question: Message, answer: Message, address: str) -> Message:
        asker = self._by_address.get(address)
        if not (asker is not None and asker.own) and any(map(self._is_closed, addresses_in(answer))):
            return reply_with(question, dns.rcode.NXDOMAIN)
        return super().filter_answer(question, answer, address)

    def _without_route(self, question: Message, address: str) -> str:
        """Returns what the name is called if the asker's namespace has it, and no route leads there yet."""
        if (asker := self._by_address.get(address)) is None or len(question.question) != 1:
            return ""
        called = "/".join(name_parts(without_port(question.question[0].name), asker.namespace))
        route = self._lookups.routes.get(called)
        is_open = route is not None and self._lookups.facts.is_open(route)
        return called if called in self._lookups.state.addresses and not is_open else ""

    def _is_the_clusters(self, name: dns.name.Name, asker: ServedInstance) -> bool:
        if any(map(name.is_subdomain, self._lookups.facts.zones)):
            return True
        try:
            return not asker.own and self._is_closed(dns.reversename.to_address(name))
        except dns.exception.DNSException, ValueError:
            return False

    def _is_closed(self, address: str) -> bool:
        return any(ip_address(address) in network for network in self._closed)
