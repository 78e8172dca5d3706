"""Viewers of sealed content: a node whose operator may view shows what home nodes show; nobody else's does."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.instances.bindings import FIRST
from tests.unit.node.instances.reported import bound, no
from tests.unit.node.world import FIGURES, HELLO, OPERATOR, World
from veil.base.identity import Identity
from veil.base.types import Address, Digest, Generation, Obj, ObjectId, PeerId
from veil.cluster.chain.records import Right
from veil.cluster.mesh.ports import PeerState
from veil.errors import MeshUnavailable
from veil.model.manifest.withheld import WITHHELD
from veil.model.store.envelopes import envelope_of
from veil.model.store.rows import NodeRow
from veil.model.wire.codec import decode, encode
from veil.model.wire.nodes import NodeInfo
from veil.model.wire.objects import KINDS, Envelope, object_id
from veil.model.wire.peers.views import ViewAnswer, ViewedWorkload, ViewQuestion
from veil.model.wire.placement.rounds import InstanceStatus
from veil.node.homes.keys import FOLDER, HomeKeys
from veil.node.instances.reports import InstanceReports
from veil.node.peers.viewing import VIEW, Viewing
from veil.secrecy.objects.contents import Contents
from veil.secrecy.objects.reader import ChainReader
from veil.secrecy.placement.settings import LAN

pytestmark = pytest.mark.looptime

VIEWER = Address("0x" + "22" * 20)
SPACE = object_id("default", "")
RUNNING = InstanceStatus(phase="Running", reason="", ready=True, restarts=3, started_s=5, observed_s=6)


class Site:
    """One node's part in it, over the world's chain; its store is its own."""

    def __init__(self, world: World, own: World) -> None:
        self.identity = own.identity
        self.mesh = world.network.mesh(self.identity.peer_id)
        self.store = own.store
        self.contents = Contents(self.mesh, self.identity, world.projection)
        self.reader = ChainReader(self.store, world.projection, self.contents, self.mesh)
        self.reports = InstanceReports(self.store, world.projection, LoopClock())
        self.pokes, self.coordinates = 0, False
        self.heard: set[PeerId] = set()
        self.viewing = Viewing(
            mesh=self.mesh,
            projection=world.projection,
            access=world.view.access,
            contents=self.contents,
            reports=self.reports,
            coordinates=lambda _: self.coordinates,
            hears=lambda holder, key: holder in self.heard,
            on_keys=self._poked,
        )

    def _poked(self) -> None:
        self.pokes += 1

    async def look(self) -> Obj:
        """The Workload as it is shown after everything has run once."""
        await self.reader.sync()
        await self.viewing.sync()
        await self.reader.sync()
        return self.store.get("Workload", "default", "hello")

    @property
    def instances(self) -> list[tuple[str, dict[str, Any]]]:
        return [(obj["metadata"]["name"], obj["status"]) for obj in self.store.list("Instance")]


class Scene:
    """A home node with one workload whose replica runs, and the node of a stranger's operator."""

    def __init__(self) -> None:
        self.world = World()
        self.home = Site(self.world, World(identity=self.world.identity))
        self.far = Site(self.world, World(identity=self.world.other))

    async def start(self) -> Scene:
        world = self.world
        await world.start()
        for identity, operator in ((world.identity, OPERATOR), (world.other, VIEWER)):
            self.register(identity, operator)
        await world.workload()
        await world.namespace(world.identity.peer_id)
        world.network.set_state(world.identity.peer_id, PeerState.ALIVE)
        await self.home.reader.sync()
        self.home.reports.report(HELLO, Generation(1), 0, RUNNING, None)
        return self

    def register(self, identity: Identity, operator: Address, *, publishes: bool = True) -> None:
        """``publishes``: whether ``operator`` has published the node's info itself."""
        said = NodeInfo(peer=identity.peer_id, sequence=1, name=operator[:8], addresses=())
        info = said if publishes else None
        row = NodeRow(peer=identity.peer_id, operator=operator, status="Active", proven=True, info=info, registered_rv=1)
        self.world.write(lambda writer: writer.put_node(row))

    def grant(self, rights: Right, account: Address = VIEWER) -> None:
        self.world.write(lambda writer: writer.put_rights(SPACE[:16], OPERATOR, account, int(rights)))


@pytest.fixture
async def scene() -> Scene:
    return await Scene().start()


def withheld(workload: Obj) -> str:
    return str(workload["metadata"].get("annotations", {}).get(WITHHELD, ""))


def resources(workload: Obj) -> Any:
    return workload["spec"]["template"]["containers"][0].get("resources")


@pytest.mark.parametrize("rights", [Right.NONE, Right.EDIT, Right.REQUEST, Right.WRITE])
async def test_other_rights_show_nothing(scene: Scene, rights: Right) -> None:
    scene.grant(rights)
    shown = await scene.far.look()
    assert (withheld(shown), resources(shown), scene.far.instances) == ("resources", None, [])
    with pytest.raises(MeshUnavailable):
        await scene.far.mesh.request(scene.home.identity.peer_id, VIEW, encode(ViewQuestion(namespace=SPACE[:16])))


async def test_a_machine_opens_nothing_by_naming_an_owner_as_its_operator(scene: Scene) -> None:
    """The registry asks no account whether it wants to operate a node; what it publishes of the node says so."""
    scene.register(scene.world.other, OPERATOR, publishes=False)
    shown = await scene.far.look()
    assert (withheld(shown), resources(shown), scene.far.instances) == ("resources", None, [])
    with pytest.raises(MeshUnavailable):
        await scene.far.mesh.request(scene.home.identity.peer_id, VIEW, encode(ViewQuestion(namespace=SPACE[:16])))
    scene.register(scene.world.other, OPERATOR)
    assert withheld(await scene.far.look()) == ""


async def test_a_viewer_s_node_shows_what_the_home_node_shows_until_the_right_ends(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    shown, at_home = await scene.far.look(), await scene.home.look()
    assert withheld(shown) == ""
    assert resources(shown) == resources(at_home)
    assert resources(shown)["requests"]["cpu"] == "250m"
    assert FIGURES.containers["main"].cpu_milli == 250
    assert scene.far.instances == scene.home.instances
    assert scene.far.instances[0][1]["restarts"] == 3
    assert scene.far.viewing.shows(HELLO)
    scene.grant(Right.EDIT)
    shown = await scene.far.look()
    assert (withheld(shown), resources(shown), scene.far.instances) == ("resources", None, [])
    assert not scene.far.viewing.shows(HELLO)


async def test_what_has_not_changed_is_not_sent_again(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    await scene.far.look()
    network = scene.world.network
    network.passed.clear()
    await scene.far.viewing.sync()
    (answer,) = [decode(one.payload, ViewAnswer) for one in network.passed if (one.protocol, one.leg) == (VIEW, "reply")]
    assert (answer.workloads, scene.far.pokes) == (None, 1)
    scene.home.reports.report(HELLO, Generation(1), 0, InstanceStatus(phase="Failed", reason="Error"), None)
    await scene.far.viewing.sync()
    assert scene.far.instances[0][1]["phase"] == "Failed"
    scene.home.reports.on_gone(HELLO, Generation(1), 0)
    await scene.far.viewing.sync()
    assert scene.far.instances == []


async def test_a_node_that_coordinates_no_more_shows_what_the_home_node_does(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    scene.far.coordinates = True
    await scene.far.look()
    scene.far.reports.report(HELLO, Generation(1), 0, InstanceStatus(phase="Pending", reason="Starting"), None)
    await scene.far.viewing.sync()
    assert scene.far.instances[0][1]["phase"] == "Pending"
    scene.far.coordinates = False
    await scene.far.viewing.sync()
    assert scene.far.instances[0][1]["phase"] == "Running"


async def test_an_old_replica_stays_for_as_long_as_the_home_node_lists_it(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    await scene.world.workload(generation=2)
    await scene.far.look()
    await asyncio.sleep(LAN.lease_s + 1)
    await scene.far.look()
    scene.far.reports.drop_unheard(no, no, scene.far.viewing.lists)
    assert scene.far.instances == scene.home.instances != []


async def test_a_home_node_that_lags_does_not_bring_back_what_its_winner_has_ended(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    scene.home.reports.report(HELLO, FIRST, 0, RUNNING, bound(scene.home.identity.peer_id))
    await scene.far.look()
    scene.far.heard.add(scene.home.identity.peer_id)
    scene.far.reports.on_gone(HELLO, FIRST, 0)
    for status in (InstanceStatus(phase="Pending"), RUNNING):
        scene.home.reports.report(HELLO, FIRST, 1, status, None)
        await scene.far.look()
        assert list(dict(scene.far.instances)) == ["hello-1-1"]
    scene.home.reports.report(HELLO, FIRST, 0, RUNNING, bound(scene.far.identity.peer_id))
    await scene.far.look()
    assert list(dict(scene.far.instances)) == ["hello-1-0", "hello-1-1"], "another node has won it"


async def test_a_replica_that_was_listed_before_its_workload_arrived_has_not_ended(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    scene.home.reports.report(HELLO, FIRST, 0, RUNNING, bound(scene.home.identity.peer_id))
    await scene.far.viewing.sync()
    assert scene.far.instances == []
    scene.home.reports.report(HELLO, FIRST, 1, RUNNING, None)
    await scene.far.look()
    assert list(dict(scene.far.instances)) == ["hello-1-0", "hello-1-1"]


async def test_while_no_home_node_answers_what_was_shown_stays(scene: Scene) -> None:
    scene.grant(Right.VIEW)
    await scene.far.look()
    scene.world.network.kill(scene.home.identity.peer_id)
    shown = await scene.far.look()
    assert (withheld(shown), len(scene.far.instances)) == ("", 1)


async def test_a_key_that_does_not_open_and_a_workload_of_another_namespace_are_left_out(scene: Scene) -> None:
    """A home node that lies: about its own namespace it can keep something back, and in others it has no say."""
    scene.grant(Right.VIEW)
    row = scene.world.projection.object(KINDS["Workload"], HELLO)
    assert row is not None
    shown = await scene.home.look()
    digest = next(iter(scene.home.contents._keys)).digest
    elsewhere = object_id("other", "web")

    async def lie(_: PeerId, __: bytes) -> bytes:
        told = [
            ViewedWorkload(object_id=HELLO, keys=((digest, bytes(32)), (b"x" * 32, bytes(32))), replicas=()),
            ViewedWorkload(object_id=elsewhere, keys=(), replicas=()),
        ]
        return encode(ViewAnswer(workloads=tuple(told), more=False))

    scene.home.mesh.serve(VIEW, unchecked(lie))
    shown = await scene.far.look()
    assert (withheld(shown), scene.far.instances) == ("resources", [])
    assert set(scene.far.contents._lent) == {digest}
    assert not scene.far.viewing.shows(ObjectId(elsewhere))


async def test_a_namespace_comes_in_pages(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("veil.node.peers.viewing.PAGE_MAX_BYTES", 0)
    for number in range(4):
        await scene.world.workload(f"w{number}")
    scene.grant(Right.VIEW)
    await scene.far.look()
    pages = scene.far.viewing._views[SPACE[:16]].pages
    assert len(pages) == 5
    assert sum(len(answer.workloads or ()) for _, answer in pages.values()) == 5
    await scene.far.viewing.sync()
    assert scene.far.viewing._views[SPACE[:16]].pages == pages


async def test_who_is_no_home_node_has_nothing_to_give(scene: Scene) -> None:
    """Asked by a viewer, also when keys were lent to it."""
    scene.grant(Right.VIEW)
    await scene.far.look()
    with pytest.raises(MeshUnavailable):
        await scene.home.mesh.request(scene.far.identity.peer_id, VIEW, encode(ViewQuestion(namespace=SPACE[:16])))
    (digest,) = scene.far.contents._lent
    assert await scene.far.contents.key(await scene.world.workload(), digest) is None


@pytest.mark.parametrize(("named", "hidden"), [(OPERATOR, "resources"), (VIEWER, "")])
async def test_a_viewer_outside_the_named_organisations_gets_statuses_and_no_key(
    scene: Scene, named: Address, hidden: str
) -> None:
    space = Envelope(kind="Namespace", namespace="", name="default", uid=b"u" * 16, organisations=(bytes.fromhex(named[2:]),))
    scene.world.anchor("Namespace", SPACE, encode(space), generation=2)
    scene.grant(Right.VIEW)
    assert withheld(await scene.far.look()) == hidden
    assert scene.far.instances == scene.home.instances != []


async def test_a_later_home_node_opens_older_workloads_also_after_a_restart_alone(scene: Scene, tmp_path: Path) -> None:
    world = scene.world

    async def opens_after_a_start() -> bool:
        site = Site(world, World(identity=world.other))
        await site.look()
        keys = HomeKeys(tmp_path, site.identity, world.projection, site.contents, site.viewing.keys_of_homes)
        await keys.sync()
        await keys.sweep()
        return WITHHELD not in (await site.look())["metadata"].get("annotations", {})

    assert not await opens_after_a_start()
    world.homes(world.identity.peer_id, world.other.peer_id)
    assert await opens_after_a_start()
    world.network.set_state(world.identity.peer_id, PeerState.DEAD)
    assert await opens_after_a_start()
    world.homes(world.identity.peer_id)
    assert not await opens_after_a_start()
    assert not list((tmp_path / FOLDER).iterdir())


async def test_a_running_home_node_asks_until_it_has_a_key_and_keeps_it_as_long_as_its_workload(
    scene: Scene, tmp_path: Path
) -> None:
    world, site = scene.world, scene.far
    keys = HomeKeys(tmp_path, site.identity, world.projection, site.contents, site.viewing.keys_of_homes)
    await keys.sync()
    world.homes(world.identity.peer_id, world.other.peer_id)
    world.network.kill(world.identity.peer_id)
    await keys.sync()
    world.network.revive(world.identity.peer_id)
    await keys.sync()
    (hello,) = map(envelope_of, world.projection.objects(KINDS["Workload"]))
    assert hello is not None
    later = await world.workload("later")
    await keys.sync()
    assert all(map(site.contents.lent_count, (hello, later)))
    world.forget("Workload", hello.object_id)
    await keys.sync()
    assert [bool(site.contents.lent_count(envelope)) for envelope in (hello, later)] == [False, True]


async def test_a_home_node_gets_the_key_of_a_workload_that_came_during_a_failed_pass(
    scene: Scene, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    world, site = scene.world, scene.far
    world.homes(world.identity.peer_id, world.other.peer_id)
    keys = HomeKeys(tmp_path, site.identity, world.projection, site.contents, site.viewing.keys_of_homes)
    await keys.sync()
    later = await world.workload("later")
    with monkeypatch.context() as patch:
        patch.setattr(keys, "_envelopes", Mock(side_effect=OSError("disk")))
        with pytest.raises(OSError, match="disk"):
            await keys.sync()
    await keys.sync()
    assert site.contents.lent_count(later)


async def test_a_key_that_comes_while_the_workload_is_read_still_opens_it(
    scene: Scene, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    world, site = scene.world, scene.far
    world.homes(world.identity.peer_id, world.other.peer_id)
    keys = HomeKeys(tmp_path, site.identity, world.projection, site.contents, site.viewing.keys_of_homes)
    read_notes = site.contents.notes

    async def get_keys_after_the_parts(envelope: Envelope) -> object:
        if envelope.kind == "Workload":
            await keys.sync()
        return await read_notes(envelope)

    monkeypatch.setattr(site.contents, "notes", get_keys_after_the_parts)
    assert withheld(await site.look()) == ""


async def test_a_key_that_goes_while_the_workload_is_read_leaves_it_closed(scene: Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    site = scene.far
    scene.grant(Right.VIEW)
    await site.reader.sync()
    await site.viewing.sync()
    fetch = site.contents.sealed_part

    async def lose_the_right_first(envelope: Envelope, digest: Digest) -> object:
        scene.grant(Right.NONE)
        await site.viewing.sync()
        return await fetch(envelope, digest)

    monkeypatch.setattr(site.contents, "sealed_part", lose_the_right_first)
    assert withheld(await site.look()) == "resources"
