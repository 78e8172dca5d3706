"""A node that has a recent answer about names gets what differs, and ends with what the whole answer says."""

import asyncio
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest
from msgspec import structs

from tests.doubles.clocks import LoopClock
from tests.seeds import SEED
from tests.unit.node.peers.names_scene import READY, SPACE, WEB, Scene
from veil.base.settings.values import USUAL_POD_NETWORK
from veil.base.types import PeerId
from veil.errors import MeshUnavailable
from veil.host.services.pod_addresses import block_at
from veil.host.services.tickets import STEP_S
from veil.model.wire.codec import decode, encode
from veil.model.wire.peers.patches import patched
from veil.model.wire.peers.services import PADDED_BYTES, ServicesAnswer, ServicesPatch, ServicesQuestion, encoded_patch
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.policy import NEW_CLUSTER, write_policy
from veil.node.peers.names import LISTED_S, KnownNames
from veil.node.peers.reachability import ASK_DEADLINE_S
from veil.node.peers.services import SERVICES

pytestmark = pytest.mark.looptime

UNREADY = InstanceStatus(phase="Running")
SELECTING = {"selector": {"app": "hello"}, "ports": [{"port": 80, "targetPort": 5432}]}
TEMPLATE = {"containers": [{"name": "main", "image": "busybox", "ports": [{"containerPort": 80}]}]}


class Asking:
    """Stands between the asking node and the home node: notes each answer's size, and spoils answers as ``fault`` says."""

    def __init__(self, scene: Scene) -> None:
        self.scene = scene
        self.fault = ""
        self._answers: list[tuple[str, int]] = []
        self._request = scene.world.far.request
        scene.world.far.request = self.request  # type: ignore[method-assign]
        assert scene.far._carrier is not None
        scene.far._carrier.tell([WEB])

    async def request(self, peer: PeerId, protocol: str, payload: bytes, *, deadline_s: float = 5.0) -> bytes:
        if protocol != SERVICES:
            return await self._request(peer, protocol, payload, deadline_s=deadline_s)
        raw = await self._request(peer, protocol, payload, deadline_s=deadline_s)
        self._answers.append((protocol, len(raw)))
        if self.fault == "lost":
            await asyncio.sleep(deadline_s)
            raise MeshUnavailable("no answer in time")
        if self.fault == "wrong" and (answer := decode(raw, ServicesPatch)).patch is not None:
            self.fault = ""
            return encoded_patch(structs.replace(answer.patch, steps=()), answer.ticket)
        return raw

    async def ask(self, fault: str = "") -> list[tuple[str, int]]:
        """Returns the request and the size of each answer that the home node gave."""
        self.fault, self._answers = fault, []
        await self.scene.far._ask("default")
        return self._answers

    async def check(self) -> None:
        """Compares what the node has with the answer to a node that has nothing."""
        question = encode(ServicesQuestion(namespace=SPACE))
        answer = decode(await self._request(self.scene.world.identity.peer_id, SERVICES, question), ServicesPatch)
        whole = decode(patched(b"", answer.patch), ServicesAnswer)
        heard, policies = self.scene.far._answers["default"], encode(whole.policies) if whole.policies else b""
        assert (heard.services, heard.policies, heard.ticket) == (whole.services, policies, answer.ticket)


@pytest.fixture
async def asking(tmp_path: Path) -> Asking:
    return Asking(await Scene(tmp_path).start())


async def change(scene: Scene, dice: Random) -> None:
    world, name = scene.world, dice.choice(["a", "hello", "m", "z"])
    match dice.randrange(9):
        case 0 | 1 | 2:
            peer = dice.choice([world.identity.peer_id, world.other.peer_id])
            scene.ready(dice.randint(1, 2), peer, dice.choice([READY, UNREADY]))
        case 3:
            scene.put("Service", name, SELECTING | {"publishNotReadyAddresses": dice.random() < 0.5})
        case 4:
            scene.put("Workload", f"{name}-too", {"template": TEMPLATE})
        case 5:
            scene.put("NetworkPolicy", name, {"podSelector": {"matchLabels": {"app": name}}, "ingress": []})
        case 6:
            for kind, called in dice.sample([("Service", name), ("NetworkPolicy", name), ("Workload", f"{name}-too")], 2):
                world.store.delete(kind, "default", called)
        case 7:  # the home node restarts
            scene.home._names = KnownNames(world.store, world.projection, scene.reports.holders, LoopClock())
        case 8:  # another node asks
            scene.home._names.patch(SPACE, b"")
    await asyncio.sleep(dice.choice([0, LISTED_S]))


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("seed", range(8))
async def test_the_patched_answer_is_the_whole_one_whatever_happened_before(asking: Asking, seed: int) -> None:
    dice = Random(SEED + seed)
    for _ in range(40):
        for _ in range(dice.randrange(4)):
            await change(asking.scene, dice)
        answers = await asking.ask(fault := dice.choice(["", "", "", "", "lost", "wrong"]))
        assert all(size % PADDED_BYTES == 0 for _, size in answers)
        assert fault or [request for request, _ in answers] == [SERVICES], "a patch fits without the whole answer's help"
        if fault != "lost":
            await asking.check()


def relabel(scene: Scene, dice: Random) -> None:
    """Writes or deletes a Workload or a Service, of few names and labels."""
    name, labels = dice.choice("abc"), {key: dice.choice("xy") for key in dice.sample(["app", "tier"], dice.randint(1, 2))}
    metadata = {"namespace": "default", "name": name, "labels": labels}
    match dice.randrange(4):
        case 0 | 1:
            template = TEMPLATE | {"hostNetwork": dice.random() < 0.2}
            group = {"replicas": dice.randint(1, 3), "together": dice.random() < 0.5}
            scene.world.store.put({"kind": "Workload", "metadata": metadata, "spec": {"template": template} | group})
        case 2:
            scene.put("Service", name, SELECTING | {"selector": labels, "type": dice.choice(["ClusterIP", "LoadBalancer"])})
        case 3:
            scene.world.store.delete(dice.choice(["Service", "Workload"]), "default", name)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("seed", range(3))
async def test_names_and_conditions_that_follow_each_change_are_those_of_a_fresh_node(
    asking: Asking, seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("veil.node.peers.ranks.EARLY_NAMES_MAX", 4)
    monkeypatch.setattr("veil.node.peers.services.OPENED_S", -1.0)  # a fresh node would wait for its ports
    dice, scene, world = Random(SEED + seed), asking.scene, asking.scene.world
    assert scene.home._carrier is not None
    scene.home._carrier.tell([WEB])
    for step in range(50):
        relabel(scene, dice)
        await change(scene, dice)
        await asyncio.sleep(LISTED_S)
        await scene.home.sync()
        version, fresh = (
            world.store.resource_version,
            scene.site(world.identity, world.mesh, f"{step}", world.store, world.reports),
        )
        assert fresh._carrier is not None
        fresh._carrier.tell([WEB])
        await fresh.sync()
        kept, rebuilt = scene.state("home"), scene.state(f"{step}")
        assert (kept.services, kept.spaces) == (rebuilt.services, rebuilt.spaces), f"seed {SEED + seed}"
        assert dict(scene.home._tables["default"].peers) == dict(fresh._tables["default"].peers)
        assert kept.addresses.keys() >= rebuilt.addresses.keys()
        assert {name.split("/")[1] for name in kept.addresses} == {one.name for one in kept.services}
        assert scene.home._names.answer(SPACE).shared_pieces == fresh._names.answer(SPACE).shared_pieces, f"seed {SEED + seed}"
        assert world.store.resource_version == version, f"seed {SEED + seed}: a condition was outdated"


@pytest.mark.parametrize("with_policy", [False, True])
async def test_a_change_among_many_names_takes_no_more_bytes_than_none(asking: Asking, with_policy: bool) -> None:
    scene = asking.scene
    for number in range(300):
        scene.put("Workload", f"web-{number}", {"template": TEMPLATE})
    if with_policy:
        scene.put("NetworkPolicy", "closed", {"podSelector": {}, "ingress": []})
    ((_, whole),), unchanged = await asking.ask(), await asking.ask()
    assert whole > 10 * unchanged[0][1]
    scene.ready(1, scene.world.identity.peer_id)
    await asyncio.sleep(LISTED_S)
    assert await asking.ask() == unchanged == [(SERVICES, 2 * PADDED_BYTES)]
    await asking.check()


async def test_a_small_member_gets_little_padding(asking: Asking, monkeypatch: pytest.MonkeyPatch) -> None:
    projection, asker = asking.scene.world.projection, asking.scene.world.other.peer_id
    members = projection.members()
    monkeypatch.setattr(projection, "members", lambda: {**members, asker: replace(members[asker], is_small=True)})
    await asking.ask()
    ((_, size),) = await asking.ask()
    assert size < PADDED_BYTES / 2
    await asking.check()


async def test_a_silent_home_node_takes_one_deadline(asking: Asking) -> None:
    began_s = LoopClock().monotonic_s()
    assert [request for request, _ in await asking.ask("lost")] == [SERVICES]
    assert LoopClock().monotonic_s() - began_s == pytest.approx(ASK_DEADLINE_S)


async def test_a_ticket_is_renewed_while_the_names_stay(asking: Asking) -> None:
    await asking.ask()
    before = asking.scene.far._answers["default"]
    await asyncio.sleep(STEP_S)
    await asking.ask()
    after = asking.scene.far._answers["default"]
    assert after.services is before.services
    assert after.ticket not in (None, before.ticket)


async def test_a_node_that_runs_nothing_there_gets_no_patch_for_the_answer_that_it_has(asking: Asking) -> None:
    scene, world = asking.scene, asking.scene.world
    await asking.ask()
    question = encode(ServicesQuestion(namespace=SPACE, known=scene.far._answers["default"].shared_digest))
    scene.ready(0, world.identity.peer_id)
    assert await world.far.request(world.identity.peer_id, SERVICES, question) == encoded_patch(None, None)
    with pytest.raises(MeshUnavailable):
        await world.mesh.request(world.other.peer_id, SERVICES, question)


async def test_a_node_learns_the_blocks_of_the_nodes_that_run_its_namespace(asking: Asking) -> None:
    scene, home = asking.scene, asking.scene.world.identity.peer_id
    scene.world.write(lambda writer: writer.put_policy(write_policy(NEW_CLUSTER)))
    assert scene.far._carrier is not None
    scene.far._carrier.pod_network = USUAL_POD_NETWORK

    async def known() -> tuple[dict[str, bytes], list[bytes]]:
        await scene.far.sync()
        return scene.state().spaces[0].blocks, [door.peer for door in scene.state().doors]

    assert await known() == ({}, [])
    scene.ready(1, home, InstanceStatus(phase="Pending"))
    reached = {str(block_at(USUAL_POD_NETWORK, scene.world.projection.address_blocks()[home])): home}, [home]
    assert await known() == reached
    scene.far._answers.clear()
    asking.fault = "lost"
    assert await known() == reached, "after a restart without a home node"
    asking.fault = ""
    scene.ready(1, scene.world.other.peer_id)
    assert await known() == ({}, [])


async def test_names_beyond_the_limit_are_left_out_with_a_warning(
    asking: Asking, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    names = asking.scene.home._names
    known = [service.name for service in names.answer(SPACE).services]
    monkeypatch.setattr("veil.node.peers.names.SERVICES_MAX", len(known) + 1)
    for name, is_too_many in (("y", False), ("z", True)):
        asking.scene.put("Service", name, SELECTING)
        await asyncio.sleep(LISTED_S)
        assert [service.name for service in names.answer(SPACE).services] == [*known, "y"]
        assert ("namespace default has more than SERVICES_MAX" in caplog.text) == is_too_many
