"""Works out what Kubernetes' NetworkPolicies mean for the workloads of their namespace. Pure.

Namespaces are isolated from each other anyway, so a policy only restricts connections of its own. It selects workloads by the
labels that their pods show, as a Service does. What it allows adds to what other policies allow; a selected workload has no
further connections in that direction.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from ipaddress import IPv4Network, ip_network
from itertools import chain, repeat
from typing import Any, NamedTuple

from veil.base.types import Obj, PeerId
from veil.model.kube_rules.selectors import selects
from veil.model.manifest.network.label_index import LabelIndex, PodLabel, text_labels
from veil.model.manifest.network.services import labels_of, ports_of, template_of
from veil.model.manifest.network.sorted_table import SortedTable
from veil.model.manifest.pod_labels import JOB_INDEX
from veil.model.manifest.values.located import Path
from veil.model.wire.codec import encode
from veil.model.wire.network_policies import (
    NOTHING,
    POLICIES_MAX,
    POLICIES_MAX_BYTES,
    RULES_MAX,
    EncodedPolicies,
    OutsideNetwork,
    PolicyRule,
    PortRange,
    ReadPolicy,
    RuledWorkload,
    Workloads,
)

NAME_LABEL = "kubernetes.io/metadata.name"
"""Selectors name a namespace by this label."""

NAMES_PORT = 53

OF_REPLICAS = (
    *("veil.dev/generation", "veil.dev/replica", "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"),
    *("pod-template-hash", "controller-revision-hash"),
)
"""These labels tell pods of one workload apart."""

Labels = Mapping[str, str]

_EVERY: PodLabel = ("", "")
"""Every workload is indexed under this label too."""


class _Workload(NamedTuple):
    """Holds a workload's labels and named ports, which policies refer to."""

    labels: Labels
    ports: Mapping[str, tuple[str, int]]
    """Maps each port's name to its protocol and number."""


class _Space(NamedTuple):
    """Holds a namespace's name and workloads, while one policy is read."""

    name: str
    workloads: Mapping[str, _Workload]
    having: LabelIndex
    asked: set[PodLabel]
    """Only workloads with one of these labels can affect the policy."""

    def candidates(self, labels: Labels) -> list[str]:
        """Returns the sorted workloads that have the rarest of ``labels``, or all for no labels. Notes that label as asked."""
        rarest = min(text_labels(labels), key=lambda label: len(self.having.of(label)), default=_EVERY)
        self.asked.add(rarest)
        return sorted(self.having.of(rarest))


class _Peers(NamedTuple):
    """Describes the other end of a connection, as one rule means it."""

    anybody: bool
    workloads: Workloads
    networks: tuple[OutsideNetwork, ...]
    resolves: bool
    """True if the cluster's resolver is among them."""


class PolicyTable:
    """Holds the encoded policies of one namespace, and reads a policy again only after a change that concerns it.

    ``peers`` gives the nodes that run a workload.
    """

    def __init__(self, namespace: str, peers: Callable[[str], tuple[PeerId, ...]]) -> None:
        self._namespace = namespace
        self._peers = peers
        self._workloads: dict[str, _Workload] = {}
        self._workloads_by_label = LabelIndex()
        """Indexes the workloads by their pods' labels."""
        self._ruled = SortedTable[bytes]()
        self._policies = SortedTable[tuple[str, Obj]]()
        self._encoded: dict[str, bytes] = {}
        """Caches each encoded ReadPolicy that is still current."""
        self._policies_by_label = LabelIndex()
        """Indexes the policies by the labels of the workloads that affect them."""
        self._unread = 0
        self._fitting: tuple[bytes, ...] = ()

    def update(self, workloads: Mapping[str, Obj | None], policies: Mapping[str, Obj | None], *, unread: int) -> EncodedPolicies:
        """Accepts changed objects by name, with None for deleted ones. A workload also counts as changed if its nodes have.

        The namespace has ``unread`` more policies that this node cannot read. They allow nothing.
        """
        concerned = set(policies)
        for name, workload in workloads.items():
            concerned.update(*map(self._policies_by_label.of, self._put_workload(name, workload or {})))
        for name, policy in policies.items():
            self._policies.put(name, None if policy is None else (name, policy))
        for name in concerned:
            self._encoded.pop(name, None)
            self._policies_by_label.put(name, ())
        if concerned or unread != self._unread:
            self._fitting = tuple(self._within_limits(unread))
            self._unread = unread
        return EncodedPolicies(tuple(self._ruled.values), self._fitting)

    def _put_workload(self, name: str, workload: Obj) -> Iterable[PodLabel]:
        """Stores or removes a workload. Returns its old and new labels if the change can affect a policy."""
        if not template_of(workload):
            self._ruled.put(name, None)
            self._workloads.pop(name, None)
            return self._workloads_by_label.put(name, ())
        self._ruled.put(name, encode(RuledWorkload(name=name, peers=self._peers(name))))
        if (summary := _labels_and_ports(workload)) == self._workloads.get(name):
            return ()
        labels = (_EVERY, *text_labels(summary.labels))
        self._workloads[name] = summary
        return self._workloads_by_label.put(name, labels) + labels

    def _within_limits(self, unread: int) -> Iterator[bytes]:
        """Yields the policies until one exceeds a limit. Those after it are not read."""
        encoded = (self._encoded.get(name) or self._encode(name, policy) for name, policy in self._policies.values)
        room = POLICIES_MAX_BYTES
        for index, data in enumerate(chain(repeat(encode(NOTHING), unread), encoded)):
            if (room := room - len(data)) < 0 or index == POLICIES_MAX:
                yield encode(NOTHING)
                return
            yield data

    def _encode(self, name: str, policy: Obj) -> bytes:
        space = _Space(self._namespace, self._workloads, self._workloads_by_label, set())
        self._encoded[name] = encode(_read(policy, space))
        self._policies_by_label.put(name, space.asked)
        return self._encoded[name]


def _labels_and_ports(workload: Obj) -> _Workload:
    return _Workload(
        labels_of(workload),
        {
            str(port["name"]): (protocol, int(port["containerPort"]))
            for protocol in ("TCP", "UDP")
            for port in ports_of(workload, protocol)
            if port.get("name")
        },
    )


def _read(policy: Obj, space: _Space) -> ReadPolicy:
    """Reads one policy. A policy that this node may not read allows nothing."""
    spec: Obj = policy.get("spec") or {}
    if not spec:
        return NOTHING
    selected = _selected(spec.get("podSelector") or {}, space)
    types = types_of(spec)
    ingress, egress = (
        tuple(rule for written in spec.get(name.lower()) or () for rule in make(written, selected, space))
        if name in types
        else None
        for name, make in (("Ingress", _entering), ("Egress", _leaving))
    )
    if max(len(ingress or ()), len(egress or ())) > RULES_MAX:
        return NOTHING
    return ReadPolicy(selected=selected, ingress=ingress, egress=egress)


def types_of(spec: Obj) -> Iterable[str]:
    """Returns the directions that a policy narrows."""
    return spec.get("policyTypes") or (["Ingress", "Egress"] if spec.get("egress") else ["Ingress"])


def _selected(selector: Obj, space: _Space) -> Workloads:
    if not selector.get("matchLabels") and not selector.get("matchExpressions"):
        return None
    candidates = space.candidates(selector.get("matchLabels") or {})
    return tuple(name for name in candidates if selects(selector, space.workloads[name].labels))


def _peers(listed: Iterable[Obj], space: _Space) -> _Peers:
    peers = [*listed]
    if not peers:
        return _Peers(True, (), (), True)
    workloads: set[str] | None = set()
    networks: list[OutsideNetwork] = []
    resolves = False
    for peer in peers:
        if "ipBlock" in peer:
            networks += _network(peer["ipBlock"])
            resolves = True
            continue
        if "namespaceSelector" in peer:
            is_own = means_own(peer["namespaceSelector"], space.name)
            resolves = resolves or not is_own or not any(peer["namespaceSelector"].values())
            if not is_own:
                continue
        selected = _selected(peer.get("podSelector") or {}, space)
        workloads = None if selected is None or workloads is None else workloads | {*selected}
    return _Peers(False, None if workloads is None else tuple(sorted(workloads)), tuple(networks), resolves)


def _network(block: Obj) -> Iterator[OutsideNetwork]:
    """Yields the block if it is IPv4: Instances have only IPv4."""
    network = ip_network(str(block["cidr"]), strict=False)
    if isinstance(network, IPv4Network):
        without = (ip_network(str(excepted), strict=False) for excepted in block.get("except") or ())
        yield OutsideNetwork(
            network=network, without=tuple(excepted for excepted in without if isinstance(excepted, IPv4Network))
        )


def means_own(selector: Obj, namespace: str = "") -> bool:
    """True if a namespaceSelector means the policy's own ``namespace``.

    Only the name of that namespace is known; while ``namespace`` is empty, any name may be its own.
    """
    keys = {*(selector.get("matchLabels") or {}), *(expression["key"] for expression in selector.get("matchExpressions") or ())}
    return keys <= {NAME_LABEL} and (not namespace or selects(selector, {NAME_LABEL: namespace}))


def _entering(rule: Obj, selected: Workloads, space: _Space) -> Iterator[PolicyRule]:
    """Yields the rules for incoming connections. Names of ports are those of the selected workloads."""
    peers = _peers(rule.get("from") or (), space)
    for targets, ports in _by_ports(rule, selected, space):
        yield PolicyRule(
            selected=targets,
            anybody=peers.anybody,
            workloads=peers.workloads,
            networks=peers.networks,
            ports=ports,
            resolves=False,
        )


def _leaving(rule: Obj, selected: Workloads, space: _Space) -> Iterator[PolicyRule]:
    """Yields the rules for outgoing connections. Names of ports are those of the other end, and only workloads have some."""
    peers = _peers(rule.get("to") or (), space)
    if not _has_named_ports(rule):
        ports = _ranges(rule, {})
        resolves = peers.resolves and (
            not ports or any(port_range.first <= NAMES_PORT <= port_range.last for port_range in ports)
        )
        yield PolicyRule(
            selected=None,
            anybody=peers.anybody,
            workloads=peers.workloads,
            networks=peers.networks,
            ports=ports,
            resolves=resolves,
        )
        return
    for targets, ports in _by_ports(rule, None if peers.anybody else peers.workloads, space):
        yield PolicyRule(selected=None, anybody=False, workloads=targets, networks=(), ports=ports, resolves=False)
    if ports := _ranges(rule, {}):
        yield PolicyRule(
            selected=None, anybody=peers.anybody, workloads=(), networks=peers.networks, ports=ports, resolves=peers.resolves
        )


def _by_ports(rule: Obj, workloads: Workloads, space: _Space) -> Iterator[tuple[Workloads, tuple[PortRange, ...]]]:
    """Groups ``workloads`` by the ports that the rule's names mean for them; a workload that has none of them is left out."""
    if not _has_named_ports(rule):
        yield workloads, _ranges(rule, {})
        return
    groups: dict[tuple[PortRange, ...], list[str]] = {}
    for name in space.candidates({}) if workloads is None else workloads:
        if ports := _ranges(rule, space.workloads[name].ports):
            groups.setdefault(ports, []).append(name)
    yield from ((tuple(names), ports) for ports, names in groups.items())


def _has_named_ports(rule: Obj) -> bool:
    return any(isinstance(port.get("port"), str) for port in rule.get("ports") or ())


def _ranges(rule: Obj, named: Mapping[str, tuple[str, int]]) -> tuple[PortRange, ...]:
    ranges = []
    for port in rule.get("ports") or ():
        protocol = port.get("protocol", "TCP")
        first = port.get("port")
        if isinstance(first, str):
            named_protocol, first = named.get(first, ("", 0))
            if named_protocol != protocol:
                continue
        last = port.get("endPort", first or 65535)
        ranges.append(PortRange(protocol=protocol, first=first or 1, last=last))
    return tuple(ranges)


# Rules that the schema cannot express


def broken(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each rule that a NetworkPolicy breaks."""
    spec: Obj = obj["spec"]
    namespace = str(obj["metadata"].get("namespace", ""))
    yield from _broken_selector(spec.get("podSelector") or {}, ("spec", "podSelector"))
    for direction, side in (("ingress", "from"), ("egress", "to")):
        for index, rule in enumerate(spec.get(direction) or ()):
            here: Path = ("spec", direction, index)
            for number, port in enumerate(rule.get("ports") or ()):
                yield from _broken_port(port, (*here, "ports", number))
            for number, peer in enumerate(rule.get(side) or ()):
                yield from _broken_peer(peer, (*here, side, number))
                if not means_own(peer.get("namespaceSelector") or {}, namespace) and not (side == "to" and _is_dns_rule(rule)):
                    yield (*here, side, number, "namespaceSelector"), _FOREIGN[side]


def remarks(obj: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each selector of a valid NetworkPolicy that names a completion index. Released manifests may have one."""
    selectors: list[tuple[Path, Obj | None]] = [(("spec", "podSelector"), obj["spec"].get("podSelector"))]
    for direction, side in (("ingress", "from"), ("egress", "to")):
        for index, rule in enumerate(obj["spec"].get(direction) or ()):
            for number, peer in enumerate(rule.get(side) or ()):
                selectors.append((("spec", direction, index, side, number, "podSelector"), peer.get("podSelector")))
    for path, selector in selectors:
        keys = [expression["key"] for expression in (selector or {}).get("matchExpressions") or ()]
        if JOB_INDEX in (*keys, *((selector or {}).get("matchLabels") or ())):
            yield (
                path,
                f"treats every pod as one without {JOB_INDEX}, because a policy is for whole workloads: select by job-name",
            )


_FOREIGN = {
    "from": "means other namespaces, whose Pods never reach this one: remove it. Their clients can come in at a Service of "
    "type LoadBalancer, and are allowed by ipBlock",
    "to": "means other namespaces, which Pods of this one never reach: remove it. What they offer at an address outside is "
    "allowed by ipBlock",
}


def _is_dns_rule(rule: Obj) -> bool:
    """True for the usual rule that lets pods ask the cluster's resolver, wherever that runs."""
    ports = rule.get("ports") or ()
    return bool(ports) and all(port.get("port") == NAMES_PORT and "endPort" not in port for port in ports)


def _broken_peer(peer: Obj, path: Path) -> Iterator[tuple[Path, str]]:
    yield from _broken_selector(peer.get("podSelector") or {}, (*path, "podSelector"))
    yield from _broken_selector(peer.get("namespaceSelector") or {}, (*path, "namespaceSelector"))
    if "ipBlock" not in peer:
        return
    if len(peer) > 1:
        yield (*path, "ipBlock"), "cannot be combined with a selector: write the selector as a peer of its own"
    block: Any = ip_network(str(peer["ipBlock"]["cidr"]), strict=False)
    for number, text in enumerate(peer["ipBlock"].get("except") or ()):
        excepted: Any = ip_network(str(text), strict=False)
        if excepted.version != block.version or not excepted.subnet_of(block):
            yield (*path, "ipBlock", "except", number), f"is not inside {block}"


def _broken_selector(selector: Obj, path: Path) -> Iterator[tuple[Path, str]]:
    message = "tells replicas of one workload apart, and a policy is for whole workloads: select them by another label"
    for key in selector.get("matchLabels") or {}:
        if key in OF_REPLICAS:
            yield (*path, "matchLabels", key), message
    for index, expression in enumerate(selector.get("matchExpressions") or ()):
        if expression["key"] in OF_REPLICAS:
            yield (*path, "matchExpressions", index, "key"), message
        if bool(expression.get("values")) != (expression["operator"] in ("In", "NotIn")):
            yield (*path, "matchExpressions", index, "values"), "are required for In and NotIn, and allowed only there"


def _broken_port(port: Obj, path: Path) -> Iterator[tuple[Path, str]]:
    if "endPort" in port and not isinstance(port.get("port"), int):
        yield (*path, "endPort"), "needs port, as a number"
    elif port.get("endPort", 65535) < (port["port"] if isinstance(port.get("port"), int) else 0):
        yield (*path, "endPort"), "must not be below port"
