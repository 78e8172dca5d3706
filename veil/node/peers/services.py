"""Asks home nodes where the services of this node's Instances run, and passes that to the process that carries connections.

Home nodes know already which replicas are ready, and on which nodes: winners renew there. A node that runs an Instance of a
namespace may ask, and is given a ticket with the answer. A node that has a recent answer is sent only what differs from it.
While no home node answers, the committee stands in (:mod:`veil.node.homes.standby`); without both, what was heard last holds.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, replace
from itertools import chain

from veil.access.access import Access
from veil.access.table import Party
from veil.errors import Forbidden, VeilError
from veil.identity import peer_id_text
from veil.manifest.ending import is_to_end
from veil.manifest.network.node_ports import OPENS
from veil.manifest.network.services import node_ports_of, opens_unlisted
from veil.mesh.aside import standing_aside
from veil.mesh.ports import PeerState
from veil.node.instances import name_conditions
from veil.node.instances.holders import Holders
from veil.node.peers.member import LocalMember
from veil.node.peers.names import KnownNames
from veil.node.peers.reachability import ASK_DEADLINE_S, Reachability
from veil.node.peers.service_table import ServiceTable
from veil.node.peers.standby_names import CommitteeView, with_replicas
from veil.services.gateway_supervisor import NO_ENTRANCE
from veil.services.pod_addresses import block_at
from veil.services.state import DIALS_OUT, Space
from veil.services.supervisor import CarrierSupervisor
from veil.services.tickets import expiry_s, give
from veil.store.objects import ObjectStore, WatchEvent
from veil.types import NamespaceId, Obj, PeerId, namespace_of, rfc3339
from veil.wire.codec import decode, encode, sha256
from veil.wire.network_policies import CLOSED
from veil.wire.objects import KINDS, namespace_id, object_id
from veil.wire.peers.patches import patched
from veil.wire.peers.services import NamedService, PreparedAnswer, ServicesAnswer, ServicesPatch, ServicesQuestion, encoded_patch
from veil.wire.signed import Signed

log = logging.getLogger(__name__)

SERVICES = "services/3"
WHOLE_SERVICES = "services/2"
"""Is answered with all names or none. Nodes of 0.7.0 know only this request."""

NOTHING = PreparedAnswer(None, (), None).encoded(None)
"""The whole answer to a node that runs nothing of the namespace, or knows it all."""

PERIOD_S = 5.0
"""As often as winners tell home nodes."""

NAMED_KINDS = ("Service", "Workload")

TRIES_MAX = 30
"""How often home nodes are asked in quick succession for a namespace that is new here."""

RETURN_S = 60
"""How long the committee's holders still count once a home node answers again: they need that time to get tickets."""

OPENED_S = 15.0
"""How long the process that serves Instances has to open a port, before it is said to be taken."""


@dataclass(frozen=True, slots=True)
class _Heard:
    """Holds what a home node last answered about one namespace."""

    services: tuple[NamedService, ...]
    ticket: Signed | None
    policies: bytes
    """NamespacePolicies; empty for none."""
    digest: bytes = b""
    """Of the whole answer as it came; empty if it came as a patch."""
    shared: bytes = b""
    """The shared answer, to which the next patch refers; empty if no patch came."""
    shared_digest: bytes = b""
    runners: tuple[PeerId, ...] | None = None
    """The nodes that hold a replica of the namespace; None if no patch came."""

    @classmethod
    def of(cls, answer: ServicesAnswer, ticket: Signed | None) -> "_Heard":
        distinct = {one.name: one for one in answer.services or ()}
        return cls(tuple(distinct.values()), ticket, encode(answer.policies) if answer.policies is not None else b"")


class ServiceDirectory:
    """Answers as a home node, and asks for the namespaces that have Instances here. :meth:`sync` is level-triggered.

    ``carrier`` is None where Instances have no network of this node's.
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
        self._heard: dict[str, _Heard] = {}
        self.ask_committee: Callable[[NamespaceId, CommitteeView | None], Awaitable[CommitteeView | None]] | None = None
        self.is_listening = False
        """True while this node has just started, and would leave holders out. Those who ask keep what they have."""
        self._views: dict[str, tuple[CommitteeView, int]] = {}
        """What the committee last said of silent namespaces, and until when its holders count."""
        self._tables: dict[str, ServiceTable] = {}
        self._tries: dict[str, int] = {}
        self._narrowed: dict[str, bytes] = {}
        """The policies of when it was called last."""
        self._silent: set[str] = set()
        """Namespaces of which no home node answers."""
        self._entered_s: dict[tuple[str, str], float] = {}
        """Since when clients from outside are to reach a Service here."""
        self._due: set[tuple[str, str]] = set()
        """The Services and Workloads whose conditions may be outdated, by namespace and name."""
        self._viewpoints: dict[str, tuple[bool, bool]] = {}
        """Whether this node was a home node of each namespace, and whether that was silent, when conditions were shown."""
        for kind in NAMED_KINDS:
            store.subscribe(kind, self._stored)
        if carrier is not None:
            carrier.is_narrowed = lambda name: self._has_policies(namespace_id(name))
        member.mesh.serve(SERVICES, self._serve)
        member.mesh.serve(WHOLE_SERVICES, self._serve_whole)

    def _stored(self, event: WatchEvent) -> None:
        namespace, name = _called(event.object)
        self._due.add((namespace, name))
        if event.object["kind"] == "Workload" and namespace in self._tables and not event.is_of_status:
            self._tables[namespace].note_written(name)

    @property
    def waits(self) -> bool:
        """True if home nodes have not answered yet for a namespace that is new here: its Instance may look for others now."""
        return any(name not in self._heard and tries < TRIES_MAX for name, tries in self._tries.items())

    async def sync(self) -> None:
        """Asks for every namespace that has an Instance here, and tells the services' process what is known by then."""
        self._names.forget_all_but(self._identity.peer_id)
        entered = self._entered()
        if self._carrier is None:
            self._show(entered, set())
            return
        names = sorted(
            {one.namespace for one in self._carrier.served}
            | {site.namespace for site in self._carrier.sites}
            | {namespace for namespace, _ in entered}
        )
        self._heard = {name: heard for name, heard in self._heard.items() if name in names}
        self._views = {name: view for name, view in self._views.items() if name in names}
        self._tries = {name: self._tries.get(name, 0) + 1 for name in names}
        await asyncio.gather(*map(self._ask, names))
        self._follow(names, entered)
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
        )
        self._show(entered, self._carrier.host_ports)
        if (policies := {one.name: one.policies for one in self._carrier.spaces if one.policies}) != self._narrowed:
            self._carrier.narrow()
            self._narrowed = policies

    def _has_policies(self, namespace: NamespaceId) -> bool:
        rows = self._projection.objects(KINDS["NetworkPolicy"])
        return any(namespace_of(row.object_id) == namespace and not row.deleting for row in rows)

    def _show(self, entered: Mapping[tuple[str, str], Obj], ports: set[int]) -> None:
        """Tell users whether names lead anywhere, and at which addresses services are reached from outside: this node's, once all
        their ports are open."""
        now_s = self._clock.monotonic_s()
        self._due.update(self._entered_s, entered)
        self._note_changes()
        self._entered_s = {called: self._entered_s.get(called, now_s) for called in entered}
        hosts = [
            {"ip" if host[-1:].isdigit() or ":" in host else "hostname": host}
            for host in self._reachability.published(self._identity.peer_id)
        ]
        taken: dict[int, str] = {}
        for obj in self._due_objects("Service"):
            called = _called(obj)
            own, others = _entrances_of(obj)
            wanted, is_entered = own | others, called in entered
            is_open = is_entered and bool(own) and own <= ports
            status: Obj = {"loadBalancer": {"ingress": hosts}} if is_open and hosts else {}
            said = {name_conditions.REACHABLE: self._reached(obj), name_conditions.ENTRANCE: None}
            if is_entered and wanted and self._carrier is not None and self._carrier.port == DIALS_OUT:
                said[name_conditions.ENTRANCE] = name_conditions.NameCondition(False, name_conditions.HOME_DIALS_OUT, NO_ENTRANCE)
            elif is_entered and wanted and (wanted <= ports or now_s - self._entered_s[called] > OPENED_S):
                said[name_conditions.ENTRANCE] = name_conditions.of_entrance(
                    wanted, ports, {one: taken[one] for one in wanted & taken.keys()}
                )
            if is_entered:
                taken = dict.fromkeys(wanted, "/".join(called)) | taken
            self._say(obj, status, said)
        for obj in self._due_objects("Workload"):
            self._say(obj, obj.get("status") or {}, {name_conditions.REACHABLE: self._reached(obj)})
        self._due.clear()

    def _note_changes(self) -> None:
        """Makes the objects due whose names have changed, and all of a namespace that this node sees in another way."""
        before, viewpoints = self._viewpoints, {}
        for namespace in {namespace for kind in NAMED_KINDS for namespace in self._store.namespaces(kind)}:
            of = namespace_id(namespace)
            is_home = self._identity.peer_id in self._projection.namespace(of).homes
            viewpoints[namespace] = is_home, not is_home and namespace in self._silent
            if viewpoints[namespace] != before.get(namespace):
                self._due.update(_called(obj) for kind in NAMED_KINDS for obj in self._store.list(kind, namespace))
            self._due.update((namespace, name) for name in (self._names.take_changed(of) if is_home else ()))
        self._viewpoints = viewpoints

    def _due_objects(self, kind: str) -> list[Obj]:
        return [obj for called in sorted(self._due) if (obj := self._store.find(kind, *called)) is not None]

    def _say(self, obj: Obj, status: Obj, said: Mapping[str, name_conditions.NameCondition | None]) -> None:
        before = obj.get("status") or {}
        kept = {"conditions": before["conditions"]} if "conditions" in before else {}
        status = name_conditions.with_conditions(status | kept, said, rfc3339(self._clock.now_s()))
        if before != status:
            self._store.put({**obj, "status": status})

    def _reached(self, obj: Obj) -> name_conditions.NameCondition | None:
        """Whether a Service's or a workload's name leads anywhere; None where it has no name, or this node cannot tell."""
        namespace, name = _called(obj)
        of = namespace_id(namespace)
        if self._identity.peer_id not in self._projection.namespace(of).homes:
            return name_conditions.of_silence(namespace) if namespace in self._silent else None
        if (found := self._names.find(of, name)) is None or (obj["kind"] == "Workload" and is_to_end(obj.get("spec") or {})):
            return None
        ready = sum(len(self._names.ready(object_id(namespace, one.workload), found.unready)) for one in found.workloads)
        return name_conditions.of_name(name, ready, self._names.fault(of, name) if obj["kind"] == "Service" else None)

    def _entered(self) -> dict[tuple[str, str], Obj]:
        """Services that clients from outside reach here, by namespace and name: this is a home node, and their owner's."""
        found = {}
        for obj in self._store.grouped("Service", _opens).of(True):
            namespace, name = _called(obj)
            of = object_id(namespace, name)
            is_home = self._identity.peer_id in self._projection.namespace(namespace_of(of)).homes
            if is_home and self._access.is_own(self._identity.peer_id, namespace_of(of)):
                found[namespace, name] = obj
        return found

    # asking

    async def _ask(self, name: str) -> None:
        """Asks the first home node that answers, or else the committee."""
        self._silent.add(name)
        if await self._is_answered(name):
            self._silent.discard(name)
            self._views.pop(name, None)
        elif self.ask_committee is not None:
            view = await self.ask_committee(namespace_id(name), self._views[name][0] if name in self._views else None)
            if view is not None:
                self._accept_view(name, view)

    def _accept_view(self, name: str, view: CommitteeView) -> None:
        """A node without a home node's ticket signs its own, which only names it: other holders go by the committee."""
        self._views[name] = view, expiry_s(self._clock.now_s())
        if view.names is None:
            return
        namespace, names = namespace_id(name), with_replicas(view.names, name, view.replicas)
        policies = names.policies or (CLOSED if self._has_policies(namespace) else None)
        ticket = None if self._last_space(name).ticket else self._ticket(namespace, self._identity.peer_id)
        heard = _Heard.of(ServicesAnswer(services=names.services, policies=policies, ticket=None), ticket)
        self._heard[name] = replace(heard, runners=view.holders)

    async def _is_answered(self, name: str) -> bool:
        namespace, before = namespace_id(name), self._heard.get(name)
        homes = self._projection.namespace(namespace).homes
        if self._identity.peer_id in homes:
            answer = self._names.answer(namespace)
            ticket, runners = self._ticket(namespace, self._identity.peer_id), tuple(self._holders.runners_of(namespace))
            self._heard[name] = _Heard(answer.services, ticket, answer.policies, runners=runners)
            return True
        alive = {member.peer for member in self._mesh.members() if member.state is PeerState.ALIVE}
        aside = standing_aside(self._mesh.members())
        for home in sorted((home for home in homes if home in alive), key=lambda home: home in aside):
            try:
                heard = await self._fetch(home, namespace, before)
            except VeilError as error:
                log.debug("%s does not report the services in %s: %s", peer_id_text(home)[-8:], name, error.message)
                continue
            if heard is not None:
                self._heard[name] = heard
            if heard is not None or (before is not None and before.digest):
                return True
        return False

    async def _fetch(self, home: PeerId, namespace: NamespaceId, before: _Heard | None) -> _Heard | None:
        """Returns what ``home`` answers, or None if it has nothing to add. Raises VeilError.

        The node asks for the whole answer if it gets no patch that fits. Both requests share one deadline, so that a silent
        home node does not hold up the next for longer.
        """
        until_s = self._clock.monotonic_s() + ASK_DEADLINE_S
        try:
            return await self._fetch_patch(home, namespace, before)
        except VeilError as error:
            if (left_s := until_s - self._clock.monotonic_s()) <= 0:
                raise
            log.debug("asking %s for all names of a namespace: %s", peer_id_text(home)[-8:], error.message)
        question = encode(ServicesQuestion(namespace=namespace, known=before.digest if before else b""))
        raw = await self._mesh.request(home, WHOLE_SERVICES, question, deadline_s=left_s)
        answer = decode(raw, ServicesAnswer)
        return None if answer.services is None else replace(_Heard.of(answer, answer.ticket), digest=sha256(raw))

    async def _fetch_patch(self, home: PeerId, namespace: NamespaceId, before: _Heard | None) -> _Heard | None:
        question = encode(ServicesQuestion(namespace=namespace, known=before.shared_digest if before else b""))
        answer = decode(await self._mesh.request(home, SERVICES, question, deadline_s=ASK_DEADLINE_S), ServicesPatch)
        if answer.patch is None:
            return None
        numbers = set(answer.blocks)
        runners = tuple(peer for peer, number in self._projection.address_blocks().items() if number in numbers)
        if before is not None and answer.patch.digest == before.shared_digest:
            return replace(before, ticket=answer.ticket, runners=runners)
        shared = patched(before.shared if before else b"", answer.patch)
        heard = _Heard.of(decode(shared, ServicesAnswer), answer.ticket)
        return replace(heard, shared=shared, shared_digest=answer.patch.digest, runners=runners)

    def _follow(self, names: list[str], entered: Mapping[tuple[str, str], Obj]) -> None:
        """Keeps a current table for exactly these namespaces."""
        self._tables = {name: self._tables.get(name) or self._new_table(name) for name in names}
        entrances: dict[str, dict[str, Obj]] = {name: {} for name in names}
        for (name, service), obj in entered.items():
            entrances[name][service] = obj
        for name, table in self._tables.items():
            if name in self._heard:
                table.follow(self._heard[name].services)
            table.open(entrances[name])

    def _new_table(self, name: str) -> ServiceTable:
        assert self._carrier is not None
        return ServiceTable(
            name,
            lambda workload: (self._store.find("Workload", name, workload) or {}).get("spec") or {},
            (service for service in self._carrier.services if service.namespace == name),
        )

    def _blocks(self, name: str) -> dict[str, bytes]:
        """Returns the other nodes that run the namespace, by their blocks. Only the registry says which block a node has."""
        assert self._carrier is not None
        if (network := self._carrier.pod_network) is None:
            return {}
        runners = self._heard[name].runners if name in self._heard else None
        if runners is None:
            runners = tuple(PeerId(peer) for one in self._carrier.spaces if one.name == name for peer in one.blocks.values())
        numbers, me = self._projection.address_blocks(), self._identity.peer_id
        return {str(block_at(network, numbers[peer])): peer for peer in runners if peer in numbers and peer != me}

    def _last_space(self, name: str) -> Space:
        assert self._carrier is not None
        return next((space for space in self._carrier.spaces if space.name == name), Space(name=name, id=namespace_id(name)))

    def _confirmed(self, name: str) -> tuple[tuple[bytes, ...], int]:
        """Returns the holders that need no ticket, and until when."""
        if name in self._views:
            view, until_s = self._views[name]
            return view.holders, until_s
        last, now_s = self._last_space(name), int(self._clock.now_s())
        until_s = last.holders_until_s if name in self._silent else min(last.holders_until_s, now_s + RETURN_S)
        return (last.holders, until_s) if now_s <= until_s else ((), 0)

    def _space(self, name: str, blocks: dict[str, bytes]) -> Space:
        assert self._carrier is not None
        namespace, heard = namespace_id(name), self._heard.get(name)
        ticket = encode(heard.ticket) if heard is not None and heard.ticket is not None else self._last_space(name).ticket
        holders, holders_until_s = self._confirmed(name)
        homes = self._projection.namespace(namespace).homes
        return Space(
            name=name,
            id=namespace,
            homes=homes,
            ticket=ticket,
            policies=heard.policies if heard is not None else self._carrier.said(name),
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

    async def _serve(self, sender: PeerId, payload: bytes) -> bytes:
        question = decode(payload, ServicesQuestion)
        if not self._may_read(SERVICES, sender, question.namespace):
            return encoded_patch(None, None)
        namespace, numbers = question.namespace, self._projection.address_blocks()
        blocks = tuple(sorted(numbers[peer] for peer in self._holders.runners_of(namespace) if peer in numbers))
        return encoded_patch(self._names.patch(namespace, question.known), self._ticket(namespace, sender), blocks)

    async def _serve_whole(self, sender: PeerId, payload: bytes) -> bytes:
        question = decode(payload, ServicesQuestion)
        if not self._may_read(WHOLE_SERVICES, sender, question.namespace):
            return NOTHING
        answer, ticket = self._names.answer(question.namespace), self._ticket(question.namespace, sender)
        return NOTHING if answer.digest(ticket) == question.known else answer.encoded(ticket)

    def _may_read(self, request: str, sender: PeerId, namespace: NamespaceId) -> bool:
        """False also for a node that has just begun to run an Instance, until it has renewed here. Raises Forbidden."""
        if self._identity.peer_id not in self._projection.namespace(namespace).homes:
            raise Forbidden("this node is not a home node of the namespace")
        if self.is_listening:
            return False
        return bool(self._access.told(request, sender, namespace, [Party.WINNER] if self._names.runs(sender, namespace) else []))

    def _ticket(self, namespace: NamespaceId, asker: PeerId) -> Signed:
        return give(self._identity, self._cluster, namespace, asker, self._clock.now_s())


def _called(obj: Obj) -> tuple[str, str]:
    return str(obj["metadata"]["namespace"]), str(obj["metadata"]["name"])


def _opens(service: Obj) -> bool:
    return (service.get("spec") or {}).get("type") in OPENS


def _entrances_of(service: Obj) -> tuple[set[int], set[int]]:
    """The ports of home nodes at which clients from outside are to reach it: a LoadBalancer's own, and others."""
    spec = service.get("spec") or {}
    own = {int(port["port"]) for port in spec.get("ports") or () if port.get("protocol", "TCP") == "TCP"}
    return own if spec.get("type") == "LoadBalancer" else set(), {at for at, _ in node_ports_of(service)}
