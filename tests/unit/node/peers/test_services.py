"""What home nodes tell of services, to whom, and what is made of it."""

import asyncio
from pathlib import Path

import pytest

from tests.unit.node.peers.names_scene import GROUP, WEB, Scene
from tests.unit.node.world import HELLO, OPERATOR
from veil.base.types import Address
from veil.cluster.mesh.ports import PeerState
from veil.host.services.policies import policies_of
from veil.host.services.state import DIALS_OUT
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import Envelope, object_id
from veil.model.wire.peers.services import ServiceTicket
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.policy import DAY_S
from veil.model.wire.signed import Signed
from veil.node.peers.names import LISTED_S
from veil.node.peers.services import OPENED_S, TRIES_MAX

pytestmark = pytest.mark.looptime


@pytest.fixture
async def scene(tmp_path: Path) -> Scene:
    return await Scene(tmp_path).start()


async def test_the_ranks_of_a_group_have_names_before_they_run(scene: Scene) -> None:
    scene.far._store.put({"kind": "Workload", "metadata": {"namespace": "default", "name": "hello"}, "spec": GROUP})
    assert scene.far._carrier is not None
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    assert set(scene.state().addresses) == {"default/hello", *(f"default/hello/hello-{rank}" for rank in range(3))}


async def test_a_node_learns_where_the_others_of_its_namespace_are(scene: Scene) -> None:
    world = scene.world
    scene.ready(1, world.identity.peer_id)
    scene.ready(2, world.identity.peer_id, InstanceStatus(phase="Creating"))
    assert scene.far._carrier is not None
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    state = scene.state()
    (service,) = state.services
    (behind,) = service.workloads
    assert (service.name, service.ports, behind.object_id, behind.targets) == ("hello", (5432,), HELLO, (5432,))
    assert [(one.peer, one.replica) for one in behind.ready] == [(world.other.peer_id, 0), (world.identity.peer_id, 1)]
    assert set(state.members) == {world.identity.peer_id, world.other.peer_id}
    assert state.spaces[0].homes == (world.identity.peer_id,)
    assert state.spaces[0].ticket
    assert [(one.peer, one.hosts, one.port) for one in state.doors] == [(world.identity.peer_id, ("10.0.0.1",), 4002)]
    assert set(state.addresses) == {"default/hello", "default/hello/hello-0", "default/hello/hello-1"}


@pytest.mark.parametrize("home", [PeerState.ALIVE, PeerState.DEAD])
async def test_names_outlast_days_without_a_block_and_tickets_need_only_a_home_node(scene: Scene, home: PeerState) -> None:
    assert scene.far._carrier is not None
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    before = scene.state()
    scene.world.network.set_state(scene.world.identity.peer_id, home)
    await asyncio.sleep(3 * DAY_S)
    scene.ready(0, scene.world.other.peer_id)
    await scene.far.sync()
    after = scene.state()
    assert before.services
    assert (after.services, after.addresses) == (before.services, before.addresses)
    ticket = decode(decode(after.spaces[0].ticket, Signed).body, ServiceTicket)
    assert (ticket.until_s > scene.far._clock.now_s()) == (home is PeerState.ALIVE)


async def test_a_node_that_lets_nobody_in_is_named_until_it_does(scene: Scene) -> None:
    scene.ready(1, scene.world.identity.peer_id)
    scene.shut = {("10.0.0.1", 4002)}
    assert scene.far._carrier is not None
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    assert scene.reachability["far"].closed == ["home (10.0.0.1:4002)"]
    scene.shut.clear()
    await scene.far.sync()
    assert scene.reachability["far"].closed == []


async def test_a_service_for_programs_that_find_each_other_before_they_serve(scene: Scene) -> None:
    scene.ready(1, scene.world.identity.peer_id, InstanceStatus(phase="Running"))
    spec = {"selector": {"app": "hello"}, "clusterIP": "None", "publishNotReadyAddresses": True}
    scene.world.store.put({"kind": "Service", "metadata": {"namespace": "default", "name": "peers"}, "spec": spec})
    assert scene.home._carrier is not None
    scene.home._carrier.tell([WEB])
    await scene.home.sync()
    ready = {one.name: [replica.replica for replica in one.workloads[0].ready] for one in scene.state("home").services}
    assert ready == {"hello": [0], "peers": [0, 1]}


async def test_a_load_balancer_is_entered_at_home_nodes_of_its_owner_alone(scene: Scene) -> None:
    """Also where nothing of the namespace runs."""
    spec = {"type": "LoadBalancer", "selector": {"app": "hello"}, "ports": [{"port": 80, "targetPort": 5432}]}
    scene.world.store.put({"kind": "Service", "metadata": {"namespace": "default", "name": "front"}, "spec": spec})
    entrances = []
    for owner in (Address("0x" + "77" * 20), OPERATOR):
        scene.world.transfer(owner)
        await scene.home.sync()
        entrances.append({one.name: one.entrance for one in scene.state("home").services})
    assert entrances == [{}, {"front": True, "hello": False}]
    assert scene.addresses("front") == {}, "nobody listens yet"
    (scene.directory / "home" / "services.entrances").write_text("[80, 443]")
    await scene.home.sync()
    assert scene.addresses("front") == {"ingress": [{"ip": "10.0.0.1"}]}
    (scene.directory / "home" / "services.entrances").write_text("[443]")
    await scene.home.sync()
    assert scene.addresses("front") == {}, "another program took the port"


async def test_a_node_port_is_entered_there_alone(scene: Scene) -> None:
    ports = [{"port": 80, "targetPort": 5432, "nodePort": 30080}, {"port": 53, "protocol": "UDP", "nodePort": 30053}]
    spec = {"type": "NodePort", "selector": {"app": "hello"}, "ports": ports}
    scene.world.store.put({"kind": "Service", "metadata": {"namespace": "default", "name": "front"}, "spec": spec})
    await scene.home.sync()
    opened = {one.name: (one.entrance, one.node_ports) for one in scene.state("home").services}
    assert opened == {"front": (False, ((30080, 80),)), "hello": (False, ())}
    (scene.directory / "home" / "services.entrances").write_text("[80, 30080]")
    await scene.home.sync()
    assert scene.addresses("front") == {}, "only a LoadBalancer has some"


async def test_a_service_gives_another_name_and_port(scene: Scene) -> None:
    spec = {"selector": {"app": "hello"}, "ports": [{"port": 80, "targetPort": 5432}]}
    scene.world.store.put({"kind": "Service", "metadata": {"namespace": "default", "name": "front"}, "spec": spec})
    assert scene.home._carrier is not None
    scene.home._carrier.tell([WEB])
    await scene.home.sync()
    front, _ = scene.state("home").services
    assert (front.name, front.ports, front.workloads[0].object_id, front.workloads[0].targets) == ("front", (80,), HELLO, (5432,))


async def test_whether_a_name_leads_anywhere_is_told_where_it_is_known(scene: Scene) -> None:
    await scene.home.sync()
    assert scene.said("Workload", "hello") == ("True", "EndpointsReady", "1 replica takes connections")
    scene.ready(0, scene.world.other.peer_id, InstanceStatus(phase="Running"))
    await scene.home.sync()
    assert scene.said("Workload", "hello") == ("False", "NoneReady", "no replica is ready behind hello")
    since = scene.world.store.get("Workload", "default", "hello")["status"]["conditions"]
    await asyncio.sleep(100)
    await scene.home.sync()
    scene.reports.refresh_workloads()
    kept = scene.world.store.get("Workload", "default", "hello")["status"]["conditions"]
    assert [one for one in kept if one["type"] == "Reachable"] == since, "others write theirs beside it"


async def test_why_a_service_leads_nowhere(scene: Scene) -> None:
    for name, port, reason in (("good", 5432, "EndpointsReady"), ("bad", 80, "PortNotListed"), ("names", "sql", "PortNotListed")):
        scene.put("Service", name, {"selector": {"app": "hello"}, "ports": [{"port": 1, "targetPort": port}]})
        await scene.home.sync()
        await asyncio.sleep(LISTED_S)
        await scene.home.sync()
        assert scene.said("Service", name)[1] == reason
    scene.put("Service", "empty", {"selector": {"app": "x"}, "ports": [{"port": 1}]})
    await asyncio.sleep(LISTED_S)
    await scene.home.sync()
    assert scene.said("Service", "empty") == ("False", "NoneSelected", "no pods have the labels app=x")


async def test_a_taken_port_is_told_at_its_service(scene: Scene) -> None:
    """It is not said while the process has had no time to open it."""
    for name in ("first", "second"):
        spec = {"type": "LoadBalancer", "selector": {"app": "hello"}, "ports": [{"port": 80, "targetPort": 5432}]}
        scene.put("Service", name, spec)
    await scene.home.sync()
    assert scene.said("Service", "first", "EntranceOpen") == ("", "", "")
    await asyncio.sleep(OPENED_S + 1)
    await scene.home.sync()
    assert scene.said("Service", "first", "EntranceOpen")[:2] == ("False", "EntranceTaken")
    assert "used by another program" in scene.said("Service", "first", "EntranceOpen")[2]
    (scene.directory / "home" / "services.entrances").write_text("[80]")
    await scene.home.sync()
    assert scene.said("Service", "first", "EntranceOpen")[:2] == ("True", "PortsOpen")
    assert "used by Service default/first" in scene.said("Service", "second", "EntranceOpen")[2]


async def test_a_home_node_that_only_dials_out_says_that_it_has_no_entrance(scene: Scene) -> None:
    scene.put("Service", "front", {"type": "LoadBalancer", "selector": {"app": "hello"}, "ports": [{"port": 80}]})
    (scene.directory / "home" / "services.port").write_text(str(DIALS_OUT))
    await scene.home.sync()
    assert scene.said("Service", "front", "EntranceOpen")[:2] == ("False", "HomeDialsOut")


async def test_a_node_that_hears_from_no_home_node_says_so(scene: Scene) -> None:
    assert scene.far._carrier is not None
    scene.far._carrier.tell([WEB])
    scene.far._store.put(scene.world.store.get("Workload", "default", "hello"))
    await scene.far.sync()
    assert scene.said("Workload", "hello", store=scene.far._store) == ("", "", ""), "it is for home nodes to say"
    scene.world.network.set_state(scene.world.identity.peer_id, PeerState.DEAD)
    await scene.far.sync()
    assert scene.said("Workload", "hello", store=scene.far._store)[:2] == ("False", "HomesSilent")


async def test_policies_reach_whoever_runs_an_instance_and_its_firewall(scene: Scene) -> None:
    """Where the chain has some and nobody has said what they come to, nothing is allowed."""
    calls: list[bool] = []

    running = scene.far._carrier
    assert running is not None
    running.narrow = lambda: calls.append(bool(running.policies("default")))
    assert not running.policies("default")
    envelope = Envelope(kind="NetworkPolicy", namespace="default", name="closed", uid=bytes(16), template=bytes(32))
    scene.world.anchor("NetworkPolicy", object_id("default", "closed"), encode(envelope))
    assert running.policies("default").entering("hello") == ()
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    assert calls == [True]
    (space,) = scene.state().spaces
    known = policies_of(space.policies)
    assert known.entering("hello") == (), "it is on the chain, and the home node has not read it yet"
    scene.put("NetworkPolicy", "closed", {"podSelector": {"matchLabels": {"app": "other"}}, "ingress": []})
    await asyncio.sleep(LISTED_S)
    await scene.far.sync()
    known = running.policies("default")
    assert known.entering("hello") is None
    assert known.entering("new") == (), "no home node has read it for that one"
    assert known.runs(scene.world.other.peer_id, "hello")
    assert not known.runs(scene.world.identity.peer_id, "hello")
    await scene.far.sync()
    assert calls == [True, True], "only when they change"


async def test_what_is_known_holds_while_no_home_node_answers_and_over_a_restart(scene: Scene) -> None:
    assert scene.far._carrier is not None
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    before = scene.state()
    scene.world.network.set_state(scene.world.identity.peer_id, PeerState.DEAD)
    await scene.far.sync()
    assert scene.state() == before
    scene.far._carrier = CarrierSupervisor(scene.directory / "far", address="10.88.0.1", listen="0.0.0.0:0", cgroup="")
    scene.far._answers.clear()
    await scene.far.sync()
    assert (scene.state().services, scene.state().addresses) == (before.services, before.addresses)
    assert scene.state().spaces == before.spaces


async def test_a_new_namespace_is_asked_for_again_soon_but_not_for_ever(scene: Scene) -> None:
    """While its home node does not know yet that an Instance runs here."""
    scene.ready(0, scene.world.identity.peer_id)
    assert scene.far._carrier is not None
    assert not scene.far.awaits_first_answer
    scene.far._carrier.tell([WEB])
    await scene.far.sync()
    assert scene.far.awaits_first_answer
    for _ in range(TRIES_MAX):
        await scene.far.sync()
    assert not scene.far.awaits_first_answer


async def test_a_home_node_knows_without_asking(scene: Scene) -> None:
    assert scene.home._carrier is not None
    scene.home._carrier.tell([WEB])
    await scene.home.sync()
    assert [one.name for one in scene.state("home").services] == ["hello"]
    scene.home._carrier.tell([])
    await scene.home.sync()
    assert scene.state("home").services == ()
