"""A whole node, put together as it is in earnest, with something of everything that there is to read.

Its chain and its mesh are in memory, and so is what runs in its containers. Each thing to read has a text of its own (SIGNS), by
which it is found in whatever the node gives away.
"""

import dataclasses
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from itertools import count
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

from msgspec import inspect
from msgspec.structs import replace

from tests.doubles.holders import admitted
from tests.doubles.lending import a_guest
from tests.doubles.mesh.network import FakeMesh
from tests.doubles.runtime import FakeSession
from tests.unit.model.wire.examples import example
from tests.unit.node.world import HELLO, World
from veil.base.identity import Identity, peer_id_text
from veil.base.settings.node import NodeSettings
from veil.base.types import Address, Epoch, Generation, LogOptions, ObjectId, PeerId, ReplicaKey, RoundId
from veil.cli.nodes.features import features_for
from veil.cluster.chain.records import Right
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.errors import ChainUnavailable
from veil.host.agent.machine.use import Used
from veil.host.runtime.ports import ExecSession
from veil.model.store.journal import Binding
from veil.model.store.journal.amounts import Amounts
from veil.model.store.journal.usage import LENT, UsageMeter, UsageSpan
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import encode
from veil.model.wire.merkle import leaf_hash, root_of
from veil.model.wire.nodes import KeyEpoch, NodeInfo
from veil.model.wire.objects import Body, Envelope, Resources, object_id
from veil.model.wire.placement.rounds import Bound, InstanceStatus, Leaf, Transcript, transcript_root
from veil.model.wire.sealed import make_part, new_content_key
from veil.node.access.account_sockets import GuestAccounts
from veil.node.parts import cluster_state, listeners
from veil.node.parts.assembly import NodeParts, make_parts
from veil.node.parts.chain_writers import make_channel
from veil.node.parts.local_resources import make_local_resources
from veil.secrecy.access.table import Content, Party
from veil.secrecy.placement.coordinator.notes import RoundSummary
from veil.secrecy.placement.rules.ranking import shard_of
from veil.secrecy.placement.service import PlacementService

OPERATOR_KEY = "5f" * 32
OWNER, NOBODY = Address("0x" + "77" * 20), Address("0x" + "66" * 20)
SPACE = object_id("default", "")[:16]
ROUND = RoundId(b"r" * 16)
TRANSCRIPT = replace(example(inspect.type_info(Transcript), count(1)), result=b"okapi-transcripts")

SIGNS: dict[Content, tuple[bytes, ...]] = {
    Content.PUBLISHED: (b"okapi-published",),
    Content.PUBLIC: (b"okapi-public!",),
    Content.PLACES: (b"okapi-places",),
    Content.NAMES: (b"veil/service-ticket.1",),
    Content.LOGS: (b"okapi-logs",),
    Content.SEALED: (b"okapi-sealed",),
    Content.SECRETS: (b"okapi-secrets",),
    Content.COMMANDS: (b"okapi-commands",),
    Content.TRANSCRIPTS: (b"okapi-transcripts",),
    Content.NODE: (b"okapi-node", b"# HELP veil_"),
    Content.LENDING: (b"okapi-lending", b"veil/hosted-guest.1"),
    Content.HOURS: (b"okapi-hours",),
}


class Peer:
    """Another node, and the account of its operator."""

    def __init__(self, whole: Whole, *parties: Party, operator: Address | None = None, status: str = "Active") -> None:
        """``operator``: an account that never agreed to operate it."""
        self.identity, self.parties = Identity.generate(), frozenset({Party.READER, *parties})
        self.account = LocalSigner.generate().address
        self.mesh: FakeMesh = whole.world.network.mesh(self.peer)
        info = None if operator else NodeInfo(peer=self.peer, sequence=1, name=self.peer.hex()[:8], addresses=())
        row = NodeRow(peer=self.peer, operator=operator or self.account, status=status, proven=True, info=info)
        if Party.MEMBER in parties:
            whole.world.write(lambda writer: writer.put_node(row))

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id


class Whole:
    """The node, its world, and what others are to the namespace ``default``."""

    def __init__(self, node: NodeParts, world: World) -> None:
        self.node, self.world = node, world
        self.signs = dict(SIGNS)
        self.peers: dict[str, Peer] = {}

    async def join(self) -> None:
        """One node for each thing that a node can be to the namespace."""
        one = self.peers
        one["stranger"] = Peer(self)
        one["member"] = Peer(self, Party.MEMBER)
        one["member that names the owner as its operator"] = Peer(self, Party.MEMBER, operator=OWNER)
        one["home node"] = Peer(self, Party.MEMBER, Party.HOME)
        one["viewer"] = Peer(self, Party.MEMBER, Party.VIEWER)
        one["committee member"] = Peer(self, Party.MEMBER, Party.COMMITTEE)
        one["winner"] = Peer(self, Party.MEMBER, Party.WINNER)
        one["winner of another replica"] = Peer(self, Party.MEMBER, Party.WINNER)
        self.grant(one["viewer"], Right.VIEW)
        ranking, shard, others = self.node.replicas.placement.local.ranking, shard_of(HELLO), {peer.peer for peer in one.values()}
        spare: dict[PeerId, Peer] = {}
        while not others.isdisjoint(coordinators := ranking.coordinators(shard, ranking.term())):
            for peer in [Peer(self, Party.MEMBER, Party.COORDINATOR) for _ in range(10)]:
                spare[peer.peer] = peer
        one["coordinator"] = next(spare[peer] for peer in coordinators if peer in spare)
        epoch: KeyEpoch = example(inspect.type_info(KeyEpoch), count(1))
        committee = (one["committee member"].peer, self.node.local.identity.peer_id)
        self.node.protocols.auditing._local = Mock(epoch=Mock(key_epoch=replace(epoch, epoch=1, committee=committee)))
        await self.node.writers.membership.sync()
        for peer in one.values():
            peer.mesh.allow({self.node.local.identity.peer_id: ()})
            await peer.mesh.start()

    def grant(self, to: Peer, right: Right) -> None:
        self.world.write(lambda writer: writer.put_rights(SPACE, OWNER, to.account, int(right)))

    def leave(self, row: NodeRow) -> None:
        """A member is removed from the registry."""
        gone = dataclasses.replace(row, status="Gone")
        self.world.write(lambda writer: writer.put_node(gone))

    @property
    def guests(self) -> GuestAccounts:
        return self.node.listeners.console._guests

    # what there is

    async def fill(self) -> None:
        """After :meth:`join`."""
        world, node = self.world, self.node
        own = node.local.identity.peer_id
        await world.namespace(own, self.peers["home node"].peer)
        world.transfer(OWNER)
        public = encode(Body(spec={"template": {"containers": [{"name": "main", "command": ["okapi-public!"]}]}}))
        key = new_content_key()
        self.signs[Content.SEALED] += (key.reveal(),)
        secret = encode(Body(spec={"template": {"containers": [{"name": "main", "command": ["okapi-sealed"]}]}}))
        part = make_part(secret, key, piece="template", object_id=HELLO, epoch=Epoch(1), threshold=1, shares=(), homes=(own,))
        envelope = Envelope(
            kind="Workload",
            namespace="default",
            name="hello",
            uid=HELLO[16:],
            labels={"app": "okapi-published"},
            replicas=3,
            policy="BinPack",
            body=await world.mesh.put(public),
            template=await world.mesh.put(encode(part)),
        )
        world.anchor("Workload", HELLO, encode(envelope))
        await node.state.reader.sync()
        await node.state.reader.sync_placements()
        self._report()
        self._store()
        meter = UsageMeter(LENT, own, b"okapi-hours".ljust(16), OWNER, "okapi-lending")
        node.local.journal.usage.add(own, [UsageSpan(meter, 1000, 2000, Amounts(cpu=1))], 2000)
        node.state.store.put(a_guest("hello", "okapi-lending", "default"))

    def _report(self) -> None:
        """Two replicas run on winners and one here, all placed by one round."""
        status, winners = (
            InstanceStatus(phase="Running", ready=True, message="okapi-places"),
            ("winner", "winner of another replica"),
        )
        for replica, peer in enumerate((*(self.peers[one].peer for one in winners), self.node.local.identity.peer_id)):
            self.node.state.reports.report_held(admitted(bound(peer, replica)), status)
        noted = RoundSummary(
            round=ROUND,
            object_id=HELLO,
            generation=Generation(1),
            replicas=(0,),
            epoch=Epoch(1),
            opened_s=1,
            candidates=3,
            left_out=(),
            message="okapi-places",
        )
        self.node.replicas.placement._core.coordinator.rounds.history.keep(noted)
        self.node.replicas.placement.status_changed(ReplicaKey(HELLO, Generation(1), 2), status)
        leaf = bound(self.node.local.identity.peer_id, 2)
        self.node.replicas.transcripts.keep_leaf(leaf_hash(leaf.leaf), leaf)
        self.node.replicas.transcripts.keep(ROUND, "coordinator", TRANSCRIPT)

    def _store(self) -> None:
        store, metadata = self.node.state.store, {"namespace": "default", "name": "shop"}
        source = {"apiVersion": "veil.dev/v1alpha1", "kind": "GitSource", "metadata": metadata, "spec": {}}
        refused = {"type": "Ready", "status": "False", "reason": "FetchFailed", "message": "okapi-sealed"}
        store.put({**source, "status": {"conditions": [refused]}})
        store.put({**source, "kind": "HorizontalPodAutoscaler", "status": {"conditions": [refused]}})
        store.put({**source, "kind": "Secret", "spec": {"data": {"a": "okapi-secrets"}}})
        store.put({**source, "kind": "ConfigMap", "spec": {"data": {"a": "okapi-secrets"}}})
        for number, (kind, text) in enumerate({"GitSource": "okapi-sealed", "Node": "okapi-node"}.items()):
            of = {**metadata, "kind": kind, "apiVersion": "veil.dev/v1alpha1", "uid": "1"}
            times = {"firstTimestamp": "2026-01-01T00:00:00Z", "lastTimestamp": "2026-01-01T00:00:00Z"}
            event = {"type": "Normal", "reason": "Told", "message": text, "count": 1, "source": {"component": "veil"}, **times}
            named = {**metadata, "name": f"shop.{number}"}
            store.put({"apiVersion": "v1", "kind": "Event", "metadata": named, "involvedObject": of, **event})
        (own,) = [one for one in store.list("Node") if one["status"]["peerID"] == peer_id_text(self.node.local.identity.peer_id)]
        trouble = {"type": "DiskFree", "status": "False", "reason": "DiskPressure", "message": "okapi-node"}
        store.put({**own, "status": {**own["status"], "conditions": [*own["status"]["conditions"], trouble]}})

    # what somebody has got

    def found(self, *given: bytes) -> set[Content]:
        """What there is of everything in what was given."""
        return {content for content, signs in self.signs.items() if any(sign in one for sign in signs for one in given)}


def bound(peer: PeerId, replica: int) -> Bound:
    """What placed a replica of the workload on ``peer``."""
    leaf = Leaf(
        salt=b"okapi-places".ljust(32),
        object_id=HELLO,
        generation=1,
        replica=replica,
        round=ROUND,
        epoch=1,
        transcript=transcript_root(TRANSCRIPT.open, TRANSCRIPT.inputs, TRANSCRIPT.evaluation),
        peer=peer,
        checked=True,
    )
    return Bound(leaf=leaf, shard=shard_of(HELLO), sequence=1, root=root_of([leaf_hash(leaf)]), proof=())


class _Sessions:
    """What runs in the containers here, which says the same again and again."""

    async def logs(self, key: ReplicaKey, options: LogOptions) -> AsyncIterator[bytes]:
        while True:
            yield b"okapi-logs"
            if not options.follow:
                return

    async def open_exec(self, *_: object, **__: object) -> ExecSession:
        return self.restart()

    async def open_port(self, *_: object) -> ExecSession:
        return self.restart()

    def restart(self, *_: object, **__: object) -> ExecSession:
        session = FakeSession()
        for _ in range(100):
            session._pieces.put_nowait((1, b"okapi-commands"))
        return session

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        return [Used(ReplicaKey(of, Generation(1), 2), "okapi-logs", 1, 1, 1) for of in objects]


@asynccontextmanager
async def whole_node(
    directory: Path, *, kind: type[Whole] = Whole, identity: Identity | None = None, **other_settings: Any
) -> AsyncIterator[Whole]:
    """It answers, and does nothing by itself."""
    identity = identity or Identity.generate()
    identity.save(directory / "peer.key")
    key = directory / "operator.key"
    key.touch(mode=0o600)
    key.write_text(OPERATOR_KEY)
    world = World(identity=identity)
    settings = NodeSettings(
        directory=directory, name="here", rpc_urls=("http://chain.invalid",), contract=NOBODY, runtime="process"
    )
    settings = dataclasses.replace(settings, **other_settings)
    features = features_for(settings)
    local = make_local_resources(settings, features.open_runtime)
    local.chain.cluster = world.chain.cluster
    local.chain.endpoints.current = Mock(side_effect=ChainUnavailable("there is none"))  # type: ignore[method-assign]
    here = Binding(
        object_id=HELLO,
        generation=Generation(1),
        replica=2,
        state="bound",
        bound=encode(bound(identity.peer_id, 2)),
        leaf=encode(bound(identity.peer_id, 2).leaf),
        resources=encode(example(inspect.type_info(Resources), count(1))),
        expires_s=0,
        workload="hello",
        namespace="default",
    )
    local.journal.bindings.put(here)
    with (
        patch.object(cluster_state, "LibP2PMesh", lambda *_, **__: world.mesh),
        patch.object(listeners, "_pids", lambda *_: {}),
        patch.object(PlacementService, "_run_ticks", AsyncMock()),
    ):
        node = make_parts(local, features)
        sessions = _Sessions()
        for part in (node.protocols.logs, node.protocols.execs):
            part._sessions = sessions  # type: ignore[assignment]
        node.protocols.use._meter = sessions  # type: ignore[assignment]
        node.protocols.use._disk = Mock(held_bytes=AsyncMock(return_value={}))
        node.writers.membership._publish = AsyncMock()  # type: ignore[method-assign]
        world.projection, world.store, world.view = node.state.projection, node.state.store, node.state.view
        await node.replicas.placement.start()
        channel = make_channel(local, node.state, directory / "channel.db", NOBODY)
    world.register(identity, name="here")
    await world.mesh.start()
    whole = kind(node, world)
    await whole.join()
    await whole.fill()
    yield whole
    for part in (
        node.listeners.api,
        node.replicas.placement,
        node.protocols.logs,
        node.protocols.execs,
        channel,
        node.local.runtime,
        node.local.chain,
    ):
        await part.close()
    for stored in (node.state.store, node.state.projection, node.local.journal):
        stored.close()
