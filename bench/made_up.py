"""Runs one real node in a made-up cluster, in virtual time: all its parts and loops, its stores on disk, and no other process.

The node is the first home node of the namespace ``shop``. The rows of the chain are written straight into its projection. The
other nodes are their keys alone: each sends status records and asks for names as often as a real one does.
Claims need the endorsements of a committee of three, as in a founded cluster. With ``in_all_roles`` the node also coordinates all
shards, and hears the others' announcements as a member of that committee.
"""

import asyncio
import itertools
import logging
import selectors
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, TypeVar
from unittest.mock import AsyncMock, Mock, patch

import msgspec

from controllers.workload import WorkloadController, WorkloadName
from tests.doubles.clocks import LoopClock
from tests.doubles.fhe import FakeEncryptor
from tests.doubles.mesh.network import FakeMesh, FakeNetwork
from veil.api.kinds import INSTANCE, WORKLOAD
from veil.api.ports import Caller
from veil.api.targets import RequestTarget
from veil.api.verbs.listing import select
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.node import NodeSettings
from veil.base.types import LABEL_WORKLOAD, SHARDS, Address, ClusterId, Digest, Epoch, Generation, ObjectId, PeerId, Secret, Shard
from veil.cli.nodes.features import features_for
from veil.client.kinds import INSTANCES, Obj, Resource
from veil.cluster.mesh.ports import Member, PeerState
from veil.cluster.mesh.sealing import open_request, seal_reply, seal_request
from veil.errors import ChainUnavailable, MeshUnavailable
from veil.host.services.state import ServedInstance
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.store.objects import WatchEvent
from veil.model.store.rows import BlockRow, LogRow, NamespaceRow, NodeRow, ObjectRow
from veil.model.store.terms import TERM_BLOCKS
from veil.model.store.writer import Writer
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.needs import ContainerResources
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import KINDS, Body, Demand, DemandEnvelope, Envelope, Resources, demand_id, namespace_id, object_id
from veil.model.wire.peers.services import ServicePortReply, ServicesPatch, ServicesQuestion
from veil.model.wire.peers.status import STATUS, StatusAcks, StatusBatch, StatusDetails, StatusRecord
from veil.model.wire.placement.endorsements import Endorsements
from veil.model.wire.placement.holders import EndorsedHolding, HoldingHeard, digest_of, name_of
from veil.model.wire.placement.holdings import HoldingsAnswer, HoldingsQuestion
from veil.model.wire.placement.renewals import RENEWALS_MAX
from veil.model.wire.placement.rounds import Bound, InstanceStatus, Leaf, Renew
from veil.model.wire.policy import NEW_CLUSTER, changed, write_policy
from veil.model.wire.sealed import make_part, new_content_key, pad_to_class, unpad
from veil.model.wire.signed import sign
from veil.node import duties, node
from veil.node.controllers import visible_to_controllers
from veil.node.parts import cluster_state, listeners, local_resources, machine_hosting
from veil.node.parts.assembly import NodeParts, close_parts, make_parts
from veil.node.peers.reachability import SERVICE_PORT
from veil.node.peers.services import PERIOD_S, SERVICES
from veil.secrecy.objects.copies import KEPT_PROTOCOL
from veil.secrecy.objects.sealing import EpochKeys
from veil.secrecy.placement.effects import HOLDERS, HOLDINGS, PROBE
from veil.secrecy.placement.gate.claims import endorsement_of
from veil.secrecy.placement.log.leaves import make_bound
from veil.secrecy.placement.rules.ranking import shard_of

T = TypeVar("T")
Change = Callable[[Writer], None]

NAMESPACE = "shop"
SPACE = namespace_id(NAMESPACE)
CLUSTER = ClusterId(bytes(32))
OPERATOR = Address("0x" + "11" * 20)
EPOCH = Epoch(1)
TEMPLATE = {"containers": [{"name": "main", "image": "busybox", "ports": [{"containerPort": 80}]}]}
FIGURES = Resources(containers={"main": ContainerResources(cpu_milli=250, memory_bytes=64 << 20)})

OTHERS = "others"
"""Names the work of the made-up nodes, which is not the node's."""
CONTROLLERS = "controllers"

LEFT_OUT = (
    "follow the chain",
    "catch up",
    "controllers",
    "services' process",
    "operator's ether",
    "pressure",
    "own memory",
    "memory at rest",
)
"""These tasks of a node need another process, or measure the machine."""


class _SkippingSelector(selectors.DefaultSelector):
    time_s = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self.time_s += timeout or 0.0
        return super().select(0)


class _VirtualLoop(asyncio.SelectorEventLoop):
    """Skips every pause, and does the work of threads itself: the processor's time is all that passes."""

    def __init__(self) -> None:
        self._skipping = _SkippingSelector()
        super().__init__(self._skipping)

    def time(self) -> float:
        return self._skipping.time_s

    def run_in_executor(self, executor: Any, func: Callable[..., T], *args: Any) -> asyncio.Future[T]:  # type: ignore[override]
        future: asyncio.Future[T] = self.create_future()
        try:
            future.set_result(func(*args))
        except Exception as error:  # noqa: BLE001 - the caller gets it, as from a thread
            future.set_exception(error)
        return future


def in_virtual_time(work: Coroutine[Any, Any, T]) -> T:
    """Runs ``work`` on a loop of its own."""
    with asyncio.Runner(loop_factory=_VirtualLoop) as runner:
        return runner.run(work)


class _Mesh(FakeMesh):
    """All members are alive, keep every content, and hold nothing that they have not renewed."""

    published = ()

    def allow(self, peers: dict[PeerId, Sequence[str]], organisations: object = None, small: object = ()) -> None:
        others = (peer for peer in peers if peer != self.peer_id)
        self._members = {
            peer: self._members.get(peer) or Member(peer=peer, state=PeerState.ALIVE, incarnation=1) for peer in others
        }

    async def request(self, peer: PeerId, protocol: str, payload: bytes, *, deadline_s: float = 5.0) -> bytes:
        if protocol in (KEPT_PROTOCOL, PROBE):
            return payload
        if protocol == HOLDINGS:
            return encode(HoldingsAnswer(shards=decode(payload, HoldingsQuestion).shards, renewals=()))
        if protocol == SERVICE_PORT:
            return encode(ServicePortReply(port=4002))
        raise MeshUnavailable(f"a made-up node does not serve {protocol}")

    async def locate(self, peer: PeerId, *, deadline_s: float = 10.0) -> tuple[str, ...]:
        return (peer.hex()[:8],)


@dataclass
class _Other:
    """Holds what a made-up node sends, sealed as the mesh delivers it."""

    identity: Identity
    renewals: dict[Leaf, StatusRecord] = field(default_factory=dict)
    acknowledged: set[int] = field(default_factory=set)
    announced: dict[Leaf, Digest] = field(default_factory=dict)
    """The names of the claims that it has announced."""
    question: bytes = b""


class MadeUpCluster:
    """Writes the chain's rows, and plays the other nodes."""

    def __init__(self, parts: NodeParts, mesh: _Mesh, nodes: int, *, in_all_roles: bool) -> None:
        self.parts = parts
        self.bounds: list[Bound] = []
        self.answered_bytes = 0
        """How many bytes of names the node has sent."""
        self.switch: Callable[[str], None] = lambda cause: None
        """Is told what the processor works on from now on: a request's protocol, OTHERS, or nothing for the node's loops."""
        self._mesh, self._own = mesh, parts.local.identity
        others = (Identity(Secret(sha256(b"node %d" % number))) for number in range(1, nodes))
        self._others = {one.peer_id: _Other(one) for one in others}
        self._block, self._numbers = 0, itertools.count(1)
        self._in_all_roles = in_all_roles
        self._sequences = [0] * SHARDS
        self._committee = [self._own, *(other.identity for other in self._others.values())][:3]

    # the chain

    def write(self, *changes: Change) -> None:
        """Adds a block."""
        self._block += 1
        now_s = int(self.parts.local.clock.now_s())
        with self.parts.state.projection.batch() as writer:
            writer.begin_block(self._block, now_s)
            for change in changes:
                change(writer)
            head = {"rv": self._block, "accumulator": bytes(24), "hash": bytes(32)}
            writer.end_block(BlockRow(number=self._block, timestamp_s=now_s, term=writer.term, **head))  # type: ignore[arg-type]

    def found(self) -> None:
        """Registers the nodes and the namespace, and begins a term. Only the nodes that came before it coordinate."""
        peers = [self._own.peer_id, *self._others]
        local = self.parts.replicas.placement.local

        def register(writer: Writer, count: int) -> None:
            for number, peer in enumerate(peers[:count]):
                info = NodeInfo(peer=peer, sequence=1, name=f"n{number}", addresses=())
                writer.put_node(NodeRow(peer=peer, operator=OPERATOR, status="Active", proven=True, info=info))
            writer.put_policy(write_policy(changed(NEW_CLUSTER, {"terms": ""})))

        self.write(partial(register, count=1 if self._in_all_roles else len(peers)), self.namespace(NAMESPACE))
        local._committees[tuple(member.peer_id for member in self._committee), 2] = 0.0
        self._block = TERM_BLOCKS
        self.write()
        if self._in_all_roles:
            self.write(partial(register, count=len(peers)))
            local.committee = lambda: {member.peer_id for member in self._committee}  # type: ignore[method-assign]

    def namespace(self, name: str) -> Change:
        """Returns what writes a namespace of which the node is the home node."""
        body = self._keep(encode(Body(spec={"homePeers": [peer_id_text(self._own.peer_id)]})))
        anchor = self._anchor(Envelope(kind="Namespace", namespace="", name=name, uid=namespace_id(name), body=body))

        def change(writer: Writer) -> None:
            writer.put_namespace(NamespaceRow(namespace=namespace_id(name), homes=(self._own.peer_id,)))
            anchor(writer)

        return change

    def past_append(self, shard: int) -> Change:
        """Returns what writes an append whose replicas have long ended."""
        self._sequences[shard] += 1
        sequence = self._sequences[shard]
        root = sha256(b"%d/%d" % (shard, sequence))
        row = partial(LogRow, shard=Shard(shard), sequence=sequence, root=root, count=1, data=root, sender=OPERATOR)
        return lambda writer: writer.append_log(row(block=self._block, term=writer.term))

    def config_map(self, name: str) -> Change:
        return self._for_homes("ConfigMap", name, {"data": {"name": name}})

    def _for_homes(self, kind: Any, name: str, spec: dict[str, Any]) -> Change:
        of = object_id(NAMESPACE, name)
        sealed = self._seal(of, "template", encode(Body(spec={"template": spec})))
        return self._anchor(Envelope(kind=kind, namespace=NAMESPACE, name=name, uid=of[16:], template=sealed))

    def service(self, name: str) -> Change:
        """Returns what writes a Service that stands in for the workload of the same name."""
        spec = {"selector": {LABEL_WORKLOAD: name}, "ports": [{"port": 80}]}
        return self._for_homes("Service", name, spec)

    def policy(self, name: str) -> Change:
        """Returns what writes a NetworkPolicy that lets only the workload of the same name connect to itself."""
        own = {"podSelector": {"matchLabels": {LABEL_WORKLOAD: name}}}
        return self._for_homes("NetworkPolicy", name, own | {"ingress": [{"from": [own]}]})

    def workload(self, name: str, replicas: int = 0) -> Change:
        """Returns what writes a Workload, its demand, and the append that spreads its replicas over the other nodes."""
        of, peers = object_id(NAMESPACE, name), [*self._others]
        parts = {"body": self._keep(encode(Body(spec={"template": TEMPLATE})))}
        parts["resources"] = self._seal(of, "resources", encode(FIGURES))
        envelope = Envelope(kind="Workload", namespace=NAMESPACE, name=name, uid=of[16:], replicas=replicas, **parts)  # type: ignore[arg-type]
        ciphertext = encode(Demand(object_id=of, epoch=EPOCH, resources=envelope.resources, vector=of))
        demand = encode(DemandEnvelope(object_id=of, epoch=EPOCH, resources=envelope.resources, demand=self._keep(ciphertext)))
        same: dict[str, Any] = {"salt": of, "object_id": of, "generation": 1, "round": of[16:], "epoch": EPOCH, "transcript": of}
        first, shard = len(self.bounds), shard_of(of)
        leaves = [Leaf(replica=at, peer=peers[(first + at) % len(peers)], checked=True, **same) for at in range(replicas)]
        self._sequences[shard] += bool(leaves)
        sequence = self._sequences[shard]
        self.bounds += (bounds := [make_bound(shard, sequence, leaves, at) for at in range(replicas)])

        def change(writer: Writer) -> None:
            self._anchor(envelope)(writer)
            writer.put_object(self._row(KINDS["Demand"], demand_id(of, EPOCH), demand))
            if bounds:
                where: dict[str, Any] = {"shard": shard, "sequence": sequence, "block": self._block, "term": writer.term}
                writer.append_log(LogRow(root=Digest(bounds[0].root), count=replicas, data=Digest(of), sender=OPERATOR, **where))

        return change

    def deletion(self) -> Change:
        """Returns what deletes the workloads that have replicas. Their nodes report no more of them."""
        workloads = {ObjectId(bound.leaf.object_id) for bound in self.bounds}
        self.bounds = []
        for other in self._others.values():
            other.renewals.clear()

        def change(writer: Writer) -> None:
            for workload in sorted(workloads):
                writer.delete_object(KINDS["Workload"], workload)
                writer.delete_object(KINDS["Demand"], demand_id(workload, EPOCH))

        return change

    def _anchor(self, envelope: Envelope) -> Change:
        data = encode(envelope)
        return lambda writer: writer.put_object(self._row(KINDS[envelope.kind], envelope.object_id, data))

    def _row(self, kind: int, of: ObjectId, envelope: bytes) -> ObjectRow:
        first: dict[str, Any] = {"generation": Generation(1), "template_generation": Generation(1)}
        return ObjectRow(
            kind=kind, object_id=of, owner=OPERATOR, envelope=envelope, block=self._block, template_block=self._block, **first
        )

    def _keep(self, content: bytes) -> Digest:
        self._mesh.blobs[sha256(content)] = content
        return sha256(content)

    def _seal(self, of: ObjectId, piece: Any, content: bytes) -> Digest:
        to: dict[str, Any] = {"epoch": EPOCH, "threshold": 1, "shares": (), "homes": (self._own.peer_id,)}
        return self._keep(encode(make_part(content, new_content_key(), piece=piece, object_id=of, **to)))

    # the other nodes

    def report(self, bound: Bound, *, ready: bool = True) -> None:
        """Has a replica's node say this of it from its next renewal on."""
        other, status = self._others[PeerId(bound.leaf.peer)], InstanceStatus(phase="Running", ready=ready)
        renew = Renew(bound=bound, status=status)
        other.renewals[bound.leaf] = StatusRecord(
            number=next(self._numbers), report=renew, endorsements=self._endorse(bound.leaf), details=StatusDetails()
        )

    def _endorse(self, leaf: Leaf) -> Endorsements:
        statement = endorsement_of(self.parts.replicas.placement.local.view, leaf)
        assert statement is not None, "the workload is not written yet"
        signatures = ((member.peer_id, sign(member, CLUSTER, statement).signature) for member in self._committee)
        return Endorsements(signatures=tuple(signatures))

    async def play(self, *, asking: bool = True) -> None:
        """Has each other node renew and ask for names once, one after the other within PERIOD_S."""
        for peer, other in self._others.items():
            await asyncio.sleep(PERIOD_S / len(self._others))
            self.switch(OTHERS)
            if other.renewals:
                await self._renew(peer, other)
            if self._in_all_roles:
                await self._announce(peer, other)
            if other.renewals and asking:
                other.question = other.question or self._sealed(peer, SERVICES, encode(ServicesQuestion(namespace=SPACE)))
                answer = await self._deliver(peer, SERVICES, other.question)
                if (sent := decode(answer, ServicesPatch).patch) is not None:
                    self.answered_bytes += len(answer)
                    other.question = self._sealed(peer, SERVICES, encode(ServicesQuestion(namespace=SPACE, known=sent.digest)))
            self.switch("")

    async def _renew(self, peer: PeerId, other: _Other) -> None:
        records = list(other.renewals.values())
        entries = tuple(record.number if record.number in other.acknowledged else record for record in records)
        acks = []
        for begin in range(0, len(entries), RENEWALS_MAX):
            letter = self._sealed(peer, STATUS, pad_to_class(encode(StatusBatch(entries=entries[begin : begin + RENEWALS_MAX]))))
            acks += decode(unpad(await self._deliver(peer, STATUS, letter)), StatusAcks).acks
        other.acknowledged = {record.number for record, ack in zip(records, acks, strict=True) if ack.is_kept}

    async def _announce(self, peer: PeerId, other: _Other) -> None:
        new = [record for leaf, record in other.renewals.items() if leaf not in other.announced]
        added = {record.report.bound: record.endorsements for record in new if isinstance(record.report, Renew)}
        other.announced |= {bound.leaf: name_of(encode(bound), endorsements) for bound, endorsements in added.items()}
        digest = digest_of(other.announced.values())
        holding = EndorsedHolding(whole=False, added=tuple(added), endorsements=tuple(added.values()), dropped=(), digest=digest)
        answer = await self._deliver(peer, HOLDERS, self._sealed(peer, HOLDERS, encode(holding)))
        assert decode(answer, HoldingHeard).agrees, "the member lacks a claim"

    def _sealed(self, sender: PeerId, protocol: str, payload: bytes) -> bytes:
        return seal_request(self._own.peer_id, sender, protocol, bytes(16), payload)

    async def _deliver(self, sender: PeerId, protocol: str, sealed: bytes) -> bytes:
        """Does what the node's end of the mesh does with a request."""
        self.switch(protocol)
        nonce, payload = open_request(self._own, sender, protocol, sealed)
        reply = await self._mesh._handlers[protocol](sender, payload)
        seal_reply(sender, nonce, reply)
        self.switch(OTHERS)
        return reply


@asynccontextmanager
async def made_up_cluster(directory: Path, nodes: int, *, in_all_roles: bool = False) -> AsyncIterator[MadeUpCluster]:
    """Starts the node in the empty ``directory``, among ``nodes`` in all. It serves one Instance, so it needs the names too."""
    identity = Identity(Secret(sha256(b"home")))
    identity.save(directory / "peer.key")
    (directory / "operator.key").touch(mode=0o600)
    (directory / "operator.key").write_text("5f" * 32)
    settings = NodeSettings(
        directory=directory, name="n0", rpc_urls=("http://chain.invalid",), contract=OPERATOR, runtime="process", preset="lan"
    )
    mesh = _Mesh(FakeNetwork(), identity.peer_id)
    carrier = CarrierSupervisor(directory, address="", listen="", cgroup="")
    keys = EpochKeys(epoch=EPOCH, committee=(identity.peer_id,), threshold=1, encryptor=FakeEncryptor(EPOCH))
    active_and_next = itertools.cycle((keys, None))
    with (
        patch.object(local_resources, "SystemClock", LoopClock),
        patch.object(cluster_state, "LibP2PMesh", lambda *_, **__: mesh),
        patch.object(machine_hosting, "make_services", lambda *_: carrier),
        patch.object(listeners, "_pids", lambda *_: {}),
        patch.object(duties, "sealing_keys", lambda epoch: next(active_and_next)),
    ):
        local = local_resources.make_local_resources(settings)
        local.chain.cluster = CLUSTER
        local.chain.endpoints.current = Mock(side_effect=ChainUnavailable("there is none"))  # type: ignore[method-assign]
        parts = make_parts(local, features_for(local.settings))
        parts.writers.channel._reach_head = AsyncMock(return_value=True)
        parts.writers.membership._publish = AsyncMock()  # type: ignore[method-assign]
        parts.replicas.hosting.start = AsyncMock()  # type: ignore[method-assign]
        parts.health.readiness.log_changes = Mock()  # type: ignore[method-assign]
        parts.routing.reachability._answers = _accepts
        parts.replicas.placement.local.cut_off = lambda: False
        parts.state.follower.caught_up = True
        work = duties.Duties(parts)
        parts.forward.loops = work.loops()
        cluster = MadeUpCluster(parts, mesh, nodes, in_all_roles=in_all_roles)
        cluster.found()
        await mesh.start()
        await parts.writers.membership.sync()
        carrier.tell([ServedInstance(address="", namespace=NAMESPACE, names=("here",), own=True)])
        await node._start_work(parts, work)
        tasks = [asyncio.ensure_future(run()) for name, run in node._tasks(parts, work) if name not in LEFT_OUT]
        logging.getLogger().addHandler(local.faults)
        try:
            yield cluster
            assert not local.faults.problem, f"a loop failed, so its work is not measured: {local.faults.problem}"
        finally:
            logging.getLogger().removeHandler(local.faults)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            await close_parts(parts)


async def _accepts(host: str, port: int) -> bool:
    return True


class _StoreApi:
    """Answers the controller with the API's own selection. Each answer goes through JSON."""

    def __init__(self, parts: NodeParts) -> None:
        self._store = parts.state.store
        self.visible = partial(visible_to_controllers, coordinates=parts.replicas.placement.coordinates)

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None:
        obj = self._store.find(resource.kind, namespace, name)
        return _sent(obj) if obj is not None else None

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj:
        caller = Caller(name="controllers", controllers=True, visible=self.visible)
        target = RequestTarget(kind=INSTANCE if resource == INSTANCES else WORKLOAD, namespace=namespace)
        return _sent({"items": select(self._store, caller, target, {"labelSelector": labels, "fieldSelector": fields})})

    async def create(self, resource: Resource, obj: Obj, namespace: str = "") -> Obj:
        return _sent(self._store.put(obj))

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj:
        return _sent(self._store.delete(resource.kind, namespace, name) or {})


def _sent(obj: Obj) -> Obj:
    return dict(msgspec.json.decode(msgspec.json.encode(obj)))


class _MeteredController(WorkloadController):
    def __init__(self, api: _StoreApi, switch: Callable[[str], None]) -> None:
        super().__init__(api)
        self._switch = switch

    async def _look(self, key: WorkloadName | None) -> float | None:
        self._switch(CONTROLLERS)
        try:
            return await super()._look(key)
        finally:
            self._switch("")


@asynccontextmanager
async def running_controller(parts: NodeParts, switch: Callable[[str], None]) -> AsyncIterator[None]:
    """Runs the Workload controller during the block, without HTTP and kopf. ``switch`` is told CONTROLLERS while it plans."""
    api = _StoreApi(parts)
    controller = _MeteredController(api, switch)

    def on_event(event: WatchEvent) -> None:
        changed = controller.workload_changed if event.object["kind"] == "Workload" else controller.instance_changed
        if api.visible(event.object):
            changed(_sent(event.object), gone=event.type == "DELETED")

    for kind in ("Workload", "Instance"):
        parts.state.store.subscribe(kind, on_event)
    controller.queue.start()
    controller.watch_began()
    try:
        yield
    finally:
        await controller.queue.close()
