"""Decides the answer to an Instance's DNS query.

The asker's address identifies the Instance and its namespace. A namespace's names exist only for its own Instances: ``db``,
``db.team-a`` and ``db.team-a.veil.internal`` for a workload, ``db-0.db.team-a`` or ``0.db.team-a`` for one of its replicas,
``db-1-0`` for an Instance here. ``_http._tcp.db`` has the number of the port with that name. Manifests that were written for
Kubernetes end names in ``svc.cluster.local``. All other queries go on to the machine's own resolver, as far as NetworkPolicies
let the Instance ask at all. Answers from there with inside addresses are private to the operator's company, so only Instances of
the operator's own namespaces get them.

Source: RFC 1035; RFC 2782 for ports; RFC 2308 for names that exist and have nothing of a type. ICANN keeps ``internal`` free for
private use.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from ipaddress import IPv4Address, ip_address

import dns.exception
import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdataclass
import dns.rdatatype
import dns.reversename
import dns.rrset
from dns.message import Message
from dns.rdtypes.IN.SRV import SRV
from dns.rdtypes.svcbbase import ParamKey

from veil.base.outbound.inside import is_inside, is_private, this_machine
from veil.host.services.carrier.pod_records import PodDns
from veil.host.services.state import ServedInstance
from veil.model.kube_rules.pod_names import CLUSTER_DOMAIN, SERVICES_DOMAIN, PodNames
from veil.model.rollout.names import ZONE
from veil.model.wire.network_policies import Protocol

INSIDE = dns.name.from_text(ZONE)
CLUSTER = dns.name.from_text(CLUSTER_DOMAIN)
KUBERNETES = dns.name.from_text(SERVICES_DOMAIN)
BY_ADDRESS = dns.name.from_text(f"pod.{CLUSTER_DOMAIN}")
SHORT = dns.name.from_text("svc")
TTL_S = 30

_PROTOCOLS: dict[str, Protocol] = {"_tcp": "TCP", "_udp": "UDP"}

PortCalled = tuple[str, Protocol, int]
"""Holds a port's name, protocol and number."""


class Names:
    """Answers for the names of one node's Instances.

    ``services`` are addresses, called as in :class:`veil.host.services.state.CarrierState`.
    """

    def __init__(
        self,
        served: Iterable[ServedInstance],
        services: Mapping[str, str] | None = None,
        unheard: Collection[str] = (),
        *,
        ports: Mapping[str, Collection[PortCalled]] | None = None,
        confined: Collection[str] = (),
        pods: PodDns | None = None,
    ) -> None:
        """``unheard`` are the namespaces whose services no home node has reported yet.

        ``ports`` are the named ports of services. An Instance at one of the addresses ``confined`` gets answers only about its
        own namespace.
        """
        self._ports = ports or {}
        self._pods = pods or PodDns()
        self._reaches_pods = pods is not None
        self._confined = confined
        self._services = services or {}
        self._unheard = unheard
        self._by_address = {instance.address: instance for instance in served}
        self._addresses: dict[tuple[str, str], list[str]] = {}
        for instance in self._by_address.values():
            for name in instance.names:
                self._addresses.setdefault((instance.namespace, name), []).append(instance.address)

    def answer(self, question: Message, address: str) -> Message | None:
        """Returns the answer for the Instance at ``address``; None if the machine's resolvers have to be asked."""
        asker = self._by_address.get(address)
        if asker is None or len(question.question) != 1:
            return reply_with(question, dns.rcode.REFUSED)
        name = question.question[0].name
        kind = question.question[0].rdtype
        if kind == dns.rdatatype.PTR and (full_name := self._pods.name_of(_reversed(name), asker)):
            reply = reply_with(question, dns.rcode.NOERROR)
            reply.flags |= dns.flags.AA
            reply.answer.append(dns.rrset.from_text(name, TTL_S, "IN", "PTR", f"{full_name}."))
            return reply
        if (kind == dns.rdatatype.SRV or without_port(name) != name) and (records := self._ports_at(name, asker)):
            return self._with_ports(question, records if kind in (dns.rdatatype.SRV, dns.rdatatype.ANY) else [], asker)
        addresses = self._find(name, asker)
        if addresses:
            reply = reply_with(question, dns.rcode.NOERROR)
            reply.flags |= dns.flags.AA
            if kind in (dns.rdatatype.A, dns.rdatatype.ANY):
                reply.answer.append(dns.rrset.from_text(name, TTL_S, "IN", "A", *addresses))
            return reply
        if _is_in_zone(name) or (not asker.own and _is_hidden_reverse(name)):
            return reply_with(question, dns.rcode.NXDOMAIN)
        return reply_with(question, dns.rcode.REFUSED) if address in self._confined else None

    def may_come(self, question: Message, address: str) -> bool:
        """True if the Instance at ``address`` asks for a name of its namespace that is unknown only because it is new here."""
        asker = self._by_address.get(address)
        if asker is None or asker.namespace not in self._unheard or len(question.question) != 1:
            return False
        name = without_port(question.question[0].name)
        named = _is_in_zone(name) and bool(name_parts(name, asker.namespace))
        return named and not self._find(name, asker)

    def filter_answer(self, question: Message, answer: Message, address: str) -> Message:
        """Returns what the Instance at ``address`` gets of an answer from the machine's resolvers.

        Other operators' Instances get the records that they asked for and no others, and none of a name that leads to an inside
        address.
        """
        asker = self._by_address.get(address)
        if asker is not None and asker.own:
            return answer
        if any(map(_is_hidden, addresses_in(answer))):
            return reply_with(question, dns.rcode.NXDOMAIN)
        answer.additional.clear()
        return answer

    def _ports_at(self, name: dns.name.Name, asker: ServedInstance) -> list[tuple[int, dns.name.Name]]:
        """Returns the ports that ``_port._protocol.service`` or a service's own name means, each with its host's name."""
        called = name_parts(without_port(name), asker.namespace)
        ports = list(self._ports.get("/".join(called), ()))
        if is_named := without_port(name) != name:
            port_name, protocol = (label.decode("ascii", "replace").lower() for label in name.labels[:2])
            ports = [port for port in ports if (port[0].lower(), port[1]) == (port_name[1:], _PROTOCOLS[protocol])]
        if len(called) < 2 or (is_named and not ports):
            return []
        if not called[2:] and (pods := self._pods.ports(called[1], asker, [port[1:] for port in ports] if is_named else ())):
            return [(port, dns.name.from_text(host)) for port, host in pods]
        zone = KUBERNETES if name.is_subdomain(KUBERNETES) else INSIDE
        return [(port, dns.name.Name((called[1].encode(), asker.namespace.encode())) + zone) for _, _, port in ports]

    def _with_ports(self, question: Message, records: list[tuple[int, dns.name.Name]], asker: ServedInstance) -> Message:
        """Returns the answer with the ports, and with the address, which would be asked for next."""
        reply = reply_with(question, dns.rcode.NOERROR)
        reply.flags |= dns.flags.AA
        name = question.question[0].name
        if records:
            srv_records = [SRV(dns.rdataclass.IN, dns.rdatatype.SRV, 0, 0, port, target) for port, target in records]  # type: ignore[no-untyped-call]
            reply.answer.append(dns.rrset.from_rdata_list(name, TTL_S, srv_records))
        for host in sorted({target for _, target in records}):
            if addresses := self._find(host, asker):
                reply.additional.append(dns.rrset.from_text(host, TTL_S, "IN", "A", *addresses))
        return reply

    def _find(self, name: dns.name.Name, asker: ServedInstance) -> list[str]:
        called = name_parts(name, asker.namespace)
        numbered = [address] if (address := self._services.get("/".join(called))) is not None else []
        match called:
            case [namespace, service]:
                pod_addresses = [pod.address for pod in self._pods.behind(service, asker)]
                return pod_addresses or numbered or self._addresses.get((namespace, service), [])
            case [namespace, service, host]:
                if PodNames(host, service, namespace).in_full in asker.names:  # programs listen only at their own address
                    return [asker.address]
                return numbered or [pod.address for pod in self._pods.behind(service, asker) if pod.names.hostname == host]
        return _spelt_address(name) if self._reaches_pods else []


def _spelt_address(name: dns.name.Name) -> list[str]:
    """Returns the address in ``10-1-2-3.NAMESPACE.pod.cluster.local``. Kubernetes does not ask whether a pod has it either."""
    with suppress(ValueError):
        if name.is_subdomain(BY_ADDRESS) and len(name) == len(BY_ADDRESS) + 2:
            return [str(IPv4Address(name.labels[0].decode().replace("-", ".")))]
    return []


def _reversed(name: dns.name.Name) -> str:
    """Returns the address whose name is asked for; empty if ``name`` stands for none."""
    try:
        return dns.reversename.to_address(name)
    except dns.exception.DNSException, ValueError:
        return ""


def without_port(name: dns.name.Name) -> dns.name.Name:
    """Returns the name without a leading ``_port._protocol``, which leaves the service's name."""
    labels = [label.lower() for label in name.labels[:2]]
    is_port = len(labels) == 2 and labels[0].startswith(b"_") and labels[1].decode("ascii", "replace") in _PROTOCOLS
    return dns.name.Name(name.labels[2:]) if is_port else name


def name_parts(name: dns.name.Name, namespace: str) -> list[str]:
    """Returns the namespace, service and perhaps replica that ``name`` means in ``namespace``; empty if it is no name there."""
    zone = next(zone for zone in (INSIDE, KUBERNETES, SHORT, dns.name.root) if name.is_subdomain(zone))
    labels = [label.decode("ascii", "replace").lower() for label in name.relativize(zone).labels]
    if labels[1:] and labels[-1] == namespace:
        labels.pop()
    elif _is_in_zone(name) and labels[1:]:
        return []
    match labels:
        case [service]:
            return [namespace, service]
        case [replica, service]:
            return [namespace, service, f"{service}-{replica}" if replica.isdecimal() else replica]
    return []


def _is_in_zone(name: dns.name.Name) -> bool:
    """True if the name is in a zone for which no other resolver answers."""
    return name.is_subdomain(INSIDE) or name.is_subdomain(CLUSTER)


def failed(question: Message) -> Message:
    """Returns the answer for when no other resolver answers."""
    return reply_with(question, dns.rcode.SERVFAIL)


def reply_with(question: Message, code: dns.rcode.Rcode) -> Message:
    reply = dns.message.make_response(question, recursion_available=True)
    reply.set_rcode(code)
    return reply


def addresses_in(answer: Message) -> Iterator[str]:
    """Yields the addresses to which an answer leads.

    These are its own, those of the hosts that it names, and hints of where a service is (RFC 9460).
    """
    relevant = [record for records in (*answer.answer, *answer.authority) for record in records]
    hosts = {getattr(record, "target", getattr(record, "exchange", None)) for records in answer.answer for record in records}
    relevant += [record for records in answer.additional if records.name in hosts for record in records]
    for record in relevant:
        if record.rdtype in (dns.rdatatype.A, dns.rdatatype.AAAA):
            yield record.address
        for hint in (ParamKey.IPV4HINT, ParamKey.IPV6HINT):
            if hint in getattr(record, "params", ()):
                yield from record.params[hint].addresses


def _is_hidden(address: str) -> bool:
    """True for an inside address, unless it is a public address of this machine.

    At such an address an Instance reaches its namespace's published ports.
    """
    parsed = ip_address(address)
    machine = this_machine()
    return is_private(parsed) if parsed in machine.addresses else is_inside(parsed, machine)


def _is_hidden_reverse(name: dns.name.Name) -> bool:
    """True if it asks what a hidden address is called."""
    return bool(address := _reversed(name)) and _is_hidden(address)
