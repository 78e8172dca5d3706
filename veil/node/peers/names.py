"""A home node caches the service names of a namespace for other nodes, and recomputes only those that changed.

Every node with an Instance of the namespace asks every few seconds, and nearly always has the answer already, or a recent one.
"""

import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import partial

from veil.manifest.kubernetes.task_pools import is_task
from veil.manifest.network.network_policies import PolicyTable
from veil.manifest.network.service_faults import ServiceFault, fault_of
from veil.manifest.network.services import Listed, NameTable, WorkloadPorts, opens_unlisted
from veil.manifest.network.sorted_table import SortedTable
from veil.node.instances.holders import Holders
from veil.node.instances.replicas import object_of
from veil.node.peers.standby_names import with_replicas
from veil.store.ahead import Key
from veil.store.objects import ObjectStore, WatchEvent
from veil.store.projection import Projection
from veil.types import Clock, NamespaceId, Obj, ObjectId, PeerId, namespace_of
from veil.wire.codec import decode, encode
from veil.wire.network_policies import EncodedPolicies, NamespacePolicies
from veil.wire.objects import KINDS, namespace_id, object_id
from veil.wire.peers.patches import Patch, RecentContents
from veil.wire.peers.services import (
    NAMED_MAX,
    SERVICE_PORTS_MAX,
    SERVICE_WORKLOADS_MAX,
    SERVICES_MAX,
    HeadlessWorkload,
    NamedService,
    PortName,
    PreparedAnswer,
    ReadyReplica,
    ServiceWorkload,
    StandbyNames,
)

LISTED_S = 2.0
"""How old the list of names may be that a home node gives; who is ready is always of now."""

READ_KINDS = ("Workload", "Service", "NetworkPolicy")

_Changes = Mapping[str, Mapping[str, Obj | None]]
"""Objects by kind and name, with None for deleted ones."""


@dataclass(slots=True)
class _Known:
    """Holds what was worked out of one namespace, and what has changed since."""

    name: str = ""
    table: NameTable = field(default_factory=NameTable)
    policies: EncodedPolicies | None = None
    read_s: float = -math.inf
    written: set[tuple[str, str]] | None = None
    """Kind and name of the objects that were written since; None if all have to be read."""
    moved: set[ObjectId] = field(default_factory=set)
    """The workloads of whose replicas something else was said since."""
    policy_table: PolicyTable | None = None
    """None while the namespace has no NetworkPolicy."""
    policy_ids: set[ObjectId] = field(default_factory=set)
    """The NetworkPolicies that the store had then."""
    unanswered: set[str] = field(default_factory=set)
    """The names that have changed, or whose replicas have, since ``answer`` was made."""
    unshown: set[str] = field(default_factory=set)
    """The same since :meth:`KnownNames.take_changed` was called."""
    behind: dict[str, list[ObjectId]] = field(default_factory=dict)
    names_of: dict[ObjectId, set[str]] = field(default_factory=dict)
    """The workloads behind each name, and the names that lead to each workload."""
    services: SortedTable[NamedService] = field(default_factory=SortedTable)
    encoded: SortedTable[bytes] = field(default_factory=SortedTable)
    """What ``answer`` was made of."""
    answer: PreparedAnswer | None = None
    recent: RecentContents = field(default_factory=RecentContents)
    """The shared answers that other nodes were given."""
    standby: tuple[PreparedAnswer, bytes] | None = None
    """The StandbyNames, and the answer that they were made of."""
    unready: set[str] = field(default_factory=set)
    """The names that also lead to replicas that only run."""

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
    """Knows the names of namespaces, and the replicas behind them."""

    def __init__(self, store: ObjectStore, projection: Projection, holders: Holders, clock: Clock) -> None:
        self._store = store
        self._projection = projection
        self._holders = holders
        self._clock = clock
        self._known: dict[NamespaceId, _Known] = {}
        self._ready: dict[tuple[ObjectId, bool], tuple[ReadyReplica, ...]] = {}
        self._anchored: dict[NamespaceId, set[ObjectId]] = {}
        """The NetworkPolicies that the chain has, by namespace, apart from the changes in ``_anchored_due``."""
        self._anchored_due: set[ObjectId] = set()
        projection.subscribe_objects(self._projected)
        holders.subscribe(self._reported)
        for kind in ("Namespace", *READ_KINDS):
            store.subscribe(kind, self._stored)

    def _reported(self, of: ObjectId) -> None:
        self._ready.pop((of, False), None)
        self._ready.pop((of, True), None)
        if (known := self._known.get(namespace_of(of))) is not None:
            known.changed(known.names_of.get(of, ()))
            known.moved.add(of)

    def _stored(self, event: WatchEvent) -> None:
        kind, name = event.object["kind"], event.object["metadata"]["name"]
        known = self._known.get(namespace_id(name) if kind == "Namespace" else _namespace_of(event.object))
        if known is not None and known.written is not None and (is_task(event.object) or not event.is_of_status):
            known.written.add((kind, name))

    def _projected(self, key: Key) -> None:
        if key[0] == KINDS["NetworkPolicy"]:
            self._anchored_due.add(key[1])

    def _anchored_policies(self, namespace: NamespaceId) -> set[ObjectId]:
        while self._anchored_due:
            of = self._anchored_due.pop()
            row, ids = self._projection.object(KINDS["NetworkPolicy"], of), self._anchored.setdefault(namespace_of(of), set())
            if row is not None and not row.deleting:
                ids.add(of)
            else:
                ids.discard(of)
            if not ids:
                del self._anchored[namespace_of(of)]
        return self._anchored.get(namespace, set())

    def forget_all_but(self, home: PeerId) -> None:
        """Forgets the namespaces of which ``home`` is no home node any more."""
        self._known = {of: known for of, known in self._known.items() if home in self._projection.namespace(of).homes}

    def runs(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if ``peer`` holds a replica of one of the namespace's workloads."""
        workloads = self._store.grouped("Workload", object_of)
        return any(namespace_of(of) == namespace and workloads.of(of) for of in self._holders.held_by(peer))

    def ready(self, of: ObjectId, unready: bool) -> tuple[ReadyReplica, ...]:
        """Returns a workload's ready replicas, as their holders report. ``unready``: also those that only run."""
        found = self._ready.get((of, unready)) or tuple(
            ReadyReplica(peer=holder.peer, generation=key.generation, replica=key.replica)
            for key, (holder, status) in sorted(self._holders.places_of(of).items())
            if status.ready or (unready and status.phase == "Running")
        )
        if found:
            self._ready[of, unready] = found
        return found

    def answer(self, namespace: NamespaceId) -> PreparedAnswer:
        """Returns what all who may ask are told; the same object for as long as that stays the same."""
        known = self._current(namespace)
        for name in known.unanswered:
            listed = known.table.names.get(name)
            if (name in known.unready) != (listed is not None and listed.unready):
                known.unready ^= {name}
                known.standby = None
            service = None if listed is None else self._service(known.name, listed)
            if known.encoded.put(name, None if service is None else encode(service)):
                known.services.put(name, service)
                known.answer = None
        known.unanswered.clear()
        if known.answer is None:
            known.answer = PreparedAnswer(
                known.services.values[:SERVICES_MAX], known.encoded.values[:SERVICES_MAX], known.policies
            )
        return known.answer

    def patch(self, namespace: NamespaceId, known: bytes) -> Patch:
        """Returns what leads from the shared answer with the digest ``known`` to the present one."""
        answer, recent = self.answer(namespace), self._known[namespace].recent
        recent.advance(answer.shared_pieces, answer.shared_digest)
        return recent.patch(known)

    def standby(self, namespace: NamespaceId) -> bytes:
        """Returns the namespace's StandbyNames."""
        answer, known = self.answer(namespace), self._known[namespace]
        if known.standby is None or known.standby[0] is not answer:
            policies = decode(answer.policies, NamespacePolicies) if answer.policies else None
            names = StandbyNames(answer.services, tuple(sorted(known.unready))[:SERVICES_MAX], policies)
            known.standby = answer, encode(with_replicas(names, known.name, ()))
        return known.standby[1]

    def _service(self, namespace: str, one: Listed) -> NamedService:
        return NamedService(
            name=one.name,
            ports=one.ports[:SERVICE_PORTS_MAX],
            udp_ports=one.udp_ports[:SERVICE_PORTS_MAX],
            named=tuple(PortName(name=port.name, protocol=port.protocol, port=port.port) for port in one.called[:NAMED_MAX]),
            workloads=tuple(self._workload(namespace, behind, one.unready) for behind in one.workloads[:SERVICE_WORKLOADS_MAX]),
        )

    def _workload(self, namespace: str, behind: WorkloadPorts, unready: bool) -> ServiceWorkload:
        ready = self.ready(object_id(namespace, behind.workload), unready)
        fields = behind.workload, behind.targets[:SERVICE_PORTS_MAX], behind.udp_targets[:SERVICE_PORTS_MAX], ready
        return HeadlessWorkload(*fields, behind.hostname) if behind.is_headless else ServiceWorkload(*fields)

    def find(self, namespace: NamespaceId, name: str) -> Listed | None:
        """Returns what the name leads to, as of LISTED_S ago at most."""
        return self._current(namespace).table.names.get(name)

    def fault(self, namespace: NamespaceId, name: str) -> ServiceFault | None:
        """Returns what is wrong with the Service of that name."""
        table = (known := self._current(namespace)).table
        if name not in table.services or name not in table.names:
            return None
        is_open = opens_unlisted(self._store.find("Namespace", "", known.name))
        return fault_of(table.services[name], [table.workloads[of] for of in table.names[name].selected], open_inside=is_open)

    def take_changed(self, namespace: NamespaceId) -> set[str]:
        """Returns the names of which something may be different since the last call."""
        known = self._current(namespace)
        changed, known.unshown = known.unshown, set()
        return changed

    def _current(self, namespace: NamespaceId) -> _Known:
        known = self._known.get(namespace) or self._known.setdefault(namespace, _Known())
        if self._clock.monotonic_s() - known.read_s >= LISTED_S:
            written, known.written = known.written, None  # after an error, all objects are read
            if written is None or not known.name or ("Namespace", known.name) in written:
                objects = self._start_over(namespace, known)
            else:
                objects = {
                    kind: {name: self._named(self._store.find(kind, known.name, name)) for of, name in written if of == kind}
                    for kind in READ_KINDS
                }
            self._follow(known, known.table.update(objects["Workload"], objects["Service"]))
            if (policies := self._read_policies(namespace, known, objects)) != known.policies:
                known.policies, known.answer = policies, None
            known.read_s, known.written, known.moved = self._clock.monotonic_s(), set(), set()
        return known

    def _start_over(self, namespace: NamespaceId, known: _Known) -> _Changes:
        """Empties the tables, and returns all objects."""
        objects = {kind: self._objects(kind, namespace) for kind in READ_KINDS}
        known.name = next((str(one["metadata"]["namespace"]) for each in objects.values() for one in each.values()), "")
        known.table, known.policy_table, known.policy_ids = NameTable(), None, set()
        self._follow(known, [*known.behind])
        return objects

    def _follow(self, known: _Known, concerned: Collection[str]) -> None:
        known.changed(concerned)
        for name in concerned:
            known.follow(name)

    def _read_policies(self, namespace: NamespaceId, known: _Known, objects: _Changes) -> EncodedPolicies | None:
        """A NetworkPolicy that is on the chain and not here yet counts as one that cannot be read."""
        policies = objects["NetworkPolicy"]
        known.policy_ids.difference_update(object_id(known.name, name) for name in policies)
        known.policy_ids.update(object_id(known.name, name) for name, policy in policies.items() if policy is not None)
        unread = len(self._anchored_policies(namespace) - known.policy_ids)
        if not known.policy_ids and not unread:
            known.policy_table = None
            return None
        if known.policy_table is None:
            known.policy_table = PolicyTable(known.name, partial(self._runners, known.name))
            return known.policy_table.update(self._objects("Workload", namespace), policies, unread=unread)
        by_id = self._store.grouped("Workload", object_of)
        moved = {str(one["metadata"]["name"]): self._named(one) for of in known.moved for one in by_id.of(of)}
        return known.policy_table.update({**objects["Workload"], **moved}, policies, unread=unread)

    def _runners(self, namespace: str, workload: str) -> tuple[PeerId, ...]:
        """Returns the nodes that hold a workload's replicas."""
        return tuple(sorted({holder.peer for holder, _ in self._holders.places_of(object_id(namespace, workload)).values()}))

    def _named(self, obj: Obj | None) -> Obj | None:
        """A task has a name only while it has a slot: thousands that wait or have ended would push other names out."""
        return None if obj is not None and is_task(obj) and not self._holders.places_of(object_of(obj)) else obj

    def _objects(self, kind: str, namespace: NamespaceId) -> dict[str, Obj]:
        return {
            str(one["metadata"]["name"]): one
            for one in self._store.grouped(kind, _namespace_of).of(namespace)
            if self._named(one)
        }


def _namespace_of(obj: Obj) -> NamespaceId:
    return namespace_id(obj["metadata"].get("namespace", ""))
