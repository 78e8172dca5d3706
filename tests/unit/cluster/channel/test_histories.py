"""Random histories: writers, crashes, partitions, lost files, transactions beside. A seed that fails is a test of its own."""

import asyncio
import random
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from tests.unit.cluster.channel.world import API, HALF, NAMESPACE, SPACE, WEB, WORKLOAD, Node, World, cluster, envelope
from veil.base.types import Generation, ObjectId
from veil.cluster.chain.records import Right
from veil.cluster.mesh.ports import PeerState
from veil.errors import VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Envelope

pytestmark = pytest.mark.looptime
STEPS = 20
NAMES = {WEB: "web", API: "api"}


class History:
    """What happened, and what must hold at any time."""

    def __init__(self, world: World, seed: int) -> None:
        self.world, self.drawn = world, random.Random(seed)
        self.templates: dict[tuple[ObjectId, int], bytes] = {}
        self.written: dict[tuple[ObjectId, int], bytes] = {}
        self.told: list[str] = []

    async def step(self) -> None:
        """Some nodes write at the same moment, and something happens to another one meanwhile."""
        *writers, other = self.drawn.sample(self.world.nodes, self.drawn.randint(1, 4))
        acts = [(self.drawn.choice([self.apply, self.apply, self.delete, self.transact]), node) for node in writers]
        acts.append((self.drawn.choice([self.apply, self.leave, self.restart, self.lend]), other))
        await asyncio.gather(*(self.act(act, node) for act, node in acts))
        await self.world.pause()
        self.look()

    async def act(self, act: Callable[[Node, ObjectId], Awaitable[None]], node: Node) -> None:
        told = f"{act.__name__} by {self.world.nodes.index(node)}"
        try:
            await act(node, self.drawn.choice(list(NAMES)))
        except VeilError as error:
            told += f": {error}"
        self.told.append(told)

    async def apply(self, node: Node, where: ObjectId) -> None:
        body, replicas = self.drawn.choice([b"a", b"b", b"c"]) * 32, self.drawn.randint(1, 9)
        data = envelope(NAMES[where], body=body, replicas=replicas)
        self.wrote(where, await node.apply(where, data), data)

    async def delete(self, node: Node, where: ObjectId) -> None:
        if node.projection.object(WORKLOAD, where) is not None:
            await node.delete(where)

    async def transact(self, node: Node, where: ObjectId) -> None:
        """As one does who goes back to the chain."""
        row = node.projection.object(WORKLOAD, where)
        data, seen = envelope(NAMES[where], replicas=self.drawn.randint(1, 9)), Generation(row.generation if row else 0)
        self.wrote(where, await node.channel.settling.apply_object(WORKLOAD, where, seen, data), data)

    def wrote(self, where: ObjectId, generation: int, data: bytes) -> None:
        """No two writers are told one generation for what they wrote."""
        assert self.written.setdefault((where, generation), data) == data, (generation, self.told)

    async def leave(self, node: Node, where: ObjectId) -> None:
        """One node is away at a time; the next one that leaves brings it back."""
        self.world.network.heal()
        for other in self.world.nodes:
            self.world.network.set_state(other.peer, PeerState.ALIVE)
        if self.drawn.random() < 0.6:
            self.world.away(node)

    async def restart(self, node: Node, where: ObjectId) -> None:
        await node.end()
        if self.drawn.random() < 0.2:
            for path in node.directory.iterdir():
                path.unlink()
        node.open()
        await self.world.settle()
        await node.channel.sync()

    async def lend(self, node: Node, where: ObjectId) -> None:
        """Another set of home nodes, or other rights."""
        first = self.world.nodes[0]
        if self.drawn.random() < 0.5:
            rights = self.drawn.choice([Right.WRITE, Right.NONE])
            await first.chain.set_access(HALF, node.signer.address, rights)
        else:
            row = first.projection.object(NAMESPACE, SPACE)
            assert row is not None
            await first.chain.apply_object(NAMESPACE, SPACE, row.generation, b"space")
        await self.world.settle()

    def look(self) -> None:
        """No two templates of an object ever have one generation, whoever looks."""
        for node in self.world.nodes:
            for row in node.projection.objects(WORKLOAD):
                found = decode(row.envelope, Envelope)
                template = encode(Envelope(kind=found.kind, namespace="", name=found.name, uid=bytes(16), body=found.body))
                key = (row.object_id, row.template_generation)
                assert self.templates.setdefault(key, template) == template, self.told

    async def end(self) -> None:
        """Everybody is back, and sees the same."""
        self.world.network.heal()
        for node in self.world.nodes:
            self.world.network.set_state(node.peer, PeerState.ALIVE)
        await self.world.settle()
        for _ in range(12):
            for node in self.world.nodes:
                await node.channel.sync()
            await self.world.pause()
        self.look()
        seen = [
            sorted((row.object_id, row.generation, row.envelope) for row in node.projection.objects(WORKLOAD))
            for node in self.world.nodes
        ]
        assert all(one == seen[0] for one in seen), self.told
        for node in self.world.nodes:
            assert node.channel.forks.found == [], f"an honest operator signed twice: {self.told}"


@pytest.mark.parametrize("seed", [0, 1, 2, 9])
@pytest.mark.simulation
async def test_everybody_sees_the_same_in_the_end_and_nobody_signs_twice(tmp_path: Path, seed: int) -> None:
    async with cluster(tmp_path) as world:
        history = History(world, seed)
        for _ in range(STEPS):
            await history.step()
        await history.end()
