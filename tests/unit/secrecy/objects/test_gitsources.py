"""A GitSource on three nodes: its home nodes read all of it, the others that there is one."""

import json
from collections.abc import AsyncIterator
from typing import Any
from unittest.mock import ANY

import pytest

from tests.doubles.api import a_gitsource
from tests.unit.secrecy.objects.world import Node, World, cluster, namespace, valid
from veil.base.identity import peer_id_text
from veil.base.types import Digest, Obj
from veil.errors import LimitExceeded, MeshUnavailable
from veil.model.manifest.finalizers.git_sources import FINALIZER
from veil.model.manifest.withheld import withheld_from
from veil.model.wire.codec import decode
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.objects.resealing import Resealing

SHOP = object_id("default", "shop")
COMMIT = "4f" * 20
INVENTORY = [{"kind": "Workload", "namespace": "default", "name": "web", "uid": "1"}]


@pytest.fixture
async def world() -> AsyncIterator[World]:
    """Two home nodes and one other; no key epoch, because none is needed."""
    async with cluster(epoch=False) as started:
        await homes(started, *started.nodes[:2])
        yield started


async def homes(world: World, *nodes: Node) -> None:
    row = world.first.projection.object(KINDS["Namespace"], object_id("default", ""))
    assert row is not None
    live = {**namespace(), "metadata": {"name": "default", "generation": row.generation}}
    peers = [peer_id_text(node.identity.peer_id) for node in nodes]
    await world.first.writer.apply(valid({**namespace(), "spec": {"homePeers": peers}}), live)
    await world.settle()


async def seen(world: World, node: Node) -> Obj:
    await world.settle()
    await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
    return node.store.get("GitSource", "default", "shop")


async def anchored(world: World, **status: Any) -> Obj:
    """The source with credentials, and then with a status."""
    source = a_gitsource(credentials={"token": "s3cr3t"})
    made = await world.first.writer.apply(valid(source), None)
    return await world.first.writer.apply(valid({**source, "status": status}), made) if status else made


async def test_home_nodes_read_the_spec_and_what_was_applied(world: World) -> None:
    made = await anchored(world, lastAppliedCommit=COMMIT, inventory=INVENTORY, applied=1)
    assert made["status"] == {"lastAppliedCommit": COMMIT, "inventory": INVENTORY}
    home = await seen(world, world.nodes[1])
    assert (home["spec"], home["status"]) == (made["spec"], made["status"])
    other = await seen(world, world.nodes[2])
    assert (other["spec"], withheld_from(other)) == ({}, {"spec"})
    assert "status" not in other


async def test_a_home_node_forgets_what_was_removed(world: World) -> None:
    source, home = a_gitsource(), world.nodes[1]
    live = await anchored(world, lastAppliedCommit=COMMIT, inventory=INVENTORY)
    assert (await seen(world, home))["status"]["inventory"] == INVENTORY
    await world.first.writer.apply(valid({**source, "status": {"lastAppliedCommit": COMMIT, "inventory": []}}), live)
    assert (await seen(world, home))["status"] == {"lastAppliedCommit": COMMIT, "inventory": []}


async def test_a_home_node_does_not_act_on_an_old_record_of_hooks(world: World) -> None:
    home = world.nodes[1]
    live = await anchored(world, units=[{"name": ""}])
    await seen(world, home)
    await world.first.writer.apply(valid({**a_gitsource(), "status": {"units": [{"name": "", "done": True}]}}), live)
    row = world.first.projection.object(KINDS["GitSource"], SHOP)
    assert row is not None
    digest = Digest(decode(row.envelope, Envelope).resources)
    record = world.first.mesh.blobs[digest]
    for node in world.nodes:
        node.mesh.blobs.pop(digest, None)
    with pytest.raises(MeshUnavailable):
        await seen(world, home)
    assert withheld_from(home.store.get("GitSource", "default", "shop")) == {"spec"}
    world.first.mesh.blobs[digest] = record
    assert not withheld_from(await seen(world, home))


async def test_nothing_of_it_is_readable_on_the_chain_or_in_the_mesh(world: World) -> None:
    await anchored(world, lastAppliedCommit=COMMIT, inventory=INVENTORY)
    row = world.first.projection.object(KINDS["GitSource"], SHOP)
    assert row is not None
    stored = [row.envelope, *(content for node in world.nodes for content in node.mesh.blobs.values())]
    assert not [text for text in (b"s3cr3t", b"git.example.org", b"4f4f", b"web") if any(text in content for content in stored)]


async def test_a_change_on_another_node_leaves_what_was_applied(world: World) -> None:
    await anchored(world, lastAppliedCommit=COMMIT, inventory=INVENTORY)
    far = world.nodes[2]
    live = await seen(world, far)
    await far.writer.apply(valid(a_gitsource(path="deploy")), live)
    home = await seen(world, world.nodes[1])
    assert (home["spec"]["path"], home["status"]["inventory"]) == ("deploy", INVENTORY)


async def test_too_many_objects_for_one_source_are_refused(world: World) -> None:
    many = [{**INVENTORY[0], "name": f"web-{index}", "uid": "1" * 36} for index in range(5000)]
    with pytest.raises(LimitExceeded) as caught:
        await anchored(world, lastAppliedCommit=COMMIT, inventory=many)
    assert "several GitSources" in caught.value.hint


async def test_a_new_home_node_can_read_it_once_another_has_sealed_it_anew(world: World) -> None:
    await anchored(world, lastAppliedCommit=COMMIT, inventory=INVENTORY)
    await homes(world, *world.nodes)
    before = await seen(world, world.nodes[2])
    assert withheld_from(before) == {"spec"}
    for _ in range(2):
        for node in world.nodes:
            await seen(world, node)
            contents = Contents(node.mesh, node.identity, node.projection)
            await Resealing(
                mesh=node.mesh,
                projection=node.projection,
                store=node.store,
                contents=contents,
                acting=node.acting,
                apply=node.writer.apply,
            ).sync()
    home = await seen(world, world.nodes[2])
    assert (home["spec"]["credentials"], home["status"]["inventory"]) == ({"token": "s3cr3t"}, INVENTORY)
    assert home["metadata"]["generation"] == before["metadata"]["generation"] + 1


async def test_a_deleted_source_is_gone(world: World) -> None:
    made = await anchored(world)
    await seen(world, world.nodes[1])
    await world.first.writer.delete(json.loads(json.dumps(made)))
    await world.settle()
    node = world.nodes[1]
    await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
    assert node.store.find("GitSource", "default", "shop") is None


async def test_a_source_with_the_policy_delete_stays_until_its_finalizer_is_gone(world: World) -> None:
    home, far = world.nodes[1:]
    source = {**a_gitsource(deletionPolicy="Delete"), "status": {"lastAppliedCommit": COMMIT, "inventory": INVENTORY}}
    made = await world.first.writer.apply(valid(source), None)
    assert (await seen(world, home))["metadata"]["finalizers"] == [FINALIZER]
    assert not await far.writer.delete(await seen(world, far)), "a node that cannot read the policy deletes it, too"
    for node in world.nodes:
        waiting = await seen(world, node)
        assert waiting["metadata"]["finalizers"] == [FINALIZER]
        assert (waiting["metadata"]["deletionTimestamp"], waiting["metadata"]["uid"]) == (ANY, made["metadata"]["uid"])
        assert waiting["status"]["conditions"][0]["reason"] == "BeingDeleted"
    assert (await seen(world, home))["status"]["inventory"] == INVENTORY
    await home.writer.release(await seen(world, home))
    await world.settle()
    for node in world.nodes:
        await ChainReader(node.store, node.projection, Contents(node.mesh, node.identity, node.projection), node.mesh).sync()
        assert node.store.find("GitSource", "default", "shop") is None
    await home.writer.release(waiting)


async def test_without_the_policy_delete_nothing_holds_it(world: World) -> None:
    made = await world.first.writer.apply(valid(a_gitsource(deletionPolicy="Delete")), None)
    made = await world.first.writer.apply(valid(a_gitsource()), made)
    assert "finalizers" not in (await seen(world, world.nodes[1]))["metadata"]
    assert await world.first.writer.delete(made)
