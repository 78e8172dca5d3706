"""Nodes of several operators on a fake chain and a fake mesh. Their channels are real: signatures, journals, projections."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from eth_utils.address import to_checksum_address

from tests.doubles.chain.ledger import Ledger
from tests.doubles.chain.registry import FakeChain
from tests.doubles.clocks import LoopClock
from tests.doubles.mesh.network import FakeMesh, FakeNetwork
from veil.base.identity import Identity
from veil.base.types import Address, Generation, ObjectId, PeerId
from veil.cluster.chain.events.projector import follow
from veil.cluster.chain.records import Right
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.channel.channel import Channel, ChannelChain
from veil.cluster.channel.contract import Anchor
from veil.cluster.channel.forks import UpdateReceipt
from veil.cluster.mesh.ports import PeerState
from veil.errors import Conflict
from veil.model.released.node_info import NodeInfoV3
from veil.model.store.projection import Projection
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import NodeInfo, prove_possession
from veil.model.wire.objects import KINDS, Envelope, encode_envelope, object_id
from veil.model.wire.policy import ClusterPolicy, changed
from veil.model.wire.signed import sign

CONTRACT = Address(to_checksum_address("0x" + "C4" * 20))
WORKLOAD, NAMESPACE = KINDS["Workload"], KINDS["Namespace"]
SPACE = object_id("default", "")
HALF = SPACE[:16]
WEB, API = object_id("default", "web"), object_id("default", "api")


def envelope(name: str = "web", *, body: bytes = b"b" * 32, replicas: int = 1) -> bytes:
    return encode_envelope(Envelope(kind="Workload", namespace="default", name=name, uid=bytes(16), body=body, replicas=replicas))


@dataclass
class FakeContract:
    """The channel's contract, shared by all nodes."""

    anchors: list[Anchor] = field(default_factory=list)
    accused: list[tuple[PeerId, UpdateReceipt, UpdateReceipt]] = field(default_factory=list)

    async def last(self) -> int:
        return len(self.anchors)

    async def between(self, first: int, last: int) -> list[Anchor]:
        return [anchor for anchor in reversed(self.anchors) if first <= anchor.number <= last]

    async def anchor(self, anchor: Anchor) -> None:
        if anchor.number != len(self.anchors) + 1:
            raise Conflict("another one was faster")
        self.anchors.append(anchor)

    async def fork(self, peer: PeerId, first: UpdateReceipt, second: UpdateReceipt) -> None:
        self.accused.append((peer, first, second))


@dataclass
class Node:
    identity: Identity
    signer: LocalSigner
    mesh: FakeMesh
    chain: FakeChain
    directory: Path
    contract: FakeContract
    projection: Projection = field(init=False)
    channel: Channel = field(init=False)
    following: asyncio.Task[None] | None = None

    @property
    def peer(self) -> PeerId:
        return self.identity.peer_id

    async def publish(self) -> None:
        """What a node says of itself, as each does at its start."""
        info = NodeInfo(peer=self.peer, sequence=1, name=self.directory.name, addresses=())
        await self.chain.publish_node_info(self.peer, encode(sign(self.identity, self.chain.cluster, NodeInfoV3.of(info))))

    def open(self) -> None:
        """As when the process starts: everything but its files is gone."""
        self.projection = Projection(None, self.chain.cluster)
        self.channel = self.new_channel(self.directory / "channel.db", CONTRACT)
        self.following = asyncio.create_task(follow(self.chain, self.projection))

    def new_channel(self, path: Path, address: Address) -> Channel:
        return Channel(
            path=path,
            chain=ChannelChain(address=address, chain_id=31337, registry=self.chain, contract=self.contract, signer=self.signer),
            mesh=self.mesh,
            projection=self.projection,
            clock=LoopClock(1_800_000_000.0),
        )

    async def end(self) -> None:
        """As by a crash: nothing is said to anybody."""
        assert self.following is not None
        self.following.cancel()
        with suppress(asyncio.CancelledError):
            await self.following
        await self.channel.close()
        self.projection.close()

    async def apply(self, where: ObjectId, data: bytes) -> Generation:
        """What this node sees of an object, changed."""
        row = self.projection.object(WORKLOAD, where)
        return await self.channel.writing.apply_object(WORKLOAD, where, Generation(row.generation if row else 0), data)

    async def delete(self, where: ObjectId) -> None:
        row = self.projection.object(WORKLOAD, where)
        assert row is not None
        await self.channel.writing.delete_object(WORKLOAD, where, row.generation)

    def replicas(self, where: ObjectId = WEB) -> int | None:
        """That this node sees wanted; None for no such object."""
        row = self.projection.object(WORKLOAD, where)
        return decode(row.envelope, Envelope).replicas if row else None


@dataclass
class World:
    """The first ``homes`` nodes are home nodes of the namespace; the operator of the first one owns it,
    all may write in it."""

    directory: Path
    count: int
    homes: int
    network: FakeNetwork = field(default_factory=FakeNetwork)
    contract: FakeContract = field(default_factory=FakeContract)
    nodes: list[Node] = field(default_factory=list)

    async def start(self) -> None:
        signers = [LocalSigner.generate() for _ in range(self.count)]
        self.ledger = Ledger(signers[0].address)
        for index, signer in enumerate(signers):
            self.add(index, signer)
        for node in self.nodes:
            await self.join(node)
        first = self.nodes[0]
        await first.chain.set_policy(encode(changed(ClusterPolicy(), {"channel": bytes.fromhex(CONTRACT[2:])})))
        space = encode(Envelope(kind="Namespace", namespace="", name="default", uid=bytes(16)))
        await first.chain.apply_object(NAMESPACE, SPACE, Generation(0), space)
        await self.set_homes(self.nodes[: self.homes])
        for node in self.nodes[1:]:
            await first.chain.set_access(HALF, node.signer.address, Right.WRITE)
        for node in self.nodes:
            node.open()
        await self.settle()
        for node in self.nodes:
            await node.channel.sync()

    def add(self, index: int, signer: LocalSigner) -> Node:
        identity = Identity.generate()
        directory = self.directory / f"node-{index}"
        directory.mkdir()
        chain = FakeChain(self.ledger, signer.address)
        self.nodes.append(Node(identity, signer, self.network.mesh(identity.peer_id), chain, directory, self.contract))
        return self.nodes[-1]

    async def join(self, node: Node) -> None:
        proof = prove_possession(node.identity, node.chain.cluster, node.signer.address)
        await node.chain.register_node_with_proof(node.peer, node.signer.address, proof)
        await self.nodes[0].chain.approve_node(node.peer)
        await node.publish()
        await node.mesh.start()
        for one in self.nodes:
            one.mesh.allow({other.peer: () for other in self.nodes})

    async def set_homes(self, nodes: Sequence[Node]) -> None:
        await self.nodes[0].chain.set_home_peers(HALF, [node.peer for node in nodes])

    async def settle(self) -> None:
        """Every node that runs has seen the newest block, and what was sent has arrived."""
        for node in self.nodes:
            await node.projection.wait_until(
                lambda node=node: node.projection.cursor().block >= len(self.ledger.blocks) - 1,  # type: ignore[misc]
                5.0,
            )
        await self.pause()

    async def pause(self) -> None:
        for _ in range(200):
            await asyncio.sleep(0)

    def away(self, node: Node) -> None:
        """Cut off, and seen dead by the others."""
        self.network.partition([node.peer], [other.peer for other in self.nodes if other is not node])
        self.network.set_state(node.peer, PeerState.DEAD)

    def back(self, node: Node) -> None:
        self.network.heal()
        self.network.set_state(node.peer, PeerState.ALIVE)

    async def close(self) -> None:
        for node in self.nodes:
            await node.end()
            await node.mesh.close()


@asynccontextmanager
async def cluster(directory: Path, count: int = 4, homes: int = 3) -> AsyncIterator[World]:
    world = World(directory, count, homes)
    await world.start()
    try:
        yield world
    finally:
        await world.close()
