"""A home node keeps its answer about the names of a namespace, and works out again only what has changed.

Every node with an Instance of the namespace asks every few seconds, and nearly always has the answer already, or a recent one.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

from veil.manifest.network.network_policies import read_policies
from veil.manifest.network.service_faults import ServiceFault, fault_of
from veil.manifest.network.services import Listed, listed, opens_unlisted
from veil.node.instances.replicas import object_of
from veil.node.instances.reports import InstanceReports
from veil.store.objects import ObjectStore, WatchEvent
from veil.store.projection import Projection
from veil.types import Clock, Obj, ObjectId, PeerId
from veil.wire.codec import encode
from veil.wire.network_policies import NamespacePolicies
from veil.wire.objects import KINDS, object_id
from veil.wire.peers.patches import Patch, RecentContents
from veil.wire.peers.services import (
    NAMED_MAX,
    SERVICE_PORTS_MAX,
    SERVICE_WORKLOADS_MAX,
    SERVICES_MAX,
    NamedService,
    PortName,
    PreparedAnswer,
    ReadyReplica,
    ServiceWorkload,
)

LISTED_S = 2.0
"""How old the list of names may be that a home node gives; who is ready is always of now."""


@dataclass(frozen=True, slots=True)
class NamespaceNames:
    """Holds what there is in a namespace, by its objects."""

    name: str = ""
    services: Mapping[str, Listed] = field(default_factory=dict)
    faults: Mapping[str, ServiceFault | None] = field(default_factory=dict)
    """Of Services."""
    policies: NamespacePolicies | None = None


@dataclass(slots=True)
class _Known:
    """Holds what was worked out of one namespace, and what has changed since."""

    written: NamespaceNames = field(default_factory=NamespaceNames)
    read_s: float = -math.inf
    is_outdated: bool = True
    policy_ids: list[ObjectId] = field(default_factory=list)
    """The NetworkPolicies that the chain had then."""
    reported: set[str] = field(default_factory=set)
    """The names behind which something else was said of a replica since ``answer`` was made."""
    names_of: dict[ObjectId, list[str]] = field(default_factory=dict)
    """The names in ``answer`` that lead to each workload."""
    services: dict[str, tuple[NamedService, bytes]] = field(default_factory=dict)
    """What ``answer`` was made of, also encoded."""
    answer: PreparedAnswer | None = None
    recent: RecentContents = field(default_factory=RecentContents)
    """The shared answers that other nodes were given."""


class KnownNames:
    """Knows the names of namespaces, and the replicas behind them. ``namespace`` is the 16 bytes with which its ids begin."""

    def __init__(self, store: ObjectStore, projection: Projection, reports: InstanceReports, clock: Clock) -> None:
        self._store = store
        self._projection = projection
        self._reports = reports
        self._clock = clock
        self._known: dict[bytes, _Known] = {}
        self._ready: dict[tuple[ObjectId, bool], tuple[ReadyReplica, ...]] = {}
        reports.subscribe(self._reported)
        for kind in ("Namespace", "Workload", "Service", "NetworkPolicy"):
            store.subscribe(kind, self._stored)

    def _reported(self, of: ObjectId) -> None:
        self._ready.pop((of, False), None)
        self._ready.pop((of, True), None)
        if (known := self._known.get(of[:16])) is not None:
            known.reported.update(known.names_of.get(of, ()))
            known.is_outdated |= known.written.policies is not None  # they name the nodes of each workload

    def _stored(self, event: WatchEvent) -> None:
        after = event.object
        if not event.is_of_status:
            namespace = object_id(after["metadata"]["name"], "")[:16] if after["kind"] == "Namespace" else _namespace_of(after)
            if (known := self._known.get(namespace)) is not None:
                known.is_outdated = True

    def forget_all_but(self, home: PeerId) -> None:
        """Forgets the namespaces of which ``home`` is no home node any more."""
        self._known = {of: known for of, known in self._known.items() if home in self._projection.namespace(of).homes}

    def runs(self, peer: PeerId, namespace: bytes) -> bool:
        """True if ``peer`` holds a replica of one of the namespace's workloads."""
        workloads = self._store.grouped("Workload", object_of)
        return any(of[:16] == namespace and workloads.of(of) for of in self._reports.held_by(peer))

    def ready(self, of: ObjectId, unready: bool) -> tuple[ReadyReplica, ...]:
        """Returns a workload's ready replicas, as winners have said. ``unready``: also those that only run."""
        found = self._ready.get((of, unready)) or tuple(
            ReadyReplica(peer=bound.leaf.peer, generation=generation, replica=replica)
            for (generation, replica), (status, bound) in sorted(self._reports.said_of(of).items(), key=lambda one: one[0])
            if bound is not None and (status.ready or (unready and status.phase == "Running"))
        )
        if found:
            self._ready[of, unready] = found
        return found

    def answer(self, namespace: bytes) -> PreparedAnswer:
        """Returns what all who may ask are told; the same object for as long as that stays the same."""
        written, known = self.written(namespace), self._known[namespace]
        before = known.services
        if known.answer is None:
            names = [*written.services.values()][:SERVICES_MAX]
            known.services = {one.name: self._service(written.name, one, before.get(one.name)) for one in names}
            known.names_of = {}
            for one in names:
                for behind in one.workloads:
                    known.names_of.setdefault(object_id(written.name, behind.workload), []).append(one.name)
        else:
            for name in known.reported:
                if (service := self._service(written.name, written.services[name], before[name])) is not before[name]:
                    known.services[name], known.answer = service, None
        known.reported.clear()
        known.answer = known.answer or PreparedAnswer(known.services.values(), written.policies)
        return known.answer

    def patch(self, namespace: bytes, known: bytes) -> Patch:
        """Returns what leads from the shared answer with the digest ``known`` to the present one."""
        answer, recent = self.answer(namespace), self._known[namespace].recent
        recent.advance(answer.shared_pieces, answer.shared_digest)
        return recent.patch(known)

    def _service(self, namespace: str, one: Listed, before: tuple[NamedService, bytes] | None) -> tuple[NamedService, bytes]:
        service = NamedService(
            name=one.name,
            ports=one.ports[:SERVICE_PORTS_MAX],
            udp_ports=one.udp_ports[:SERVICE_PORTS_MAX],
            named=tuple(PortName(name=port.name, protocol=port.protocol, port=port.port) for port in one.called[:NAMED_MAX]),
            workloads=tuple(
                ServiceWorkload(
                    name=behind.workload,
                    targets=behind.targets[:SERVICE_PORTS_MAX],
                    udp_targets=behind.udp_targets[:SERVICE_PORTS_MAX],
                    ready=self.ready(object_id(namespace, behind.workload), one.unready),
                )
                for behind in one.workloads[:SERVICE_WORKLOADS_MAX]
            ),
        )
        return before if before is not None and before[0] == service else (service, encode(service))

    def written(self, namespace: bytes) -> NamespaceNames:
        """Returns what the namespace's objects say, as of LISTED_S ago at most."""
        known = self._known.get(namespace) or self._known.setdefault(namespace, _Known())
        if self._clock.monotonic_s() - known.read_s >= LISTED_S:
            policies = self._projection.objects(KINDS["NetworkPolicy"])
            policy_ids = [row.object_id for row in policies if row.object_id[:16] == namespace and not row.deleting]
            if (known.is_outdated or policy_ids != known.policy_ids) and (
                read := self._read(namespace, policy_ids)
            ) != known.written:
                known.written, known.answer = read, None
            known.read_s, known.is_outdated, known.policy_ids = self._clock.monotonic_s(), False, policy_ids
        return known.written

    def _read(self, namespace: bytes, policy_ids: list[ObjectId]) -> NamespaceNames:
        """A NetworkPolicy that is on the chain and not here yet counts as one that cannot be read."""
        workloads, services, policies = (self._objects(kind, namespace) for kind in ("Workload", "Service", "NetworkPolicy"))
        name = next((str(one["metadata"]["namespace"]) for one in (*workloads.values(), *services.values())), "")
        found = {one.name: one for one in listed(workloads.values(), services.values())}
        here = {object_id(one["metadata"]["namespace"], called) for called, one in policies.items()}
        unread: list[Obj] = [{"metadata": {"name": "", "namespace": name}, "spec": {}} for of in policy_ids if of not in here]
        is_open = opens_unlisted(self._store.find("Namespace", "", name))
        return NamespaceNames(
            name=name,
            services=found,
            faults={
                called: fault_of(one, [workloads[of] for of in found[called].selected], open_inside=is_open)
                for called, one in services.items()
                if called in found
            },
            policies=read_policies([*policies.values(), *unread], workloads.values(), lambda one: self._runners(name, one)),
        )

    def _runners(self, namespace: str, workload: str) -> tuple[PeerId, ...]:
        """Returns the nodes that hold a workload's replicas, as far as winners have said."""
        said = self._reports.said_of(object_id(namespace, workload)).values()
        return tuple(sorted({PeerId(bound.leaf.peer) for _, bound in said if bound is not None}))

    def _objects(self, kind: str, namespace: bytes) -> dict[str, Obj]:
        return {str(one["metadata"]["name"]): one for one in self._store.grouped(kind, _namespace_of).of(namespace)}


def _namespace_of(obj: Obj) -> bytes:
    return object_id(obj["metadata"].get("namespace", ""), "")[:16]
