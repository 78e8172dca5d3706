"""Works out which names the Instances of a namespace find, and which workloads' ports are behind them. Pure.

A workload is found by its own name if its containers list ports. So is one that has a network and lists none: it is reached at
any port, as the databases of compose files are. A Service gives another name to all replicas whose pods have the labels that it
selects, as in Kubernetes. If it has the name of a workload, the Service wins. A Service without an address of its own
(``clusterIP: None``, "headless") only provides names: programs connect to the replicas' own ports.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import NamedTuple, TypeVar

from veil.base.types import LABEL_GENERATION, LABEL_REPLICA, LABEL_WORKLOAD, TEMPLATE_GENERATION, Obj, public_name
from veil.model.manifest.ending import ends
from veil.model.manifest.kubernetes.deployments import deployment_of
from veil.model.manifest.kubernetes.jobs import uid_labels
from veil.model.manifest.kubernetes.pods import POD_RULES, is_bare
from veil.model.manifest.network.label_index import LabelIndex, PodLabel, text_labels
from veil.model.manifest.network.replica_choices import (
    ALL_REPLICAS,
    LabelsByGeneration,
    ReplicaChoice,
    choice_of,
    indexed,
    numbered_labels,
)
from veil.model.manifest.pod_labels import JOB_NAME
from veil.model.manifest.sidecars import lasting
from veil.model.wire.names import is_label
from veil.model.wire.network_policies import Protocol

K = TypeVar("K")
V = TypeVar("V")

UNLISTED = "unlistedPorts"
OPEN = "Open"
"""A Namespace's spec has this field and value from the start if this release made it."""


class WorkloadPorts(NamedTuple):
    """Names a workload, and its own port behind each port of the name."""

    workload: str
    targets: tuple[int, ...]
    udp_targets: tuple[int, ...] = ()
    is_headless: bool = False
    """True if the name stands for each of its pods, as a headless Service does in Kubernetes."""
    hostname: str | None = None
    """What its pods are called below that Service; None where they go by their numbers."""
    choice: ReplicaChoice = ALL_REPLICAS


class PortCalled(NamedTuple):
    """Describes a port that has a name."""

    name: str
    protocol: Protocol
    port: int


class Listed(NamedTuple):
    """Describes one name that Instances find."""

    name: str
    ports: tuple[int, ...]
    """The name has these ports for TCP. With none for UDP either, any port leads to the same port of the workload."""
    workloads: tuple[WorkloadPorts, ...]
    unready: bool = False
    """True if the name also leads to replicas that run and are not ready yet."""
    udp_ports: tuple[int, ...] = ()
    called: tuple[PortCalled, ...] = ()
    selected: tuple[str, ...] = ()
    """A Service selects these workloads, also those without its ports."""


def _of_any_generation(workload: Obj) -> LabelsByGeneration:
    return {0: labels_of(workload)}


class NameTable:
    """Holds the ``names`` of one namespace. A change costs as much as the names that it concerns.

    Without ``labels_by_generation``, all pods of a workload count as pods of its newest template.
    """

    def __init__(self, labels_by_generation: Callable[[Obj], LabelsByGeneration] = _of_any_generation) -> None:
        self.names: dict[str, Listed] = {}
        self.workloads: dict[str, Obj] = {}
        self.services: dict[str, Obj] = {}
        self.labels: dict[str, LabelsByGeneration] = {}
        """Has the labels of the indexed workloads' pods."""
        self._labels_by_generation = labels_by_generation
        self._workloads_by_label = LabelIndex()
        """Indexes the workloads by their pods' labels."""
        self._unindexed: set[str] = set()
        """These workloads are not in that index yet, because no Service has needed it."""
        self._services_by_label = LabelIndex()
        """Indexes each Service by one label of its selector: the one that has the fewest Services in this index."""

    def update(self, workloads: Mapping[str, Obj | None], services: Mapping[str, Obj | None]) -> set[str]:
        """Accepts changed objects by name, with None for deleted ones. Returns the names that may have changed."""
        for name, service in services.items():
            _put(self.services, name, service)
            selector = map(indexed, text_labels(((service or {}).get("spec") or {}).get("selector") or {}))
            self._services_by_label.put(name, sorted(selector, key=lambda label: len(self._services_by_label.of(label)))[:1])
        for name, workload in workloads.items():
            _put(self.workloads, name, None if template_of(workload or {}).get("hostNetwork") else workload)
        self._unindexed.update(workloads)
        concerned = {*workloads, *services}
        for name in [*self._unindexed] if self.services else [name for name in workloads if name not in self.workloads]:
            labels = self._read_labels(name)
            concerned.update(*map(self._services_by_label.of, (*self._workloads_by_label.put(name, labels), *labels)))
            self._unindexed.remove(name)
        for name in concerned:
            _put(self.names, name, self._listed(name))
        return concerned

    def _read_labels(self, name: str) -> list[PodLabel]:
        """Notes the labels of a workload's pods, and returns its entries of the index."""
        if (workload := self.workloads.get(name)) is None:
            self.labels.pop(name, None)
            return []
        self.labels[name] = self._labels_by_generation(workload)
        parts = (*self.labels[name].values(), numbered_labels(workload, 0))
        return [indexed(label) for labels in parts for label in text_labels(labels)]

    def _selected(self, selector: Obj) -> dict[str, ReplicaChoice]:
        """Returns the workloads that have selected replicas, in the order of their names."""
        having = sorted((self._workloads_by_label.of(indexed(label)) for label in text_labels(selector)), key=len)
        candidates = sorted(set.intersection(*having)) if having else []
        choices = {name: choice_of(selector, self.workloads[name], self.labels[name]) for name in candidates}
        return {name: choice for name, choice in choices.items() if choice is not None}

    def _listed(self, name: str) -> Listed | None:
        if (service := self.services.get(name)) is not None:
            entry = _service_entry(service, self.workloads, self._selected((service.get("spec") or {}).get("selector") or {}))
            if entry.ports or entry.udp_ports or not (service.get("spec") or {}).get("ports"):
                return entry
        workload = self.workloads.get(name)
        return _own(name, workload) if workload is not None and _has_dns_name(workload) else None


def _put(table: dict[K, V], key: K, value: V | None) -> None:
    if value is None:
        table.pop(key, None)
    else:
        table[key] = value


def listed(
    workloads: Iterable[Obj],
    services: Iterable[Obj],
    labels_by_generation: Callable[[Obj], LabelsByGeneration] = _of_any_generation,
) -> list[Listed]:
    """Returns all names of one namespace, in their order."""
    table = NameTable(labels_by_generation)
    table.update(*({str(obj["metadata"]["name"]): obj for obj in objects} for objects in (workloads, services)))
    return [table.names[name] for name in sorted(table.names)]


def node_ports_of(service: Obj) -> tuple[tuple[int, int], ...]:
    """Returns the ports of home nodes that lead to a Service, besides its own: each with the port that it stands for."""
    ports = (service.get("spec") or {}).get("ports") or ()
    tcp = [port for port in ports if port.get("protocol", "TCP") == "TCP"]
    return tuple((int(port["nodePort"]), int(port["port"])) for port in tcp if "nodePort" in port)


_PROTOCOLS: tuple[Protocol, ...] = ("TCP", "UDP")


def _has_dns_name(workload: Obj) -> bool:
    """True if the workload has a DNS name of its own, which all hosts of its namespace then learn.

    Kubernetes gives every pod a network, and none a name. So for its kinds only a port says that a hidden name is to be found.
    """
    stays_hidden = public_name(workload) != workload["metadata"]["name"] and POD_RULES in template_of(workload)
    return any(_own_ports(workload, protocol) for protocol in _PROTOCOLS) or (_is_open(workload) and not stays_hidden)


def _own(name: str, workload: Obj) -> Listed:
    """Returns the name that a workload has by itself."""
    ports, udp_ports = (_own_ports(workload, protocol) for protocol in _PROTOCOLS)
    return Listed(name, ports, (WorkloadPorts(name, ports, udp_ports),), udp_ports=udp_ports, called=_named_ports(workload))


def _named_ports(workload: Obj) -> tuple[PortCalled, ...]:
    return tuple(
        PortCalled(str(port["name"]), protocol, int(port["containerPort"]))
        for protocol in _PROTOCOLS
        for port in ports_of(workload, protocol)
        if port.get("name")
    )


def _service_entry(service: Obj, workloads: Mapping[str, Obj], selected: Mapping[str, ReplicaChoice]) -> Listed:
    spec = service.get("spec") or {}
    service_ports = spec.get("ports") or ()
    named_ports = [
        PortCalled(port["name"], port.get("protocol", "TCP"), int(port["port"])) for port in service_ports if port.get("name")
    ]
    wanted = {protocol: [port for port in service_ports if port.get("protocol", "TCP") == protocol] for protocol in _PROTOCOLS}
    if spec.get("clusterIP") == "None":
        for protocol, ports in wanted.items():
            listed = {int(port["port"]) for port in ports}
            own = {port for name in selected for port in _own_ports(workloads[name], protocol)} - listed
            ports += [{"port": port} for port in sorted(own)]
        names = {named.name for named in named_ports}
        named_ports += sorted({named for name in selected for named in _named_ports(workloads[name]) if named.name not in names})
    targets = []
    for name, choice in selected.items():
        tcp, udp = (tuple(_target(port, workloads[name], protocol) for port in wanted[protocol]) for protocol in _PROTOCOLS)
        targets.append(WorkloadPorts(name, tcp, udp, choice=choice))
    if spec.get("clusterIP") == "None":
        targets = [_headless(ports, workloads[ports.workload], service["metadata"]["name"]) for ports in targets]
    return Listed(
        name=str(service["metadata"]["name"]),
        ports=tuple(int(port["port"]) for port in wanted["TCP"]),
        workloads=tuple(entry for entry in targets if all(entry.targets) and all(entry.udp_targets)),
        unready=bool(spec.get("publishNotReadyAddresses")),
        udp_ports=tuple(int(port["port"]) for port in wanted["UDP"]),
        called=tuple(named_ports),
        selected=tuple(selected),
    )


def _headless(ports: WorkloadPorts, workload: Obj, service: str) -> WorkloadPorts:
    template = template_of(workload)
    if not isinstance(rules := template.get(POD_RULES), dict):
        return ports
    hostname = str(template.get("hostname") or rules.get("hostname") or (ports.workload if is_bare(workload["spec"]) else ""))
    return ports._replace(
        is_headless=True, hostname=hostname if rules.get("subdomain") == service and is_label(hostname) else None
    )


def _target(port: Obj, workload: Obj, protocol: str) -> int:
    """Returns the workload's own port; 0 where it has none of that name."""
    target = port.get("targetPort", port["port"])
    if isinstance(target, int):
        return target
    return next(
        (int(own_port["containerPort"]) for own_port in ports_of(workload, protocol) if own_port.get("name") == target), 0
    )


def opens_unlisted(namespace: Obj | None) -> bool:
    """True if programs of the namespace reach each other at ports that no container lists."""
    return namespace is not None and (namespace.get("spec") or {}).get(UNLISTED) == OPEN


def labels_of(workload: Obj) -> Mapping[str, str]:
    """Returns the labels that a workload's pods show, without those that tell the pods apart."""
    name = str(workload["metadata"]["name"])
    template_labels = template_of(deployment_of(workload)).get("metadata", {}).get("labels") or {}
    fixed = {LABEL_WORKLOAD: name} | (dict.fromkeys((JOB_NAME, "job-name"), name) if ends(template_of(workload)) else {})
    if is_bare(workload.get("spec") or {}):  # `kubectl expose pod` selects by all of a Pod's labels
        generation = (workload["metadata"].get("annotations") or {}).get(TEMPLATE_GENERATION, "1")
        fixed |= {LABEL_GENERATION: generation, LABEL_REPLICA: "0"}
    return {**uid_labels(workload), **(workload["metadata"].get("labels") or {}), **template_labels, **fixed}


def _own_ports(workload: Obj, protocol: str) -> tuple[int, ...]:
    return tuple(sorted({int(port["containerPort"]) for port in ports_of(workload, protocol)}))


def ports_of(workload: Obj, protocol: str) -> list[Obj]:
    """Returns the ports that a workload's containers list for ``protocol``."""
    return [
        port
        for container in lasting(template_of(workload))
        for port in container.get("ports") or ()
        if port.get("protocol", "TCP") == protocol
    ]


def _is_open(workload: Obj) -> bool:
    """True if the workload has a network and lists no ports."""
    template = template_of(workload)
    return template.get("network") == "bridge" and not any(container.get("ports") for container in lasting(template))


def template_of(workload: Obj) -> Obj:
    """Returns a workload's template; it is empty where this node may not read it."""
    return (workload.get("spec") or {}).get("template") or {}
