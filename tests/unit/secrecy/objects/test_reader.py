"""Objects follow the projection, whatever somebody else has put on the chain or into the mesh."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from tests.unit.node.world import FIGURES, HELLO, OPERATOR, TEMPLATE, World
from veil.api.kubernetes.core_nodes import core_node
from veil.base.identity import Identity, peer_id_text
from veil.base.types import Digest, Obj, ObjectId, rfc3339
from veil.cluster.mesh.ports import PeerState
from veil.errors import MeshUnavailable
from veil.model.manifest.withheld import withheld_from
from veil.model.wire.codec import encode, sha256
from veil.model.wire.objects import Body, Envelope, object_id
from veil.model.wire.placement.rounds import LeafBatch
from veil.model.wire.presence import Presence, PresenceOfOneWhoAgrees
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import LOOK_AGAIN_S

pytestmark = pytest.mark.looptime


@pytest.fixture
async def world() -> World:
    return await World().start()


def hello(world: World) -> Obj:
    return world.store.get("Workload", "default", "hello")


async def test_a_workload_is_shown_whole_on_a_home_node_and_goes_with_its_row(world: World) -> None:
    await world.workload()
    await world.reader.sync()
    assert hello(world)["spec"]["template"]["containers"][0]["resources"] == {"requests": {"cpu": "250m", "memory": "64Mi"}}
    assert withheld_from(hello(world)) == frozenset()
    world.forget("Workload", HELLO)
    await world.reader.sync()
    assert world.store.find("Workload", "default", "hello") is None


async def test_what_is_new_to_a_node_is_as_old_as_in_the_registry(world: World) -> None:
    """As `kubectl get` shows ages on a node that has just joined. There a block's number is its time."""
    world.register(world.other, name="far")
    joined = world.block
    envelope = await world.workload()
    made = world.block
    await world.workload("later")
    await world.reader.sync()
    assert hello(world)["metadata"]["creationTimestamp"] == rfc3339(made)
    assert world.store.get("Node", "", "far")["metadata"]["creationTimestamp"] == rfc3339(joined)
    world.anchor("Workload", HELLO, encode(envelope), generation=2)
    await world.reader.sync()
    assert hello(world)["metadata"]["creationTimestamp"] == rfc3339(made), "a change makes nothing younger"
    world.forget("Workload", HELLO)
    await world.reader.sync()
    await world.workload()
    await world.reader.sync()
    assert hello(world)["metadata"]["creationTimestamp"] == rfc3339(world.block), "but a new one is new"


async def test_a_workload_being_deleted_is_not_served(world: World) -> None:
    envelope = await world.workload()
    await world.reader.sync()
    world.anchor("Workload", HELLO, encode(envelope), generation=2, deleting=True)
    await world.reader.sync()
    assert world.store.list("Workload") == []


async def test_away_from_home_the_figures_are_withheld_and_said_to_be(world: World) -> None:
    await world.workload(homes=world.other.peer_id)
    await world.reader.sync()
    assert "resources" not in hello(world)["spec"]["template"]["containers"][0]
    assert withheld_from(hello(world)) == {"resources"}


async def test_parts_that_nobody_has_are_asked_for_until_somebody_does(world: World) -> None:
    await world.workload(at=world.far)
    world.network.partition([world.identity.peer_id], [world.other.peer_id])
    with pytest.raises(MeshUnavailable):
        await world.reader.sync()
    assert withheld_from(hello(world)) == {"template", "resources", "strategy"}
    assert world.reader.incomplete == 1
    world.network.heal()
    await world.reader.sync()
    assert withheld_from(hello(world)) == frozenset()
    assert world.reader.incomplete == 0


async def test_one_object_whose_parts_are_lost_keeps_no_other_waiting(world: World) -> None:
    lost = Envelope(kind="Workload", namespace="default", name="lost", uid=bytes(16), policy="BinPack", body=b"l" * 32)
    world.anchor("Workload", object_id("default", "lost"), encode(lost))
    await world.workload()
    with pytest.raises(MeshUnavailable):
        await world.reader.sync()
    assert "template" in hello(world)["spec"]


@pytest.mark.parametrize(
    "envelope",
    [
        b"garbage",
        encode(Envelope(kind="Workload", namespace="default", name="hello", uid=bytes(16))),
        encode(Envelope(kind="Namespace", namespace="", name="default", uid=bytes(16))),
    ],
    ids=["unreadable", "of another name", "of another kind"],
)
async def test_an_envelope_that_is_not_that_of_its_object_is_no_object(world: World, envelope: bytes) -> None:
    await world.workload()
    await world.reader.sync()
    before = hello(world)
    world.anchor("Workload", object_id("mallory", "evil"), envelope)
    await world.workload("later")
    await world.reader.sync()
    assert hello(world) is before
    assert [obj["metadata"]["name"] for obj in world.store.list("Workload")] == ["hello", "later"]
    assert world.store.list("Namespace") == []


@pytest.mark.parametrize(
    "spec", [{"template": 7}, {"template": {"containers": 3}}, {"template": {"containers": [{}]}}, {"strategy": []}]
)
async def test_a_body_that_is_no_spec_keeps_no_other_waiting(world: World, spec: dict[str, Any]) -> None:
    part = await world.mesh.put(encode(world.part(object_id("default", "evil"), world.identity.peer_id)))
    body = await world.mesh.put(encode(Body(spec=spec)))
    evil = Envelope(kind="Workload", namespace="default", name="evil", uid=bytes(16), policy="BinPack", body=body, resources=part)
    world.anchor("Workload", object_id("default", "evil"), encode(evil))
    await world.workload()
    await world.reader.sync()
    assert world.store.find("Workload", "default", "hello")
    assert world.store.find("Workload", "default", "evil")


async def test_a_body_that_cannot_be_decoded_keeps_no_other_waiting(world: World) -> None:
    body = await world.mesh.put(b"no body")
    evil = Envelope(kind="Workload", namespace="default", name="evil", uid=bytes(16), policy="BinPack", body=body)
    world.anchor("Workload", object_id("default", "evil"), encode(evil))
    await world.workload()
    await world.reader.sync()
    assert hello(world)
    assert "template" not in world.store.get("Workload", "default", "evil")["spec"]


async def test_what_is_written_here_while_parts_are_fetched_is_kept(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    await world.workload()
    await world.reader.sync()
    await world.workload(generation=2, replicas=5)
    fetch = world.contents.body

    async def slow(envelope: Envelope) -> Body | None:
        live = hello(world)
        world.store.put({**live, "status": {"replicas": 1}, "metadata": {**live["metadata"], "finalizers": ["kopf"]}})
        return await fetch(envelope)

    monkeypatch.setattr(world.contents, "body", slow)
    await world.reader.sync()
    assert hello(world)["spec"]["replicas"] == 5
    assert hello(world)["status"] == {"replicas": 1}
    assert hello(world)["metadata"]["finalizers"] == ["kopf"]


async def test_an_object_deleted_while_its_parts_are_fetched_does_not_come_back(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    await world.workload()

    async def slow(envelope: Envelope) -> Body | None:
        world.forget("Workload", HELLO)
        return None

    monkeypatch.setattr(world.contents, "body", slow)
    await world.reader.sync()
    assert world.store.list("Workload") == []


async def test_an_object_that_a_reorg_brings_back_is_shown_again(world: World) -> None:
    await world.workload()
    await world.reader.sync()
    world.store.delete("Workload", "default", "hello")
    await world.reader.sync()
    assert hello(world)


async def test_a_sync_that_finds_nothing_new_tells_no_watcher(world: World) -> None:
    world.register(world.identity, name="node-1")
    await world.workload()
    await world.namespace(world.identity.peer_id)
    world.append(3, 1, Digest(b"d" * 32))
    await world.reader.sync()
    before = world.store.resource_version
    await world.reader.sync()
    assert world.store.resource_version == before


async def test_nodes_follow_the_registry_and_what_swim_says(world: World) -> None:
    squatter = Identity.generate()
    world.register(world.other, name="node-2", rv=1)
    world.register(squatter, name="node-2", rv=2)
    world.register(Identity.generate(), name="unproven", proven=False, rv=3)
    await world.reader.sync()
    names = [obj["metadata"]["name"] for obj in world.store.list("Node")]
    assert names == ["node-2", f"node-2-{squatter.peer_id.hex()[:8]}"]
    node = world.store.get("Node", "", "node-2")
    assert (node["status"]["peerID"], node["status"]["operator"]) == (peer_id_text(world.other.peer_id), OPERATOR)
    assert node["status"]["conditions"][0]["status"] == "True"
    world.network.set_state(world.other.peer_id, PeerState.DEAD)
    await world.reader.sync()
    assert world.store.get("Node", "", "node-2")["status"]["conditions"][0]["status"] == "False"
    world.register(world.other, name="renamed")
    await world.reader.sync()
    assert [obj["metadata"]["name"] for obj in world.store.list("Node")] == ["node-2", "renamed"]


@pytest.mark.parametrize(
    ("status", "down", "expected", "kubectl"),
    [
        ("Active", None, ("True", "Active"), ("True", "SwimAlive")),
        ("Active", 7, ("False", "MarkedDown"), ("False", "MarkedDown")),
        ("Cordoned", 7, ("False", "MarkedDown"), ("False", "MarkedDown")),
        ("Cordoned", None, ("False", "Cordoned"), ("True", "SwimAlive")),
        ("Leaving", 7, ("False", "NotActive"), ("False", "Leaving")),
    ],
)
async def test_a_node_says_whether_rounds_may_choose_it(
    world: World, status: str, down: int | None, expected: tuple[str, str], kubectl: tuple[str, str]
) -> None:
    world.register(world.other, name="node-2", status=status)
    row = world.projection.node(world.other.peer_id)
    assert row is not None
    world.write(lambda writer: writer.put_node(replace(row, down_incarnation=down)))
    await world.reader.sync()
    node = world.store.get("Node", "", "node-2")
    found = {one["type"]: (one["status"], one["reason"]) for one in node["status"]["conditions"]}
    assert found["Eligible"] == expected
    assert {one["type"]: (one["status"], one["reason"]) for one in core_node(node)["status"]["conditions"]}["Ready"] == kubectl


async def test_a_node_is_shown_with_what_it_says_of_itself(world: World) -> None:
    def shown() -> tuple[str | None, str | None, str]:
        node = world.store.get("Node", "", "node-2")
        dialled = next((one["status"] for one in node["status"]["conditions"] if one["type"] == "Dialled"), None)
        return node["status"].get("version"), dialled, core_node(node)["status"]["nodeInfo"]["kubeletVersion"]

    world.register(world.other, name="node-2")
    await world.reader.sync()
    assert shown() == (None, None, "")
    world.far.set_metadata(encode(Presence(version="9.1", dialled="ByNobody")))
    await world.reader.sync()
    assert shown() == ("9.1", "False", "veil-9.1")
    assert world.store.get("Node", "", "node-2")["status"]["policy"] == ""
    world.far.set_metadata(encode(PresenceOfOneWhoAgrees(version="9.1", dialled="ByNobody", agreed=b"12345678")))
    await world.reader.sync()
    assert shown() == ("9.1", "False", "veil-9.1")
    assert world.store.get("Node", "", "node-2")["status"]["policy"] == b"12345678".hex()
    world.far.set_metadata(b"of a later version")
    await world.reader.sync()
    assert shown() == ("9.1", "False", "veil-9.1"), "what was heard last"
    world.far.set_metadata(encode(PresenceOfOneWhoAgrees(version="0.1.0", dialled="ByNobody")))
    await world.reader.sync()
    assert shown() == ("0.2.0", "False", "veil-0.2.0"), "so nodes of 0.2.0 call themselves"


async def test_leaves_are_shown_once_their_batch_is_here_and_go_with_a_reorg(world: World) -> None:
    batch = encode(LeafBatch(shard=3, sequence=1, leaves=(b"l" * 32,)))
    world.append(3, 1, sha256(batch))
    await world.reader.sync_placements()
    assert [obj["metadata"]["name"] for obj in world.store.list("Placement")] == ["3-1"]
    await world.mesh.put(batch)
    await world.reader.sync_placements()
    assert [obj["metadata"]["name"] for obj in world.store.list("Placement")] == ["3-1-0"]
    with world.projection.batch() as writer:
        writer.rollback(0)
    await world.reader.sync_placements()
    assert world.store.list("Placement") == []


async def test_an_append_that_names_something_else_as_its_batch_stops_nothing(world: World) -> None:
    world.append(3, 1, await world.mesh.put(b"not a batch"))
    await world.workload()
    await world.reader.sync()
    await world.reader.sync_placements()
    assert hello(world)
    assert [obj["metadata"]["name"] for obj in world.store.list("Placement")] == ["3-1"]


async def test_the_batches_of_old_appends_are_looked_for_now_and_then(world: World) -> None:
    batch = encode(LeafBatch(shard=3, sequence=1, leaves=(b"l" * 32,)))
    world.append(3, 1, sha256(batch))
    await world.reader.sync_placements()
    await asyncio.sleep(LOOK_AGAIN_S + 1)
    await world.reader.sync_placements()
    await world.mesh.put(batch)
    for name in ("3-1", "3-1-0"):
        await world.reader.sync_placements()
        assert [obj["metadata"]["name"] for obj in world.store.list("Placement")] == [name]
        await asyncio.sleep(LOOK_AGAIN_S + 1)


async def test_a_quiet_shard_shows_its_next_append_and_a_reorg_at_once(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.secrecy.objects.reader.NEW_APPEND_S", 0.0)

    async def shown() -> list[str]:
        await world.reader.sync_placements()
        return [obj["metadata"]["name"] for obj in world.store.list("Placement")]

    monkeypatch.setattr("veil.secrecy.objects.reader.PLACEMENTS_SHOWN", 2)
    world.append(4, 1, sha256(b"a batch"))
    assert await shown() == ["4-1"]
    block = world.projection.finality("latest")
    for sequence in (1, 2, 3):
        world.append(3, sequence, sha256(b"a batch"))
    assert await shown() == ["3-2", "3-3", "4-1"]
    world.append(3, 4, sha256(b"a batch"))
    assert await shown() == ["3-3", "3-4", "4-1"]
    with world.projection.batch() as writer:
        writer.rollback(block)
    assert await shown() == ["4-1"]


async def test_an_append_is_no_reason_to_look_at_objects(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    await world.workload()
    await world.reader.sync()
    monkeypatch.setattr(world.projection, "objects", lambda kind: pytest.fail("the objects were read again"))
    world.append(3, 1, sha256(b"a batch"))
    await world.reader.sync()


# contents


async def test_contents_are_fetched_once_and_opened_at_home_only(world: World) -> None:
    envelope = await world.workload(at=world.far)
    assert await world.contents.resources(envelope) == FIGURES
    assert await world.contents.body(envelope) == Body(spec={"template": TEMPLATE})
    assert await world.contents.template(envelope) is None
    world.network.kill(world.other.peer_id)
    world.mesh.blobs.clear()
    assert await world.contents.resources(envelope) == FIGURES
    assert await Contents(world.far, world.other, world.projection).resources(envelope) is None


async def test_a_content_that_nobody_has_is_a_matter_of_time(world: World) -> None:
    envelope = Envelope(kind="Workload", namespace="default", name="x", uid=bytes(16), body=b"b" * 32)
    with pytest.raises(MeshUnavailable):
        await world.contents.body(envelope)


# view


async def test_homes_are_those_of_the_namespace_and_unknown_until_it_is_here(world: World) -> None:
    peer = world.identity.peer_id
    assert not world.view.may_be_home(HELLO, peer)
    await world.workload()
    assert world.view.homes(HELLO) == ()
    assert world.view.may_be_home(HELLO, peer)
    await world.namespace(world.other.peer_id)
    await world.reader.sync()
    assert world.view.homes(HELLO) == (world.other.peer_id,)
    assert not world.view.may_be_home(HELLO, peer)


async def test_home_nodes_are_the_registry_s_whatever_the_object_wishes(world: World) -> None:
    await world.workload()
    await world.namespace(world.identity.peer_id)
    await world.reader.sync()
    world.homes(world.other.peer_id)
    await world.reader.sync()
    assert world.view.homes(HELLO) == (world.other.peer_id,)
    shown = world.store.find("Namespace", "", "default")
    assert shown is not None
    assert shown["spec"]["homePeers"] == [peer_id_text(world.other.peer_id)]


async def test_placement_does_not_see_a_workload_that_is_called_something_else(world: World) -> None:
    elsewhere = ObjectId(object_id("mallory", "evil"))
    envelope = await world.workload()
    world.anchor("Workload", elsewhere, encode(envelope))
    assert world.view.object(2, HELLO) is not None
    assert world.view.object(2, elsewhere) is None
    assert world.view.homes(elsewhere) == ()


async def test_what_a_workload_was_is_forgotten_with_the_right_to_read_it(world: World) -> None:
    envelope = await world.workload()
    await world.reader.sync()
    assert [one["spec"]["revision"] for one in world.store.list("Revision")] == [1]
    sealed = await world.mesh.put(encode(world.part(HELLO, world.other.peer_id)))
    world.anchor("Workload", HELLO, encode(structs.replace(envelope, body=b"", template=sealed)), generation=2)
    await world.reader.sync()
    assert "template" in withheld_from(hello(world))
    assert not world.store.list("Revision")
