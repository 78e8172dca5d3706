"""The loops for copies and demands look only at what has changed, and still act on each of their grounds in the next pass."""

from dataclasses import replace
from unittest.mock import AsyncMock, MagicMock, patch

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.fhe import FakeEncryptor
from tests.unit.node.records.home import Home
from tests.unit.secrecy.objects.at_home.clinic import clinic, listing
from tests.unit.secrecy.objects.referring import CLAIM, FILES, SECRET, WEB, apply, sealed
from tests.unit.secrecy.objects.replication.copied import applied, back, condition, holders, lost, named
from tests.unit.secrecy.objects.world import EPOCH, HELLO, cluster
from veil.errors import MeshUnavailable
from veil.model.store.envelopes import envelope_of
from veil.model.store.names import object_of
from veil.model.wire.objects import KINDS, demand_id
from veil.node import duties
from veil.node.instances.changes import FULL_PASS_S
from veil.node.view import NodeView
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.metadata.notes import ObjectNotes
from veil.secrecy.objects.metadata.resealing import NotesResealing
from veil.secrecy.objects.metadata.sharing import with_steering
from veil.secrecy.objects.replication import Replication
from veil.secrecy.objects.resealing import Resealing
from veil.secrecy.objects.sweep import KEPT_S

pytestmark = pytest.mark.looptime

DEMAND = KINDS["Demand"]
AWAY = MeshUnavailable("no member answers")


class Loops:
    """Runs the two loops as a node wires them."""

    def __init__(self, world, node=None):
        self.world = world
        self.node = node = node or world.first
        self.home = Home(world, node)
        self.next_keys = None
        self.contents = Contents(node.mesh, node.identity, node.projection)
        self.parts = parts = MagicMock()
        parts.local.clock = LoopClock()
        shared = {"projection": node.projection, "store": node.store, "acting": node.acting}
        view = NodeView(node.projection, key_epoch=lambda: None)
        parts.state.configure_mock(**shared, view=view, mesh=node.mesh, contents=self.contents, name_keys=node.name_keys)
        parts.writers.configure_mock(
            writer=node.writer,
            replication=Replication(**shared, mesh=node.mesh, copies=node.writer.copies, clock=LoopClock()),
            resealing=Resealing(**shared, mesh=node.mesh, contents=self.contents, apply=node.writer.apply),
            notes=NotesResealing(**shared, peer=node.identity.peer_id, contents=self.contents, annotate=node.writer.annotate),
        )
        self._duties = duties.Duties(parts)
        self._duties._sealing_epochs = lambda: [keys for keys in (world.keys, self.next_keys) if keys]

    async def run(self):
        """Runs one pass of each, and returns the objects that they were given; None if one was given all."""
        await self.home.read()
        replication = self.parts.writers.replication
        demands = self.node.writer.demands
        with (
            patch.object(replication, "sync", wraps=replication.sync) as copied,
            patch.object(demands, "complete", wraps=demands.complete) as completed,
        ):
            await self._duties._complete_demands()
            await self._duties._complete_copies()
        await self.world.settle()
        given = copied.call_args.args[-1], completed.call_args.args[-1]
        return None if None in given else {*given[0], *given[1]}

    async def rest(self):
        """Runs passes until all changes are taken, and returns the objects that are still looked at."""
        for _ in range(3):
            await self.run()
        return await self.run()


@pytest.fixture
async def loops():
    async with cluster(3) as world:
        yield Loops(world)


async def delete_row(loops, kind, object_id):
    await loops.node.chain.delete_object(kind, object_id, loops.node.projection.object(kind, object_id).generation)


def test_a_full_pass_forgets_the_holders_of_a_content_before_they_sweep_it():
    assert FULL_PASS_S + duties.COPIES_S < KEPT_S


async def test_a_write_has_only_its_object_looked_at(loops):
    await apply(loops.world, SECRET)
    assert await loops.rest() == set()
    await applied(loops.world)
    assert await loops.run() == {HELLO, demand_id(HELLO, EPOCH)}
    assert await loops.rest() == set()


async def test_a_rollback_and_a_lent_key_have_all_objects_looked_at(loops):
    assert await loops.rest() == set()
    loops.contents.lend({}, life=b"", instead_of=())
    assert await loops.run() is None
    assert await loops.rest() == set()
    with loops.node.projection.batch() as writer:
        writer.rollback(loops.node.projection.tip().number)
    assert await loops.run() is None


async def test_copies_follow_the_members(loops):
    world = loops.world
    await applied(world)
    assert await loops.rest() == set()
    lost(world, 2)
    await loops.run()
    assert condition(world) == ("True", "CopiesMissing")
    back(world, 2)
    await loops.run()
    assert condition(world) == ("False", "CopiesKept")


async def test_a_failed_copy_is_tried_again(loops):
    world = loops.world
    peer = world.nodes[2].identity.peer_id
    await loops.rest()
    world.network.kill(peer)
    await applied(world)
    assert await loops.rest() == {HELLO}
    world.network.revive(peer)
    assert await loops.run() == {HELLO}
    assert all(holders(world, digest) == [0, 1, 2] for digest in named(world))


async def test_a_content_that_the_home_node_lacks_is_fetched_until_it_is_there(loops):
    world = loops.world
    await loops.rest()
    await applied(world)
    demand = named(world)[-1]
    del world.first.mesh.blobs[demand]
    await loops.home.read()
    with patch.object(world.first.mesh, "get", side_effect=AWAY):
        assert await loops.rest() == {HELLO}
    await loops.run()
    assert 0 in holders(world, demand)


async def test_a_workload_gets_a_secret_that_comes_later_and_a_claim_that_is_replaced(loops):
    world = loops.world
    await apply(world, WEB)
    assert await loops.rest() == {HELLO}
    await apply(world, SECRET)
    assert await loops.run() is not None
    assert "login" in (await sealed(loops.node)).spec["objects"]["Secret"]
    assert await loops.rest() == set()
    await loops.node.writer.delete(loops.node.store.get("Workload", "default", "hello"))
    await loops.rest()

    claim = await apply(world, CLAIM)
    await apply(world, FILES)
    assert await loops.rest() == set()
    await loops.node.writer.delete(claim)
    await loops.rest()
    again = await apply(world, CLAIM)
    assert await loops.run() is not None
    uid = (await sealed(loops.node)).spec["objects"]["PersistentVolumeClaim"]["files"]["uid"]
    assert uid == again["metadata"]["uid"].replace("-", "")


async def test_specs_notes_and_the_name_key_are_sealed_to_a_new_home_node_after_failures():
    async with cluster(3, hides_names=True) as world:
        loops = Loops(world)
        node = world.first
        await loops.rest()
        secret = await apply(world, SECRET)
        await node.writer.annotate(secret, ObjectNotes(annotations={"a": "1"}))
        assert await loops.rest() == set()
        homes = [member.identity.peer_id for member in world.nodes[:2]]

        async def sealed_to_both():
            envelope = envelope_of(node.projection.object(KINDS["Secret"], object_of(secret)))
            space = node.projection.names.namespace_envelope(HELLO[:16])
            parts = (envelope, envelope.template), (envelope, envelope.steering.notes), (space, space.steering.sealed_key)
            return [(await loops.contents.readers(*part)).issuperset(homes) for part in parts]

        await node.chain.set_home_peers(HELLO[:16], homes)
        with patch.object(node.writer.copies, "keep", AsyncMock(side_effect=AWAY)):
            assert await loops.rest() is not None
        assert await sealed_to_both() == [False] * 3
        assert await loops.rest() == set()
        assert await sealed_to_both() == [True] * 3


@pytest.mark.parametrize("step", ["resealing", "notes"])
async def test_each_step_names_what_it_could_not_read(loops, step):
    secret = await apply(loops.world, SECRET)
    row = loops.node.projection.object(KINDS["Secret"], object_of(secret))
    envelope = with_steering(envelope_of(row), notes=bytes(32))
    with (
        patch.object(loops.contents, "readers", side_effect=AWAY),
        patch("veil.secrecy.objects.metadata.resealing.envelope_of", return_value=envelope),
    ):
        assert await getattr(loops.parts.writers, step).sync([row.object_id]) == {row.object_id}


async def test_a_deleted_demand_is_made_again_also_after_a_failure(loops):
    demands = loops.node.writer.demands
    await applied(loops.world)
    assert await loops.rest() == set()
    await delete_row(loops, DEMAND, demand_id(HELLO, EPOCH))
    with patch.object(loops.node.writer.copies, "keep", AsyncMock(side_effect=AWAY)):
        assert await loops.rest() == {HELLO}
    assert demands.find(HELLO, EPOCH) is None
    assert await loops.run() == {HELLO}
    assert demands.find(HELLO, EPOCH) is not None


async def test_keys_that_are_loaded_later_get_their_demands(loops):
    await applied(loops.world)
    assert await loops.rest() == set()
    loops.next_keys = replace(loops.world.keys, epoch=EPOCH + 1, encryptor=FakeEncryptor(EPOCH + 1))
    await loops.run()
    assert loops.node.writer.demands.find(HELLO, EPOCH + 1) is not None


@pytest.mark.parametrize("takes_over", [False, True])
async def test_the_second_pass_removes_the_demand_of_a_deleted_workload(loops, takes_over):
    world = loops.world
    await world.first.chain.set_home_peers(HELLO[:16], [node.identity.peer_id for node in world.nodes[:2]])
    await applied(world)
    loops = Loops(world, world.nodes[1]) if takes_over else loops
    await loops.rest()
    await delete_row(loops, KINDS["Workload"], HELLO)
    if takes_over:
        assert await loops.rest() == set()
        lost(world, 0)
    for is_there in (True, False):
        await loops.run()
        assert (loops.node.writer.demands.find(HELLO, EPOCH) is not None) == is_there


async def test_shares_that_only_a_possible_run_withholds_follow_that_doubt():
    async with clinic(has_keys=False) as world:
        loops = Loops(world)
        job = listing(parallelism=1)
        job["spec"]["template"]["restartPolicy"] = "Never"
        world.first.writer.demands._has_run = lambda *template: True
        await world.apply(job)
        await world.publish_epoch()
        assert await loops.rest() == {HELLO}
        assert world.parts_with_shares() == []
        world.first.writer.demands._has_run = lambda *template: False
        await loops.run()
        assert world.parts_with_shares() == ["resources", "template"]
