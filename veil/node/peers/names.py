"""A home node keeps its answer about the names of a namespace, and works out again only what has changed.

Every node with an Instance of the namespace asks every few seconds, and nearly always has the answer already, or a recent one.
"""

import math
from collections.abc import Collection
from dataclasses import dataclass, field

from msgspec import structs

from veil.manifest.network.network_policies import read_policies
from veil.manifest.network.service_faults import ServiceFault, fault_of
from veil.manifest.network.services import Listed, NameTable, opens_unlisted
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


@dataclass(slots=True)
class _Known:
    """Holds what was worked out of one namespace, and what has changed since."""

    name: str = ""
    table: NameTable = field(default_factory=NameTable)
    policies: NamespacePolicies | None = None
    read_s: float = -math.inf
    written: set[tuple[str, str]] | None = None
    """Kind and name of the objects that were written since; None if all have to be read."""
    has_moved: bool = False
    """True if something else was said of a replica since."""
    policy_ids: list[ObjectId] = field(default_factory=list)
    """The NetworkPolicies that the chain had then."""
    unanswered: set[str] = field(default_factory=set)
    """The names that have changed, or whose replicas have, since ``answer`` was made."""
    unshown: set[str] = field(default_factory=set)
    """The same since :meth:`KnownNames.take_changed` was called."""
    behind: dict[str, list[ObjectId]] = field(default_factory=dict)
    names_of: dict[ObjectId, set[str]] = field(default_factory=dict)
    """The workloads behind each name, and the names that lead to each workload."""
    services: dict[str, tuple[NamedService, bytes]] = field(default_factory=dict)
    """What ``answer`` was made of, also encoded."""
    answer: PreparedAnswer | None = None
    recent: RecentContents = field(default_factory=RecentContents)
    """The shared answers that other nodes were given."""

    def changed(self, names: Collection[str]) -> None:
        self.unanswered.update(names)
        self.unshown.update(names)

    def follow(self, name: str) -> None:
        """Notes which workloads the name leads to now."""
        for of in self.behind.pop(name, ()):
            self.names_of[of].remove(name)
            if not self.names_of[of]:
                del self.names_of[of]
        if name in self.table.names:
            self.behind[name] = [object_id(self.name, one.workload) for one in self.table.names[name].workloads]
            for of in self.behind[name]:
                self.names_of.setdefault(of, set()).add(name)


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
            known.changed(known.names_of.get(of, ()))
            known.has_moved = True

    def _stored(self, event: WatchEvent) -> None:
        kind, name = event.object["kind"], event.object["metadata"]["name"]
        known = self._known.get(object_id(name, "")[:16] if kind == "Namespace" else _namespace_of(event.object))
        if known is not None and known.written is not None and not event.is_of_status:
            known.written.add((kind, name))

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
        known = self._current(namespace)
        for name in known.unanswered:
            before, listed = known.services.get(name), known.table.names.get(name)
            if listed is not None:
                known.services[name] = self._service(known.name, listed, before)
            elif before is not None:
                del known.services[name]
            if known.services.get(name) is not before:
                known.answer = None
        known.unanswered.clear()
        if known.answer is None:
            services = [*map(known.services.__getitem__, sorted(known.services)[:SERVICES_MAX])]
            known.answer = PreparedAnswer(services, known.policies)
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

    def find(self, namespace: bytes, name: str) -> Listed | None:
        """Returns what the name leads to, as of LISTED_S ago at most."""
        return self._current(namespace).table.names.get(name)

    def fault(self, namespace: bytes, name: str) -> ServiceFault | None:
        """Returns what is wrong with the Service of that name."""
        table = (known := self._current(namespace)).table
        if name not in table.services or name not in table.names:
            return None
        is_open = opens_unlisted(self._store.find("Namespace", "", known.name))
        return fault_of(table.services[name], [table.workloads[of] for of in table.names[name].selected], open_inside=is_open)

    def take_changed(self, namespace: bytes) -> set[str]:
        """Returns the names of which something may be different since the last call."""
        known = self._current(namespace)
        changed, known.unshown = known.unshown, set()
        return changed

    def _current(self, namespace: bytes) -> _Known:
        known = self._known.get(namespace) or self._known.setdefault(namespace, _Known())
        if self._clock.monotonic_s() - known.read_s >= LISTED_S:
            written, known.written = known.written, None  # after an error, all objects are read
            self._read_names(namespace, known, written)
            if (policies := self._read_policies(namespace, known, is_written=written != set())) != known.policies:
                known.policies, known.answer = policies, None
            known.read_s, known.written, known.has_moved = self._clock.monotonic_s(), set(), False
        return known

    def _read_names(self, namespace: bytes, known: _Known, written: set[tuple[str, str]] | None) -> None:
        if written is None or not known.name or ("Namespace", known.name) in written:
            workloads, services = self._objects("Workload", namespace), self._objects("Service", namespace)
            known.name = next((str(one["metadata"]["namespace"]) for one in (*workloads.values(), *services.values())), "")
            known.table = NameTable()
            concerned = known.table.update(workloads, services).union(known.behind)
        else:
            by_kind = (
                {name: self._store.find(kind, known.name, name) for of, name in written if of == kind}
                for kind in ("Workload", "Service")
            )
            concerned = known.table.update(*by_kind)
        known.changed(concerned)
        for name in concerned:
            known.follow(name)

    def _read_policies(self, namespace: bytes, known: _Known, *, is_written: bool) -> NamespacePolicies | None:
        """A NetworkPolicy that is on the chain and not here yet counts as one that cannot be read."""
        name, before, rows = known.name, known.policy_ids, self._projection.objects(KINDS["NetworkPolicy"])
        known.policy_ids = ids = [row.object_id for row in rows if row.object_id[:16] == namespace and not row.deleting]
        if not is_written and ids == before:
            if known.policies is None or not known.has_moved:
                return known.policies
            moved = (structs.replace(one, peers=self._runners(name, one.name)) for one in known.policies.workloads)
            return structs.replace(known.policies, workloads=tuple(moved))
        policies = self._objects("NetworkPolicy", namespace)
        here = {object_id(one["metadata"]["namespace"], called) for called, one in policies.items()}
        unread: list[Obj] = [{"metadata": {"name": "", "namespace": name}, "spec": {}} for of in ids if of not in here]
        workloads = self._objects("Workload", namespace) if policies or unread else {}
        return read_policies([*policies.values(), *unread], workloads.values(), lambda one: self._runners(name, one))

    def _runners(self, namespace: str, workload: str) -> tuple[PeerId, ...]:
        """Returns the nodes that hold a workload's replicas, as far as winners have said."""
        said = self._reports.said_of(object_id(namespace, workload)).values()
        return tuple(sorted({PeerId(bound.leaf.peer) for _, bound in said if bound is not None}))

    def _objects(self, kind: str, namespace: bytes) -> dict[str, Obj]:
        return {str(one["metadata"]["name"]): one for one in self._store.grouped(kind, _namespace_of).of(namespace)}


def _namespace_of(obj: Obj) -> bytes:
    return object_id(obj["metadata"].get("namespace", ""), "")[:16]
