"""Members drop what earlier versions of a GitSource named, and nothing else."""

from unittest.mock import Mock

from tests.doubles.api import a_gitsource, a_workload
from tests.unit.objects.world import HELLO, World, cluster, envelope_of, valid
from veil.objects.outdated import KEPT_S, OutdatedContents
from veil.store.envelopes import envelope_of as read
from veil.types import Digest, Obj
from veil.wire.objects import KINDS, Envelope, encode_envelope, object_id

SHOP = object_id("default", "shop")


class Members:
    """Every node of a world, with one clock."""

    def __init__(self, world: World) -> None:
        self.world, self.clock = world, Mock()
        self.clock.monotonic_s.return_value = 0.0
        self.each = [OutdatedContents(node.mesh, node.projection, self.clock) for node in world.nodes]

    async def later(self, seconds: float) -> None:
        await self.world.settle()
        self.clock.monotonic_s.return_value += seconds
        for one in self.each:
            await one.sync()


def envelope(world: World) -> Envelope:
    row = world.first.projection.object(KINDS["GitSource"], SHOP)
    assert row is not None
    found = read(row)
    assert found is not None
    return found


def source(commit: str) -> Obj:
    return valid({**a_gitsource(), "status": {"lastAppliedCommit": commit * 40}})


async def test_the_parts_of_earlier_versions_go_after_a_while() -> None:
    async with cluster(epoch=False) as world:
        members, live = Members(world), None
        before = [set(node.mesh.blobs) for node in world.nodes]
        for commit in "abc":
            live = await world.first.writer.apply(source(commit), live)
        await members.later(KEPT_S - 1)
        assert len(world.first.mesh.blobs) == len(before[0]) + 6, "a node may be behind the chain"
        await members.later(1)
        now = {Digest(envelope(world).template), Digest(envelope(world).resources)}
        assert [set(node.mesh.blobs) - old for node, old in zip(world.nodes, before, strict=True)] == [now] * 3
        await world.first.writer.delete(live)
        await members.later(0)
        await members.later(KEPT_S)
        assert [set(node.mesh.blobs) for node in world.nodes] == before


async def test_a_part_of_something_else_stays() -> None:
    """Whoever may write a GitSource could name it, and then something else."""
    async with cluster() as world:
        members = Members(world)
        await world.first.writer.apply(valid(a_workload()), None)
        await world.first.writer.apply(source("a"), None)
        await world.settle()
        part, now = Digest(envelope_of(world.first).resources), envelope(world)
        names = {name: getattr(now, name) for name in ("kind", "namespace", "name", "uid")}
        for generation, template in ((1, part), (2, now.template)):
            data = encode_envelope(Envelope(**names, template=template))
            await world.first.chain.apply_object(KINDS["GitSource"], SHOP, generation, data)
            await members.later(0)
        await members.later(KEPT_S)
        assert part in world.first.mesh.blobs
        assert world.first.projection.object(KINDS["Workload"], HELLO) is not None
