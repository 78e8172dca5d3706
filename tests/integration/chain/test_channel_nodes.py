"""Three nodes' channels on a real registry: what they certify, what they anchor, and the way back to the chain."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.mesh.network import FakeMesh, FakeNetwork
from veil.base.identity import Identity
from veil.base.types import Address, Generation, ObjectId, SystemClock
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.events.projector import follow
from veil.cluster.chain.records import Right
from veil.cluster.chain.standstill import Standstill
from veil.cluster.channel.channel import Channel, ChannelChain
from veil.cluster.channel.contract import ChannelContract, channel_creation
from veil.cluster.mesh.ports import PeerState
from veil.model.released.node_info import NodeInfoV3
from veil.model.store.projection import Projection
from veil.model.wire.codec import encode
from veil.model.wire.nodes import NodeInfo, prove_possession
from veil.model.wire.objects import KINDS, Envelope, encode_envelope, object_id
from veil.model.wire.policy import NEW_CLUSTER, ClusterPolicy, changed
from veil.model.wire.signed import sign

pytestmark = pytest.mark.chain
WORKLOAD = KINDS["Workload"]
SPACE, WEB = object_id("default", ""), object_id("default", "web")


@dataclass
class Node:
    chain: RegistryChain
    mesh: FakeMesh
    projection: Projection
    channel: Channel
    following: asyncio.Task[None]

    async def apply(self, where: ObjectId, replicas: int) -> Generation:
        row = self.projection.object(WORKLOAD, where)
        envelope = Envelope(kind="Workload", namespace="default", name="web", uid=bytes(16), replicas=replicas)
        expected = Generation(row.generation if row else 0)
        return await self.channel.writing.apply_object(WORKLOAD, where, expected, encode_envelope(envelope))

    async def close(self) -> None:
        self.following.cancel()
        with suppress(asyncio.CancelledError):
            await self.following
        await self.channel.close()
        await self.mesh.close()
        self.projection.close()


@pytest.fixture
def standstills() -> list[Standstill]:
    """Holds the standstill that all nodes see, if any."""
    return []


@pytest.fixture
async def nodes(deployed: Any, tmp_path: Path, standstills: list[Standstill]) -> AsyncIterator[list[Node]]:
    """Home nodes of one namespace, each of another operator."""
    clients, identities = [await deployed.client(index) for index in range(3)], [Identity.generate() for _ in range(3)]
    admin, network, made = clients[0], FakeNetwork(), list[Node]()
    contract = Address((await admin.sender.send(None, channel_creation(deployed.registry))).contract)
    await admin.grant_role("ARBITER", contract)
    await admin.set_policy(encode(changed(ClusterPolicy(), {"channel": bytes.fromhex(contract[2:])})))
    await admin.apply_object(KINDS["Namespace"], SPACE, Generation(0), b"space")
    for client, identity in zip(clients, identities, strict=True):
        proof = prove_possession(identity, client.cluster, client.operator)
        await client.register_node_with_proof(identity.peer_id, client.operator, proof)
        await admin.approve_node(identity.peer_id)
        info = NodeInfo(peer=identity.peer_id, sequence=1, name=identity.peer_id.hex()[:8], addresses=())
        await client.publish_node_info(identity.peer_id, encode(sign(identity, client.cluster, NodeInfoV3.of(info))))
        if client is not admin:
            await admin.set_access(SPACE[:16], client.operator, Right.WRITE)
    await admin.set_home_peers(SPACE[:16], [identity.peer_id for identity in identities])
    head = await admin.head()
    for index, (client, identity) in enumerate(zip(clients, identities, strict=True)):
        mesh, projection = network.mesh(identity.peer_id), Projection(None, client.cluster)
        await mesh.start()
        channel = Channel(
            path=tmp_path / f"{index}.db",
            chain=ChannelChain(
                address=contract,
                chain_id=client.chain_id,
                registry=client,
                contract=ChannelContract(client, contract),
                signer=deployed.signers[index],
                standstill=lambda: next(iter(standstills), None),
            ),
            mesh=mesh,
            projection=projection,
            clock=SystemClock(),
        )
        made.append(Node(client, mesh, projection, channel, asyncio.create_task(follow(client, projection))))
    for node in made:
        node.mesh.allow({identity.peer_id: () for identity in identities})
        await node.projection.wait_until(lambda node=node: node.projection.head()[0] >= head.rv, 10)  # type: ignore[misc]
    for node in made:
        await node.channel.sync()
    yield made
    for node in made:
        await node.close()


async def test_objects_count_ahead_of_the_registry_and_go_back_to_it(nodes: list[Node]) -> None:
    first, *others = nodes
    head = await first.chain.head()
    assert await first.apply(WEB, 3) == 2
    for node in others:
        await node.projection.wait_until(lambda node=node: node.projection.object(WORKLOAD, WEB) is not None, 5)  # type: ignore[misc]
    assert await others[0].apply(WEB, 4) == 4
    assert await first.chain.head() == head, "no transaction"
    for node in others:
        first.mesh.see(node.mesh.peer_id, PeerState.DEAD)
    await first.projection.wait_until(lambda: first.projection.last_generation(WORKLOAD, WEB) == 4, 5)
    assert await first.apply(WEB, 5) == 7
    for node in nodes:
        await node.projection.wait_until(lambda node=node: node.projection.anchored_object(WORKLOAD, WEB) is not None, 5)  # type: ignore[misc]
        row = node.projection.object(WORKLOAD, WEB)
        assert row is not None
        assert (row.generation, row.template_generation) == (7, 2), "its replicas run on"


async def test_the_ends_of_ledgers_are_anchored(nodes: list[Node], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.cluster.channel.anchoring.PERIOD_S", 0.0)
    monkeypatch.setattr("veil.cluster.channel.anchoring.TURN_S", 0.0)
    await nodes[0].apply(WEB, 3)
    await nodes[0].channel.anchoring.sync()
    contract = ChannelContract(nodes[1].chain, nodes[0].channel.address)
    assert await contract.last() == 1
    await nodes[1].channel.anchoring.sync()
    assert nodes[1].projection.object(WORKLOAD, WEB) is not None
    await nodes[2].channel.anchoring.sync()
    assert await contract.last() == 1, "nothing is new"


async def test_a_standstill_is_recorded_over_the_transactions_that_it_caught(
    nodes: list[Node], standstills: list[Standstill]
) -> None:
    first, job = nodes[0], object_id("default", "job")
    standby = first.channel.standby

    def version(number: int) -> bytes:
        return encode_envelope(
            Envelope(kind="Workload", namespace="default", name="web", uid=bytes(16), body=bytes([number]) * 32)
        )

    async def read_by_all() -> None:
        head = await first.chain.head()
        for node in nodes:
            await node.projection.wait_until(lambda node=node: node.projection.head()[0] >= head.rv, 10)  # type: ignore[misc]

    named = {"channel": bytes.fromhex(first.channel.address[2:]), "channel_standby": True}
    await first.chain.set_policy(encode(changed(NEW_CLUSTER, named)))
    generation = await first.chain.apply_object(WORKLOAD, WEB, Generation(0), version(0))
    await read_by_all()
    standstills.append(Standstill(0))
    for number in range(1, 66):  # more than one transaction holds
        generation = await standby.apply_object(WORKLOAD, WEB, generation, version(number))
    await standby.delete_object(WORKLOAD, job, await standby.apply_object(WORKLOAD, job, Generation(0), b"job"))
    standstills.clear()
    await first.chain.apply_object(WORKLOAD, WEB, Generation(1), version(1))
    await first.chain.apply_object(WORKLOAD, job, Generation(0), b"job")
    await first.channel.recording.sync()
    await read_by_all()
    for node in nodes:
        row = node.projection.anchored_object(WORKLOAD, WEB)
        assert row is not None
        assert (row.generation, row.template_generation, row.envelope) == (generation, generation, version(65))
        assert (node.projection.anchored_object(WORKLOAD, job), node.channel.unrecorded()) == (None, [])
