"""One home node acts for a namespace's GitSources, and the others show what it says of them."""

from functools import partial
from typing import Any

import pytest

from tests.doubles.api import a_gitsource
from tests.doubles.clocks import LoopClock
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.world import OPERATOR, World
from veil.base.identity import Identity
from veil.base.types import PeerId
from veil.cluster.mesh.ports import PeerState
from veil.errors import MeshUnavailable
from veil.features.gitops.messages import SourcesAnswer, SourcesQuestion, SourceStatus
from veil.features.gitops.node.events import SOURCE_EVENTS
from veil.features.gitops.node.sources import SOURCES, Sources
from veil.model.store.rows import NamespaceRow, NodeRow
from veil.model.wire.codec import encode
from veil.model.wire.objects import object_id
from veil.secrecy.homes.acting import ActingHome

pytestmark = pytest.mark.looptime

READY = {"conditions": [{"type": "Ready", "status": "True", "reason": "Applied"}], "lastAttemptedCommit": "4f" * 20}
APPLIED = {"lastAppliedCommit": "4f" * 20}


def event(name: str, kind: str = "GitSource", namespace: str = "default") -> Any:
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": name, "namespace": namespace},
        "involvedObject": {"apiVersion": "veil.dev/v1alpha1", "kind": kind, "namespace": namespace, "name": "shop", "uid": "u"},
        "type": "Normal",
        "reason": "Removed",
        "message": "removed by commit 4f4f4f4f4f4f: Workload default/web",
        "count": 1,
        "firstTimestamp": "2026-12-20T09:00:00Z",
        "lastTimestamp": "2026-12-20T09:00:00Z",
        "source": {"component": "veil-gitops"},
    }


class Scene:
    """Two home nodes, each with its own store, over one chain."""

    def __init__(self) -> None:
        self.world = World()
        self.turns = [0, 0]
        self.stores = [self.world.store, World().store]
        meshes = (self.world.mesh, self.world.far)
        self.homes = [
            ActingHome(mesh, self.world.projection, LoopClock(), partial(self._turned, index))
            for index, mesh in enumerate(meshes)
        ]
        self.nodes = [
            Sources(mesh=mesh, access=self.world.view.access, store=store, acting=home)
            for mesh, store, home in zip(meshes, self.stores, self.homes, strict=True)
        ]
        for mesh, node in zip(meshes, self.nodes, strict=True):
            mesh.serve(SOURCES, node.serve)
            mesh.serve(SOURCE_EVENTS, node.events.serve)

    def _turned(self, index: int) -> None:
        self.turns[index] += 1

    async def start(self) -> Scene:
        await self.world.start()
        self.peers = [self.world.identity.peer_id, self.world.other.peer_id]
        await self.world.namespace(*self.peers)
        for store in self.stores:
            store.put({"apiVersion": "veil.dev/v1alpha1", "kind": "Namespace", "metadata": {"name": "default"}, "spec": {}})
            store.put(a_gitsource())
        self.state(0, PeerState.ALIVE)
        self.state(1, PeerState.ALIVE)
        return self

    def state(self, index: int, state: PeerState) -> None:
        self.world.network.set_state(self.peers[index], state)

    async def acting(self) -> list[bool]:
        for home, node in zip(self.homes, self.nodes, strict=True):
            await home.sync()
            await node.sync()
        return [home.acts_on(a_gitsource()) for home in self.homes]

    def status(self, index: int) -> Any:
        return self.stores[index].get("GitSource", "default", "shop").get("status")


@pytest.fixture
async def scene() -> Scene:
    return await Scene().start()


async def test_the_first_home_node_acts_until_it_is_dead_and_again_when_it_is_back(scene: Scene) -> None:
    assert await scene.acting() == [True, False]
    scene.state(0, PeerState.SUSPECT)
    assert await scene.acting() == [True, False]
    scene.state(0, PeerState.DEAD)
    assert (await scene.acting())[1]
    assert scene.turns == [1, 1]
    scene.state(0, PeerState.ALIVE)
    assert await scene.acting() == [True, False]
    assert scene.turns[1] == 2


async def test_between_two_looks_nobody_acts_rather_than_two(scene: Scene) -> None:
    await scene.acting()
    scene.state(0, PeerState.DEAD)
    assert not scene.homes[1].acts_on(a_gitsource())
    await scene.homes[1].sync()
    scene.state(0, PeerState.ALIVE)
    assert not scene.homes[1].acts_on(a_gitsource())


async def test_a_node_that_has_heard_nobody_yet_takes_nothing_over(scene: Scene) -> None:
    world = scene.world
    stranger = Identity.generate().peer_id
    row = NodeRow(peer=stranger, operator=OPERATOR, status="Active", proven=True, registered_rv=1)
    world.write(lambda writer: writer.put_node(row))
    world.homes(stranger, *scene.peers)
    assert await scene.acting() == [False, False]


async def test_a_home_node_without_a_registration_is_passed_over(scene: Scene) -> None:
    row = NamespaceRow(namespace=object_id("default", "")[:16], homes=(Identity.generate().peer_id, *scene.peers))
    scene.world.write(lambda writer: writer.put_namespace(row))
    assert await scene.acting() == [True, False]


async def test_the_other_home_node_shows_the_status_and_keeps_what_the_chain_says(scene: Scene) -> None:
    scene.stores[0].put({**a_gitsource(), "status": {**READY, "lastAppliedCommit": "00" * 20}})
    scene.stores[1].put({**a_gitsource(), "status": APPLIED})
    await scene.acting()
    assert scene.status(1) == {**READY, **APPLIED}
    scene.state(0, PeerState.DEAD)
    await scene.acting()
    assert scene.status(1) == {**READY, **APPLIED}


async def test_what_no_status_can_say_is_not_shown(scene: Scene) -> None:
    await scene.acting()
    for wrong in ({"conditions": "all is well"}, {"applied": "many"}, {"lastSyncTime": 7}):
        scene.stores[0].put({**a_gitsource(), "status": wrong})
        await scene.acting()
        assert scene.status(1) is None


async def test_bytes_that_are_no_text_are_no_status(scene: Scene) -> None:
    async def say(sender: PeerId, payload: bytes) -> bytes:
        return encode(SourcesAnswer(sources=(SourceStatus(object_id=object_id("default", "shop"), status=b'{"a":"\xff"}'),)))

    scene.world.mesh.serve(SOURCES, unchecked(say))
    assert await scene.acting() == [True, False]
    assert scene.status(1) is None


async def test_the_other_home_node_shows_the_events(scene: Scene) -> None:
    """With each change of a status, once; only those of sources, and only of this namespace."""
    for one in (event("shop.1"), event("web-1.1", kind="Instance"), event("x.1", namespace="x")):
        scene.stores[0].put(one)
    scene.stores[0].put({**a_gitsource(), "status": READY})
    await scene.acting()
    [shown] = scene.stores[1].list("Event")
    assert {key: shown[key] for key in ("reason", "message", "lastTimestamp")} == {
        key: event("shop.1")[key] for key in ("reason", "message", "lastTimestamp")
    }
    scene.stores[0].put(event("shop.2"))
    await scene.acting()
    assert scene.stores[1].list("Event") == [shown], "nothing is asked while the status is the same"
    scene.stores[0].put({**a_gitsource(), "status": {**READY, "lastSyncTime": "2026-12-20T10:00:00Z"}})
    await scene.acting()
    assert [one["metadata"]["name"] for one in scene.stores[1].list("Event")] == ["shop.1", "shop.2"]
    assert scene.stores[1].list("Event")[0] == shown


@pytest.mark.parametrize("protocol", [SOURCES, SOURCE_EVENTS])
async def test_statuses_and_events_are_for_home_nodes(scene: Scene, protocol: str) -> None:
    question = encode(SourcesQuestion(namespace=object_id("default", "")[:16]))
    assert await scene.world.far.request(scene.peers[0], protocol, question)
    scene.world.homes(scene.peers[0])
    with pytest.raises(MeshUnavailable):
        await scene.world.far.request(scene.peers[0], protocol, question)
