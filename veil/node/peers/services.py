"""Asks home nodes where the services of this node's Instances run, and passes that to the process that carries connections.

Home nodes know already which replicas are ready, and on which nodes: winners renew there. A node that runs an Instance of a
namespace may ask, and is given a *ticket* with the answer: the home node's signed permission to connect to the namespace's
Instances. A node that has a recent answer is sent only a *patch*, which has what differs from it. While no home node answers, the
committee stands in (:mod:`veil.node.homes.standby`); without both, what was heard last holds.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from itertools import chain

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, Obj, PeerId, namespace_of, public_name, rfc3339
from veil.cluster.mesh.aside import standing_aside
from veil.cluster.mesh.ports import PeerState
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, RefusalReply
from veil.errors import Forbidden, VeilError
from veil.host.services.gateway_supervisor import NO_ENTRANCE
from veil.host.services.pod_addresses import block_at
from veil.host.services.state import DIALS_OUT, Space
from veil.host.services.supervisor import CarrierSupervisor
from veil.host.services.tickets import expiry_s, issue_ticket
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.network.node_ports import OPENS
from veil.model.manifest.network.services import node_ports_of, opens_unlisted
from veil.model.store.names import find_public
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.model.wire.codec import decode, encode
from veil.model.wire.network_policies import CLOSED
from veil.model.wire.objects import KINDS, namespace_id
from veil.model.wire.peers.patches import patched
from veil.model.wire.peers.services import (
    PADDED_BYTES,
    SMALL_PADDED_BYTES,
    NamedService,
    ServicesAnswer,
    ServicesPatch,
    ServicesQuestion,
    encoded_patch,
)
from veil.model.wire.signed import Signed
from veil.node.instances import name_conditions
from veil.node.instances.holders import Holders
from veil.node.peers.member import LocalMember
from veil.node.peers.names import KnownNames
from veil.node.peers.reachability import ASK_DEADLINE_S, Reachability
from veil.node.peers.service_table import ServiceTable
from veil.node.peers.standby_names import CommitteeView, with_replicas
from veil.secrecy.access.access import Access
from veil.secrecy.access.table import Party

log = logging.getLogger(__name__)

SERVICES = "services/3"


PERIOD_S = 5.0
"""How often home nodes are asked. Winners renew their leases there at the same rate."""

NAMED_KINDS = ("Service", "Workload")

TRIES_MAX = 30
"""How often home nodes are asked in quick succession for a namespace that is new here."""

RETURN_S = 60
"""How long the committee's holders still count once a home node answers again: they need that time to get tickets."""

OPENED_S = 15.0
"""How long the carrier has to open a port before the port is reported as taken."""


@dataclass(frozen=True, slots=True)
class _HomeAnswer:
    """Holds what a home node last answered about one namespace."""

    services: tuple[NamedService, ...]
    ticket: Signed | None
    policies: bytes
    """NamespacePolicies; empty for none."""
    shared: bytes = b""
    """The part of the answer that all nodes get alike, to which the next patch refers; empty if no patch came."""
    shared_digest: bytes = b""
    runners: tuple[PeerId, ...] | None = None
    """The nodes that hold a replica of the namespace; None if no patch came."""

    @classmethod
    def from_message(cls, answer: ServicesAnswer, ticket: Signed | None) -> _HomeAnswer:
        distinct = {service.name: service for service in answer.services or ()}
        return cls(tuple(distinct.values()), ticket, encode(answer.policies) if answer.policies is not None else b"")


class ServiceDirectory:
    """Answers as a home node, and asks for the namespaces that have Instances here. :meth:`sync` is level-triggered.

    ``carrier`` supervises the process that carries connections; None where the node does not manage Instances' networks.
    """

    def __init__(
        self,
        member: LocalMember,
        *,
        access: Access,
        store: ObjectStore,
        holders: Holders,
        carrier: CarrierSupervisor | None,
        reachability: Reachability,
    ) -> None:
        self._identity = member.identity
        self._cluster = member.cluster
        self._mesh = member.mesh
        self._projection = member.projection
        self._store = store
        self._holders = holders
        self._names = KnownNames(store, member.projection, holders, member.clock)
        self._clock = member.clock
        self._carrier = carrier
        self._reachability = reachability
        self._access = access
        self._answers: dict[str, _HomeAnswer] = {}
        self.ask_committee: Callable[[NamespaceId, CommitteeView | None], Awaitable[CommitteeView | None]] | None = None
        self.is_listening = False
        """True while this node has just started, and its answers would leave holders out. Asking nodes keep their last answer."""
        self._views: dict[str, tuple[CommitteeView, int]] = {}
        """What the committee last said of silent namespaces, and until when its holders count."""
        self._tables: dict[str, ServiceTable] = {}
        self._tries: dict[str, int] = {}
        self._applied_policies: dict[str, bytes] = {}
        """The policies of each namespace when the carrier's ``narrow`` was last called."""
        self._silent: set[str] = set()
        """Namespaces of which no home node answers."""
        self._entrance_since_s: dict[tuple[str, str], float] = {}
        """Since when clients from outside are to reach a Service here."""
        self._due: set[tuple[str, str]] = set()
        """The Services and Workloads whose conditions may be outdated, by namespace and name."""
        self._viewpoints: dict[str, tuple[bool, bool]] = {}
        """Whether this node was a home node of each namespace, and whether that was silent, when conditions were shown."""
        for kind in NAMED_KINDS:
            store.subscribe(kind, self._on_store_event)
        if carrier is not None:
            carrier.is_narrowed = lambda name: self._has_policies(namespace_id(name))
        member.mesh.serve(SERVICES, CheckedHandler(self._check, self._serve))

    def _on_store_event(self, event: WatchEvent) -> None:
        namespace, name = _full_name(event.object)
        self._due.add((namespace, name))
        if event.object["kind"] == "Workload" and namespace in self._tables and not event.is_of_status:
            self._tables[namespace].note_written(public_name(event.object))

    @property
    def awaits_first_answer(self) -> bool:
        """True if no home node has answered yet for a namespace that is new here, and tries are left."""
        return any(name not in self._answers and tries < TRIES_MAX for name, tries in self._tries.items())

    async def sync(self) -> None:
        """Asks for every namespace that has an Instance here, and tells the services' process what is known by then."""
        self._names.forget_all_but(self._identity.peer_id)
        entrances = self._services_with_entrance()
        if self._carrier is None:
            self._update_statuses(entrances, set())
            return
        names = sorted(
            {instance.namespace for instance in self._carrier.served}
            | {site.namespace for site in self._carrier.sites}
            | {namespace for namespace, _ in entrances}
        )
        self._answers = {name: home_answer for name, home_answer in self._answers.items() if name in names}
        self._views = {name: view for name, view in self._views.items() if name in names}
        self._tries = {name: self._tries.get(name, 0) + 1 for name in names}
        await asyncio.gather(*map(self._ask, names))
        self._update_tables(names, entrances)
        services = tuple(chain.from_iterable(table.services for table in self._tables.values()))
        blocks = {name: self._blocks(name) for name in names}
        peers = {peer for name in names for peer in (*self._tables[name].peers, *map(PeerId, blocks[name].values()))}
        addresses = await self._reachability.find(sorted(peers - {self._identity.peer_id}))
        await asyncio.to_thread(
            self._carrier.learn,
            cluster=self._cluster,
            members=[*self._projection.members()],
            spaces=[self._space(name, blocks[name]) for name in names],
            services=services,
            peer_addresses=addresses,
            block_numbers=[*self._projection.address_blocks().items()],
        )
        self._update_statuses(entrances, self._carrier.host_ports)
        if (
            policies := {space.name: space.policies for space in self._carrier.spaces if space.policies}
        ) != self._applied_policies:
            self._carrier.narrow()
            self._applied_policies = policies

    def _has_policies(self, namespace: NamespaceId) -> bool:
        rows = self._projection.objects(KINDS["NetworkPolicy"])
        return any(namespace_of(row.object_id) == namespace and not row.deleting for row in rows)

    def _update_statuses(self, entrances: Mapping[tuple[str, str], Obj], ports: set[int]) -> None:
        """Shows whether each name leads to a replica, and this node's addresses on each LoadBalancer whose ports are open."""
        now_s = self._clock.monotonic_s()
        self._due.update(self._entrance_since_s, entrances)
        self._note_changes()
        self._entrance_since_s = {full_name: self._entrance_since_s.get(full_name, now_s) for full_name in entrances}
        hosts = [
            {"ip" if host[-1:].isdigit() or ":" in host else "hostname": host}
            for host in self._reachability.published_hosts(self._identity.peer_id)
        ]
        taken: dict[int, str] = {}
        for obj in self._due_objects("Service"):
            full_name = _full_name(obj)
            own, others = _entrances_of(obj)
            wanted = own | others
            has_entrance = full_name in entrances
            is_open = has_entrance and bool(own) and own <= ports
            status: Obj = {"loadBalancer": {"ingress": hosts}} if is_open and hosts else {}
            conditions = {name_conditions.REACHABLE: self._reachable_condition(obj), name_conditions.ENTRANCE: None}
            if has_entrance and wanted and self._carrier is not None and self._carrier.port == DIALS_OUT:
                conditions[name_conditions.ENTRANCE] = name_conditions.NameCondition(
                    False, name_conditions.HOME_DIALS_OUT, NO_ENTRANCE
                )
            elif has_entrance and wanted and (wanted <= ports or now_s - self._entrance_since_s[full_name] > OPENED_S):
                conditions[name_conditions.ENTRANCE] = name_conditions.entrance_condition(
                    wanted, ports, {port: taken[port] for port in wanted & taken.keys()}
                )
            if has_entrance:
                taken = dict.fromkeys(wanted, "/".join(full_name)) | taken
            self._write_status(obj, status, conditions)
        for obj in self._due_objects("Workload"):
            self._write_status(obj, obj.get("status") or {}, {name_conditions.REACHABLE: self._reachable_condition(obj)})
        self._due.clear()

    def _note_changes(self) -> None:
        """Marks the objects whose conditions may be outdated because their names have changed.

        It marks a whole namespace if this node becomes or ceases to be its home, or if its home nodes fall silent or return.
        """
        before = self._viewpoints
        viewpoints = {}
        for namespace in {namespace for kind in NAMED_KINDS for namespace in self._store.namespaces(kind)}:
            space_id = namespace_id(namespace)
            is_home = self._identity.peer_id in self._projection.namespace(space_id).homes
            viewpoints[namespace] = is_home, not is_home and namespace in self._silent
            if viewpoints[namespace] != before.get(namespace):
                self._due.update(_full_name(obj) for kind in NAMED_KINDS for obj in self._store.list(kind, namespace))
            self._due.update((namespace, name) for name in (self._names.take_changed(space_id) if is_home else ()))
        self._viewpoints = viewpoints

    def _due_objects(self, kind: str) -> list[Obj]:
        return [obj for full_name in sorted(self._due) if (obj := self._store.find(kind, *full_name)) is not None]

    def _write_status(self, obj: Obj, status: Obj, conditions: Mapping[str, name_conditions.NameCondition | None]) -> None:
        before = obj.get("status") or {}
        kept = {"conditions": before["conditions"]} if "conditions" in before else {}
        status = name_conditions.with_conditions(status | kept, conditions, rfc3339(self._clock.now_s()))
        if before != status:
            self._store.put({**obj, "status": status})

    def _reachable_condition(self, obj: Obj) -> name_conditions.NameCondition | None:
        """Returns whether a Service's or a workload's name leads anywhere; None if it has no name, or this node cannot tell."""
        namespace, name = _full_name(obj)
        space_id = namespace_id(namespace)
        if self._identity.peer_id not in self._projection.namespace(space_id).homes:
            return name_conditions.silent_homes_condition(namespace) if namespace in self._silent else None
        if (listed := self._names.find(space_id, name)) is None or (
            obj["kind"] == "Workload" and is_to_end(obj.get("spec") or {})
        ):
            return None
        ready = 0
        for backend in listed.workloads:
            workload_id = self._projection.names.id_of("Workload", namespace, backend.workload)
            ready += len(self._names.ready(workload_id, listed.unready, backend.choice))
        return name_conditions.name_condition(
            name, ready, self._names.fault(space_id, name) if obj["kind"] == "Service" else None
        )

    def _services_with_entrance(self) -> dict[tuple[str, str], Obj]:
        """Returns the Services that outside clients reach here: this node is their home node, and belongs to their owner."""
        services = {}
        for obj in self._store.grouped("Service", _is_exposed).of(True):
            namespace, name = _full_name(obj)
            space_id = namespace_id(namespace)
            is_home = self._identity.peer_id in self._projection.namespace(space_id).homes
            if is_home and self._access.is_own(self._identity.peer_id, space_id):
                services[namespace, name] = obj
        return services

    # asking

    async def _ask(self, name: str) -> None:
        """Asks the first home node that answers, or else the committee."""
        self._silent.add(name)
        if await self._ask_home_nodes(name):
            self._silent.discard(name)
            self._views.pop(name, None)
        elif self.ask_committee is not None:
            view = await self.ask_committee(namespace_id(name), self._views[name][0] if name in self._views else None)
            if view is not None:
                self._accept_view(name, view)

    def _accept_view(self, name: str, view: CommitteeView) -> None:
        """Stores what the committee says of a namespace, in place of a home node's answer.

        A node without a home node's ticket signs its own, which only names it: other holders go by the committee.
        """
        self._views[name] = view, expiry_s(self._clock.now_s())
        if view.names is None:
            return
        namespace = namespace_id(name)
        names = with_replicas(view.names, name, view.replicas)
        policies = names.policies or (CLOSED if self._has_policies(namespace) else None)
        ticket = None if self._last_space(name).ticket else self._ticket(namespace, self._identity.peer_id)
        home_answer = _HomeAnswer.from_message(ServicesAnswer(services=names.services, policies=policies, ticket=None), ticket)
        self._answers[name] = replace(home_answer, runners=view.holders)

    async def _ask_home_nodes(self, name: str) -> bool:
        """Stores the answer of the first home node that gives one. Returns False if none does."""
        namespace = namespace_id(name)
        before = self._answers.get(name)
        homes = self._projection.namespace(namespace).homes
        if self._identity.peer_id in homes:
            answer = self._names.answer(namespace)
            ticket = self._ticket(namespace, self._identity.peer_id)
            runners = tuple(self._holders.runners_of(namespace))
            self._answers[name] = _HomeAnswer(answer.services, ticket, answer.policies, runners=runners)
            return True
        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        aside = standing_aside(self._mesh.members())
        for home in sorted((home for home in homes if home in alive), key=lambda home: home in aside):
            try:
                home_answer = await self._fetch(home, namespace, before)
            except VeilError as error:
                log.debug("%s does not report the services in %s: %s", peer_id_text(home)[-8:], name, error.message)
                continue
            if home_answer is not None:
                self._answers[name] = home_answer
                return True
        return False

    async def _fetch(self, home: PeerId, namespace: NamespaceId, before: _HomeAnswer | None) -> _HomeAnswer | None:
        """Returns what ``home`` answers, or None if it has nothing to add. Raises VeilError.

        The node asks for everything if it gets no patch that fits. Both requests share one deadline, so that a silent home node
        does not hold up the next for longer.
        """
        until_s = self._clock.monotonic_s() + ASK_DEADLINE_S
        try:
            return await self._fetch_patch(home, namespace, before, ASK_DEADLINE_S)
        except VeilError as error:
            if (left_s := until_s - self._clock.monotonic_s()) <= 0:
                raise
            log.debug("asking %s for all names of a namespace: %s", peer_id_text(home)[-8:], error.message)
        return await self._fetch_patch(home, namespace, None, left_s)

    async def _fetch_patch(
        self, home: PeerId, namespace: NamespaceId, before: _HomeAnswer | None, deadline_s: float
    ) -> _HomeAnswer | None:
        question = encode(ServicesQuestion(namespace=namespace, known=before.shared_digest if before else b""))
        answer = decode(await self._mesh.request(home, SERVICES, question, deadline_s=deadline_s), ServicesPatch)
        if answer.patch is None:
            return None
        numbers = set(answer.blocks)
        runners = tuple(peer for peer, number in self._projection.address_blocks().items() if number in numbers)
        if before is not None and answer.patch.digest == before.shared_digest:
            return replace(before, ticket=answer.ticket, runners=runners)
        shared = patched(before.shared if before else b"", answer.patch)
        home_answer = _HomeAnswer.from_message(decode(shared, ServicesAnswer), answer.ticket)
        return replace(home_answer, shared=shared, shared_digest=answer.patch.digest, runners=runners)

    def _update_tables(self, names: list[str], entrances: Mapping[tuple[str, str], Obj]) -> None:
        """Keeps a current table for exactly these namespaces."""
        self._tables = {name: self._tables.get(name) or self._new_table(name) for name in names}
        by_namespace: dict[str, dict[str, Obj]] = {name: {} for name in names}
        for (name, service), obj in entrances.items():
            by_namespace[name][service] = obj
        for name, table in self._tables.items():
            if name in self._answers:
                table.follow(self._answers[name].services)
            table.open(by_namespace[name])

    def _new_table(self, name: str) -> ServiceTable:
        assert self._carrier is not None
        return ServiceTable(
            name,
            lambda workload: (find_public(self._store, "Workload", name, workload) or {}).get("spec") or {},
            (service for service in self._carrier.services if service.namespace == name),
        )

    def _blocks(self, name: str) -> dict[str, bytes]:
        """Returns the other nodes that run the namespace, by their address blocks.

        Only the registry says which block a node has.
        """
        assert self._carrier is not None
        if (network := self._carrier.pod_network) is None:
            return {}
        runners = self._answers[name].runners if name in self._answers else None
        if runners is None:
            runners = tuple(
                PeerId(peer) for space in self._carrier.spaces if space.name == name for peer in space.blocks.values()
            )
        numbers = self._projection.address_blocks()
        me = self._identity.peer_id
        return {str(block_at(network, numbers[peer])): peer for peer in runners if peer in numbers and peer != me}

    def _last_space(self, name: str) -> Space:
        assert self._carrier is not None
        return next((space for space in self._carrier.spaces if space.name == name), Space(name=name, id=namespace_id(name)))

    def _confirmed_holders(self, name: str) -> tuple[tuple[bytes, ...], int]:
        """Returns the holders that need no ticket, and until when."""
        if name in self._views:
            view, until_s = self._views[name]
            return view.holders, until_s
        last = self._last_space(name)
        now_s = int(self._clock.now_s())
        until_s = last.holders_until_s if name in self._silent else min(last.holders_until_s, now_s + RETURN_S)
        return (last.holders, until_s) if now_s <= until_s else ((), 0)

    def _space(self, name: str, blocks: dict[str, bytes]) -> Space:
        assert self._carrier is not None
        namespace = namespace_id(name)
        home_answer = self._answers.get(name)
        ticket = (
            encode(home_answer.ticket)
            if home_answer is not None and home_answer.ticket is not None
            else self._last_space(name).ticket
        )
        holders, holders_until_s = self._confirmed_holders(name)
        homes = self._projection.namespace(namespace).homes
        return Space(
            name=name,
            id=namespace,
            homes=homes,
            ticket=ticket,
            policies=home_answer.policies if home_answer is not None else self._carrier.encoded_policies(name),
            open=self._is_open(name),
            blocks=blocks,
            holders=holders,
            holders_until_s=holders_until_s,
        )

    def _is_open(self, name: str) -> bool:
        """Whether Instances of the namespace reach each other at ports that they do not list. Every member reads that."""
        return opens_unlisted(self._store.find("Namespace", "", name))

    # answering

    def standby_names(self, namespace: NamespaceId) -> bytes:
        """Returns the StandbyNames of a namespace of which this is a home node."""
        return self._names.standby(namespace)

    async def _check(self, sender: PeerId, payload: bytes) -> AdmittedRequest[ServicesQuestion] | RefusalReply:
        question = decode(payload, ServicesQuestion)
        if not self._may_read(sender, question.namespace):
            return RefusalReply(encoded_patch(None, None))
        return AdmittedRequest(sender, question)

    async def _serve(self, request: AdmittedRequest[ServicesQuestion]) -> bytes:
        sender, question = request
        namespace = question.namespace
        numbers = self._projection.address_blocks()
        blocks = tuple(sorted(numbers[peer] for peer in self._holders.runners_of(namespace) if peer in numbers))
        node = self._projection.members().get(sender)
        padded_bytes = SMALL_PADDED_BYTES if node is not None and node.is_small else PADDED_BYTES
        return encoded_patch(self._names.patch(namespace, question.known), self._ticket(namespace, sender), blocks, padded_bytes)

    def _may_read(self, sender: PeerId, namespace: NamespaceId) -> bool:
        """True if ``sender`` may read the namespace's service names. Raises Forbidden.

        A node that has just begun to run an Instance may read them only once it has renewed its lease here.
        """
        if self._identity.peer_id not in self._projection.namespace(namespace).homes:
            raise Forbidden("this node is not a home node of the namespace")
        if self.is_listening:
            return False
        return bool(
            self._access.readable_contents(
                SERVICES, sender, namespace, [Party.WINNER] if self._names.runs(sender, namespace) else []
            )
        )

    def _ticket(self, namespace: NamespaceId, asker: PeerId) -> Signed:
        return issue_ticket(self._identity, self._cluster, namespace, asker, self._clock.now_s())


def _full_name(obj: Obj) -> tuple[str, str]:
    return str(obj["metadata"]["namespace"]), str(obj["metadata"]["name"])


def _is_exposed(service: Obj) -> bool:
    return (service.get("spec") or {}).get("type") in OPENS


def _entrances_of(service: Obj) -> tuple[set[int], set[int]]:
    """Returns the ports at which outside clients reach the Service: a LoadBalancer's own ports, and its node ports."""
    spec = service.get("spec") or {}
    own = {int(port["port"]) for port in spec.get("ports") or () if port.get("protocol", "TCP") == "TCP"}
    return own if spec.get("type") == "LoadBalancer" else set(), {node_port for node_port, _ in node_ports_of(service)}
