"""A home node caches the service names of a namespace for other nodes, and recomputes only those that changed.

Every node with an Instance of the namespace asks every few seconds, and nearly always has the answer already, or a recent one.
"""

import logging
import math
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from functools import partial

from veil.api.kubernetes.revisions import labels_by_generation
from veil.base.types import LABEL_WORKLOAD, Clock, NamespaceId, Obj, ObjectId, PeerId, namespace_of, public_name
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.network.network_policies import PolicyTable
from veil.model.manifest.network.replica_choices import ALL_REPLICAS, LabelsByGeneration, ReplicaChoice
from veil.model.manifest.network.service_faults import ServiceFault, fault_of
from veil.model.manifest.network.services import Listed, NameTable, WorkloadPorts, opens_unlisted
from veil.model.manifest.network.sorted_table import SortedTable
from veil.model.rollout.instance import template_generation
from veil.model.store.ahead import Key
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode
from veil.model.wire.network_policies import EncodedPolicies, NamespacePolicies
from veil.model.wire.objects import KINDS, namespace_id, object_id
from veil.model.wire.peers.patches import Patch, RecentContents
from veil.model.wire.peers.services import (
    NAMED_MAX,
    SERVICE_PORTS_MAX,
    SERVICE_WORKLOADS_MAX,
    SERVICES_MAX,
    AliasedWorkload,
    ChosenReplicas,
    HeadlessWorkload,
    NamedService,
    NarrowedNames,
    PortName,
    PreparedAnswer,
    ReadyReplica,
    ServiceWorkload,
    StandbyNames,
)
from veil.node.instances.holders import Holders
from veil.node.peers.standby_names import with_replicas
from veil.secrecy.objects import revisions

log = logging.getLogger(__name__)

LISTED_S = 2.0
"""How old a home node's list of names may be. The readiness of replicas is always current."""

READ_KINDS = ("Workload", "Service", "NetworkPolicy")

_Changes = Mapping[str, Mapping[str, Obj | None]]
"""Objects by kind and name, with None for deleted ones."""


@dataclass(slots=True)
class _NamespaceCache:
    """Holds what was worked out of one namespace, and what has changed since."""

    name: str = ""
    table: NameTable = field(default_factory=NameTable)
    policies: EncodedPolicies | None = None
    read_s: float = -math.inf
    written: set[tuple[str, str]] | None = None
    """Kind and name of the objects that were written since the last read; None if all have to be read."""
    changed_workloads: set[ObjectId] = field(default_factory=set)
    """The workloads whose replicas have a new status since the last read."""
    policy_table: PolicyTable | None = None
    """None while the namespace has no NetworkPolicy."""
    policy_ids: set[ObjectId] = field(default_factory=set)
    """The NetworkPolicies that the store had at the last read."""
    unanswered: set[str] = field(default_factory=set)
    """The names that have changed, or whose replicas have, since ``answer`` was made."""
    unshown: set[str] = field(default_factory=set)
    """The names that have changed, or whose replicas have, since :meth:`KnownNames.take_changed` was called."""
    workloads_of: dict[str, list[ObjectId]] = field(default_factory=dict)
    names_of: dict[ObjectId, set[str]] = field(default_factory=dict)
    """The workloads behind each name, and the names that lead to each workload."""
    services: SortedTable[NamedService] = field(default_factory=SortedTable)
    encoded: SortedTable[bytes] = field(default_factory=SortedTable)
    """The encoded services from which ``answer`` was built."""
    answer: PreparedAnswer | None = None
    recent: RecentContents = field(default_factory=RecentContents)
    """The recent answers that other nodes were given, without their tickets. A patch starts from one of them."""
    standby: tuple[PreparedAnswer, bytes] | None = None
    """The StandbyNames, and the answer that they were made of."""
    unready: set[str] = field(default_factory=set)
    """The names that also lead to replicas that run but are not ready."""
    chosen: dict[str, tuple[ChosenReplicas, ...]] = field(default_factory=dict)
    """The names that lead to some replicas of a workload only."""

    def mark_changed(self, names: Collection[str]) -> None:
        self.unanswered.update(names)
        self.unshown.update(names)

    def index_name(self, name: str) -> None:
        """Notes which workloads the name leads to now."""
        for workload_id in self.workloads_of.pop(name, ()):
            self.names_of[workload_id].remove(name)
            if not self.names_of[workload_id]:
                del self.names_of[workload_id]
        if name in self.table.names:
            self.workloads_of[name] = [
                object_of(self.table.workloads[backend.workload]) for backend in self.table.names[name].workloads
            ]
            for workload_id in self.workloads_of[name]:
                self.names_of.setdefault(workload_id, set()).add(name)


class KnownNames:
    """Knows the names of namespaces, and the replicas behind them."""

    def __init__(self, store: ObjectStore, projection: Projection, holders: Holders, clock: Clock) -> None:
        self._store = store
        self._projection = projection
        self._holders = holders
        self._clock = clock
        self._caches: dict[NamespaceId, _NamespaceCache] = {}
        self._ready: dict[tuple[ObjectId, bool], tuple[ReadyReplica, ...]] = {}
        self._chain_policies: dict[NamespaceId, set[ObjectId]] = {}
        """The NetworkPolicies that the chain has, by namespace, apart from the changes in ``_changed_policies``."""
        self._changed_policies: set[ObjectId] = set()
        projection.subscribe_objects(self._on_chain_change)
        holders.subscribe(self._on_report)
        for kind in ("Namespace", *READ_KINDS):
            store.subscribe(kind, self._on_store_event)
        store.subscribe(revisions.KIND, self._on_revision)

    def _on_report(self, workload_id: ObjectId) -> None:
        self._ready.pop((workload_id, False), None)
        self._ready.pop((workload_id, True), None)
        if (cache := self._caches.get(namespace_of(workload_id))) is not None:
            cache.mark_changed(cache.names_of.get(workload_id, ()))
            cache.changed_workloads.add(workload_id)

    def _on_store_event(self, event: WatchEvent) -> None:
        kind = event.object["kind"]
        name = event.object["metadata"]["name"]
        cache = self._caches.get(namespace_id(name) if kind == "Namespace" else _namespace_of(event.object))
        if cache is not None and cache.written is not None and (is_task(event.object) or not event.is_of_status):
            cache.written.add((kind, name))

    def _on_revision(self, event: WatchEvent) -> None:
        """A Revision comes after its Workload, and gives the pods their hash."""
        if (cache := self._caches.get(_namespace_of(event.object))) is not None and cache.written is not None:
            cache.written.add(("Workload", event.object["metadata"]["labels"][LABEL_WORKLOAD]))

    def _on_chain_change(self, key: Key) -> None:
        if key[0] == KINDS["NetworkPolicy"]:
            self._changed_policies.add(key[1])

    def _policies_on_chain(self, namespace: NamespaceId) -> set[ObjectId]:
        while self._changed_policies:
            policy_id = self._changed_policies.pop()
            row = self._projection.object(KINDS["NetworkPolicy"], policy_id)
            ids = self._chain_policies.setdefault(namespace_of(policy_id), set())
            if row is not None and not row.deleting:
                ids.add(policy_id)
            else:
                ids.discard(policy_id)
            if not ids:
                del self._chain_policies[namespace_of(policy_id)]
        return self._chain_policies.get(namespace, set())

    def forget_all_but(self, home: PeerId) -> None:
        """Forgets the namespaces of which ``home`` is no home node any more."""
        self._caches = {
            namespace: cache for namespace, cache in self._caches.items() if home in self._projection.namespace(namespace).homes
        }

    def runs(self, peer: PeerId, namespace: NamespaceId) -> bool:
        """True if ``peer`` holds a replica of one of the namespace's workloads, and its work has not ended."""
        workloads = self._store.grouped("Workload", object_of)
        for workload_id in self._holders.held_by(peer):
            if namespace_of(workload_id) == namespace and workloads.of(workload_id):
                places = self._holders.places_of(workload_id).values()
                if any(holder.peer == peer and not status.has_ended for holder, status in places):
                    return True
        return False

    def ready(self, workload_id: ObjectId, unready: bool, choice: ReplicaChoice = ALL_REPLICAS) -> tuple[ReadyReplica, ...]:
        """Returns the chosen replicas of a workload that are ready, as their holders report. ``unready``: also those that run."""
        replicas = self._ready.get((workload_id, unready)) or tuple(
            ReadyReplica(peer=holder.peer, generation=key.generation, replica=key.replica)
            for key, (holder, status) in sorted(self._holders.places_of(workload_id).items())
            if (status.ready and not status.has_ended) or (unready and status.phase == "Running")
        )
        if replicas:
            self._ready[workload_id, unready] = replicas
        if choice == ALL_REPLICAS:
            return replicas
        return tuple(replica for replica in replicas if choice.includes(replica.generation, replica.replica))

    def answer(self, namespace: NamespaceId) -> PreparedAnswer:
        """Returns the answer for all nodes that may ask. It is the same object until its content changes."""
        cache = self._current_cache(namespace)
        for name in cache.unanswered:
            listed = cache.table.names.get(name)
            if (name in cache.unready) != (listed is not None and listed.unready):
                cache.unready ^= {name}
                cache.standby = None
            chosen = _chosen(cache.table, listed) if listed else ()
            if chosen != cache.chosen.pop(name, ()):
                cache.standby = None
            if chosen:
                cache.chosen[name] = chosen
            service = None if listed is None else self._service(cache.table, listed)
            if cache.encoded.put(name, None if service is None else encode(service)):
                cache.services.put(name, service)
                cache.answer = None
        cache.unanswered.clear()
        if cache.answer is None:
            if len(cache.services.values) > SERVICES_MAX:
                log.warning(
                    "namespace %s has more than SERVICES_MAX=%d names, so the last ones are not found: divide it",
                    cache.name,
                    SERVICES_MAX,
                )
            cache.answer = PreparedAnswer(
                cache.services.values[:SERVICES_MAX], cache.encoded.values[:SERVICES_MAX], cache.policies
            )
        return cache.answer

    def patch(self, namespace: NamespaceId, known_digest: bytes) -> Patch:
        """Returns the patch that turns the answer with the digest ``known_digest`` into the present one."""
        answer = self.answer(namespace)
        recent = self._caches[namespace].recent
        recent.advance(answer.shared_pieces, answer.shared_digest)
        return recent.patch(known_digest)

    def standby(self, namespace: NamespaceId) -> bytes:
        """Returns the namespace's StandbyNames."""
        answer = self.answer(namespace)
        cache = self._caches[namespace]
        if cache.standby is None or cache.standby[0] is not answer:
            policies = decode(answer.policies, NamespacePolicies) if answer.policies else None
            fields = answer.services, tuple(sorted(cache.unready))[:SERVICES_MAX], policies
            chosen = tuple(entry for service in answer.services for entry in cache.chosen.get(service.name, ()))
            names = NarrowedNames(*fields, chosen) if chosen else StandbyNames(*fields)
            cache.standby = answer, encode(with_replicas(names, cache.name, ()))
        return cache.standby[1]

    def _service(self, table: NameTable, listed: Listed) -> NamedService:
        return NamedService(
            name=listed.name,
            ports=listed.ports[:SERVICE_PORTS_MAX],
            udp_ports=listed.udp_ports[:SERVICE_PORTS_MAX],
            named=tuple(PortName(name=port.name, protocol=port.protocol, port=port.port) for port in listed.called[:NAMED_MAX]),
            workloads=tuple(
                self._workload(table.workloads[backend.workload], backend, listed.unready)
                for backend in listed.workloads[:SERVICE_WORKLOADS_MAX]
            ),
        )

    def _workload(self, workload: Obj, backend: WorkloadPorts, unready: bool) -> ServiceWorkload:
        ready = self.ready(object_of(workload), unready, backend.choice)
        name = public_name(workload)
        fields = name, backend.targets[:SERVICE_PORTS_MAX], backend.udp_targets[:SERVICE_PORTS_MAX], ready
        if name != backend.workload:
            return AliasedWorkload(*fields, backend.hostname, backend.is_headless, backend.workload)
        return HeadlessWorkload(*fields, backend.hostname) if backend.is_headless else ServiceWorkload(*fields)

    def find(self, namespace: NamespaceId, name: str) -> Listed | None:
        """Returns what the name leads to, as of LISTED_S ago at most."""
        return self._current_cache(namespace).table.names.get(name)

    def fault(self, namespace: NamespaceId, name: str) -> ServiceFault | None:
        """Returns what is wrong with the Service of that name."""
        table = (cache := self._current_cache(namespace)).table
        if name not in table.services or name not in table.names:
            return None
        is_open = opens_unlisted(self._store.find("Namespace", "", cache.name))
        return fault_of(
            table.services[name], [table.workloads[workload] for workload in table.names[name].selected], open_inside=is_open
        )

    def take_changed(self, namespace: NamespaceId) -> set[str]:
        """Returns the names of which something may be different since the last call."""
        cache = self._current_cache(namespace)
        changed = cache.unshown
        cache.unshown = set()
        return changed

    def _current_cache(self, namespace: NamespaceId) -> _NamespaceCache:
        cache = self._caches.get(namespace) or self._caches.setdefault(namespace, _NamespaceCache())
        if self._clock.monotonic_s() - cache.read_s >= LISTED_S:
            # after an error, all objects are read
            written = cache.written
            cache.written = None
            if written is None or not cache.name or ("Namespace", cache.name) in written:
                objects = self._start_over(namespace, cache)
            else:
                objects = self._read_written(cache.name, written)
            self._index_names(
                cache, cache.table.update({**self._with_other_generations(cache), **objects["Workload"]}, objects["Service"])
            )
            if (policies := self._read_policies(namespace, cache, objects)) != cache.policies:
                cache.policies = policies
                cache.answer = None
            cache.read_s = self._clock.monotonic_s()
            cache.written = set()
            cache.changed_workloads = set()
        return cache

    def _labels(self, workload: Obj) -> LabelsByGeneration:
        return labels_by_generation(workload, self._generations(workload), self._store)

    def _generations(self, workload: Obj) -> set[int]:
        return {template_generation(workload), *(key.generation for key in self._holders.places_of(object_of(workload)))}

    def _with_other_generations(self, cache: _NamespaceCache) -> dict[str, Obj]:
        """Returns the workloads of which a template has got its first replica or lost its last, since their labels were read."""
        by_id = self._store.grouped("Workload", object_of)
        changed = {workload["metadata"]["name"]: workload for id in cache.changed_workloads for workload in by_id.of(id)}
        labels = cache.table.labels
        return {
            name: workload
            for name, workload in changed.items()
            if name in labels and labels[name].keys() != self._generations(workload)
        }

    def _read_written(self, namespace: str, written: set[tuple[str, str]]) -> _Changes:
        objects: dict[str, dict[str, Obj | None]] = {kind: {} for kind in READ_KINDS}
        for kind, name in written:
            if kind in objects:
                objects[kind][name] = self._unless_idle_task(self._store.find(kind, namespace, name))
        return objects

    def _start_over(self, namespace: NamespaceId, cache: _NamespaceCache) -> _Changes:
        """Empties the tables, and returns all objects."""
        objects = {kind: self._objects(kind, namespace) for kind in READ_KINDS}
        cache.name = next((str(obj["metadata"]["namespace"]) for by_name in objects.values() for obj in by_name.values()), "")
        cache.table = NameTable(self._labels)
        cache.policy_table = None
        cache.policy_ids = set()
        self._index_names(cache, [*cache.workloads_of])
        return objects

    def _index_names(self, cache: _NamespaceCache, names: Collection[str]) -> None:
        cache.mark_changed(names)
        for name in names:
            cache.index_name(name)

    def _read_policies(self, namespace: NamespaceId, cache: _NamespaceCache, objects: _Changes) -> EncodedPolicies | None:
        """Updates the namespace's encoded NetworkPolicies, and returns them; None if it has none.

        A NetworkPolicy that is on the chain and not here yet counts as one that cannot be read.
        """
        policies = objects["NetworkPolicy"]
        cache.policy_ids.difference_update(self._projection.names.id_of("NetworkPolicy", cache.name, name) for name in policies)
        cache.policy_ids.update(object_of(policy) for policy in policies.values() if policy is not None)
        unread = len(self._policies_on_chain(namespace) - cache.policy_ids)
        if not cache.policy_ids and not unread:
            cache.policy_table = None
            return None
        if cache.policy_table is None:
            cache.policy_table = PolicyTable(cache.name, partial(self._runners, cache.name))
            everything = self._by_public_name(cache.name, self._objects("Workload", namespace))
            return cache.policy_table.update(everything, policies, unread=unread)
        by_id = self._store.grouped("Workload", object_of)
        workloads = self._by_public_name(cache.name, objects["Workload"])
        for workload_id in cache.changed_workloads:
            for workload in by_id.of(workload_id):
                workloads[public_name(workload)] = self._unless_idle_task(workload)
        return cache.policy_table.update(workloads, policies, unread=unread)

    def _by_public_name(self, namespace: str, workloads: Mapping[str, Obj | None]) -> dict[str, Obj | None]:
        """Returns the workloads by their names on the chain, because the policies list all of them for the replicas' nodes."""
        alias_of = partial(self._projection.names.public_name, "Workload", namespace)
        deleted = dict.fromkeys(alias_of(name) for name, workload in workloads.items() if workload is None)
        return deleted | {public_name(workload): workload for workload in workloads.values() if workload is not None}

    def _runners(self, namespace: str, workload: str) -> tuple[PeerId, ...]:
        """Returns the nodes that hold a workload's replicas."""
        return tuple(sorted({holder.peer for holder, _ in self._holders.places_of(object_id(namespace, workload)).values()}))

    def _unless_idle_task(self, obj: Obj | None) -> Obj | None:
        """Returns ``obj``, or None for a task without a slot: thousands that wait or have ended would push other names out."""
        return None if obj is not None and is_task(obj) and not self._holders.places_of(object_of(obj)) else obj

    def _objects(self, kind: str, namespace: NamespaceId) -> dict[str, Obj]:
        return {
            str(obj["metadata"]["name"]): obj
            for obj in self._store.grouped(kind, _namespace_of).of(namespace)
            if self._unless_idle_task(obj)
        }


def _chosen(table: NameTable, listed: Listed) -> tuple[ChosenReplicas, ...]:
    return tuple(
        ChosenReplicas(listed.name, public_name(table.workloads[backend.workload]), *backend.choice)
        for backend in listed.workloads[:SERVICE_WORKLOADS_MAX]
        if backend.choice != ALL_REPLICAS
    )


def _namespace_of(obj: Obj) -> NamespaceId:
    return namespace_id(obj["metadata"].get("namespace", ""))
