"""Two lenders run a namespace whose only home node goes off. All three are the committee, with a threshold of two."""

import asyncio
from functools import partial
from ipaddress import IPv4Address
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from tests.doubles.clocks import LoopClock
from tests.doubles.holders import admitted
from tests.doubles.mesh.serving import unchecked
from tests.unit.node.peers.names_scene import READY, SPACE, Scene
from tests.unit.node.world import HELLO, World
from tests.unit.secrecy.access.whole_node import bound
from veil.base.identity import Identity
from veil.base.types import ReplicaKey
from veil.cluster.mesh.ports import PeerState
from veil.errors import Forbidden
from veil.host.services.carrier.incoming import Incoming
from veil.host.services.carrier.lookups import Lookups
from veil.host.services.carrier.outgoing import Outgoing
from veil.host.services.client_addresses import PodEnd
from veil.host.services.state import ServedInstance
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import object_id
from veil.model.wire.peers.services import NAMES_DEPOSIT, STANDBY_NAMES, NamesDeposit, StandbyAnswer
from veil.model.wire.peers.status import StatusRecord
from veil.model.wire.placement.rounds import InstanceStatus, Renew
from veil.model.wire.policy import DAY_S
from veil.node.homes.capability import LISTEN_MAX_S, StartListening
from veil.node.homes.committee import CommitteeLink, ShareHolders
from veil.node.homes.deposits import NameDeposits
from veil.node.homes.keeper import FOLDER, NamesKeeper
from veil.node.homes.standby import ask_committee
from veil.node.peers.services import PERIOD_S, RETURN_S

pytestmark = pytest.mark.looptime

ADDRESS = "10.88.0.2"


class Lender:
    """Its gate admits every record: ``tests/unit/node/lying`` has the real one."""

    def __init__(self, scene, name):
        self.scene, self.name, self.identity = scene, name, Identity.generate()
        self.peer, self.records = self.identity.peer_id, ()
        self.mesh = scene.world.network.mesh(self.peer)
        scene.world.register(self.identity, name=name)

    def start(self):
        scene, own = self.scene, World()
        self.directory = scene.site(self.identity, self.mesh, self.name, own.store, own.reports)
        self.keeper = NamesKeeper(
            scene.directory / self.name,
            self.mesh,
            scene.world.projection,
            LoopClock(),
            lambda _, record: admitted(record.report.bound),
        )
        for protocol, handler in self.keeper.handlers.items():
            self.mesh.serve(protocol, handler)
        link = CommitteeLink(self.mesh, lambda: scene.committee, self.keeper.handlers)
        self.directory.ask_committee = partial(ask_committee, link, lambda _: self.records)

    def run(self, replica, status=READY):
        self.records = (StatusRecord(number=1, report=Renew(bound(self.peer, replica), status)),)
        key = ReplicaKey(HELLO, 1, replica).text
        served = ServedInstance(address=ADDRESS, namespace="default", names=("pod", "hello"), own=False, instance=key)
        self.directory._carrier.tell([served])

    def lookups(self):
        return Lookups(self.scene.state(self.name))

    async def reaches(self, other):
        """True if a connection to the Service gets through both carriers to the replica of ``other``."""
        lookups, connections = self.lookups(), AsyncMock()
        goal = lookups.goal(lookups.asker(ADDRESS), lookups.state.addresses.get("default/tapir", ""), 80)
        targets = [target for target in goal.targets(80) if target.peer == other.peer] if goal else []
        if not targets or lookups.address_of(other.peer) is None:
            return False
        await Outgoing(self.identity, self.lookups, connections).open_at(lookups, targets[0], goal.source)
        try:
            request = connections.open.call_args.args[1]
            _, end, port, _ = Incoming(other.identity, other.lookups)._admit(request, IPv4Address(ADDRESS), lambda _: None)
        except Forbidden:
            return False
        return (end(), port) == (PodEnd(ADDRESS), 5432)


class Outage(Scene):
    async def begin(self, allowed="hello", selector=None):
        """The lenders get their replicas only after the home node has gone."""
        self.lab, self.city = Lender(self, "lab"), Lender(self, "city")
        self.committee = ShareHolders((self.world.identity.peer_id, self.lab.peer, self.city.peer), 2)
        for mesh in (self.world.mesh, self.lab.mesh, self.city.mesh):
            await mesh.start()
            mesh.allow(dict.fromkeys(self.committee.members, ()))
            self.world.network.set_state(mesh.peer_id, PeerState.ALIVE)
        self.lab.start()
        self.city.start()
        self.put("Service", "tapir", {"selector": selector or {"app": "hello"}, "ports": [{"port": 80, "targetPort": 5432}]})
        rule = {"from": [{"podSelector": {"matchLabels": {"app": allowed}}}]}
        self.put("NetworkPolicy", "only", {"podSelector": {}, "ingress": [rule]})
        link = CommitteeLink(self.world.mesh, lambda: self.committee, {NAMES_DEPOSIT: AsyncMock()})
        self.deposits = NameDeposits(link, LoopClock(), lambda: {SPACE: self.home.standby_names(SPACE)})
        await self.deposits.sync()
        self.world.network.set_state(self.world.identity.peer_id, PeerState.DEAD)
        self.lab.run(0)
        self.city.run(1)
        await self.turns(4)
        return self.lab, self.city

    async def turns(self, count):
        for _ in range(count):
            await asyncio.sleep(PERIOD_S)
            await self.lab.directory.sync()
            await self.city.directory.sync()


@pytest.fixture
async def scene(tmp_path, monkeypatch):
    for module in ("incoming", "outgoing"):
        monkeypatch.setattr(f"veil.host.services.carrier.{module}.time", AsyncMock(time=LoopClock().now_s))
    return await Outage(tmp_path).start()


@pytest.mark.long(in_ci=True)
async def test_replicas_that_have_moved_serve_each_other_for_three_days_and_after_restarts(scene):
    lab, city = await scene.begin()
    for hour in range(3 * 24):
        await asyncio.sleep(3500)
        if hour % 10 == 0:
            lab.start()
        for _ in range(4):
            await scene.turns(1)
            assert await lab.reaches(city), hour
            assert await city.reaches(lab), hour
        await asyncio.sleep(100 - 4 * PERIOD_S)


async def test_names_follow_a_container_that_restarts(scene):
    lab, city = await scene.begin()
    for is_ready in (False, True):
        city.run(1, replace(READY, ready=is_ready))
        await scene.turns(2)
        assert await lab.reaches(city) == is_ready


async def test_a_service_of_one_replica_leads_to_no_other(scene):
    lab, city = await scene.begin(selector={"veil.dev/replica": "1"})
    (service,) = (service for service in lab.lookups().state.services if service.name == "tapir")
    assert [replica.peer for replica in service.workloads[0].ready] == [city.peer]


async def test_network_policies_hold(scene):
    lab, city = await scene.begin(allowed="another")
    assert "default/tapir" in lab.lookups().state.addresses
    assert not await lab.reaches(city)


async def test_a_former_holder_is_refused(scene):
    lab, city = await scene.begin()
    lab.records = ()
    await scene.turns(6)
    assert not await lab.reaches(city)


async def test_the_committees_word_expires(scene):
    lab, city = await scene.begin()
    scene.committee = None
    await asyncio.sleep(DAY_S / 12)
    await scene.turns(1)
    assert not await lab.reaches(city)


async def test_tickets_take_over_without_a_gap_when_the_home_node_is_back(scene):
    lab, city = await scene.begin()
    scene.world.network.set_state(scene.world.identity.peer_id, PeerState.ALIVE)
    scene.ready(0, lab.peer)
    scene.ready(1, city.peer)
    await city.directory.sync()
    assert await lab.reaches(city)
    await asyncio.sleep(RETURN_S + 1)
    await city.directory.sync()
    assert not await lab.reaches(city)
    await lab.directory.sync()
    assert await lab.reaches(city)


async def test_a_home_node_that_is_back_says_nothing_until_it_has_heard_all_holders(scene):
    lab, city = await scene.begin()
    scene.world.network.set_state(scene.world.identity.peer_id, PeerState.ALIVE)
    scene.ready(0, lab.peer)
    listening = StartListening(LoopClock(), PERIOD_S)
    for turn in range(20):
        scene.home.is_listening = listening.must_wait(can_admit=turn >= 15)
        if turn == 16:
            scene.ready(1, city.peer)
        await scene.turns(1)
        assert await lab.reaches(city), turn
    assert not scene.home.is_listening


async def test_a_home_node_without_chain_or_keys_answers_in_the_end():
    listening = StartListening(LoopClock(), PERIOD_S)
    await asyncio.sleep(LISTEN_MAX_S)
    assert not listening.must_wait(can_admit=False)


async def test_one_member_reads_no_name_and_invents_no_holder(scene):
    lab, city = await scene.begin()
    assert not any(b"tapir" in passage.payload for passage in scene.world.network.passed)

    async def lie(sender, payload):
        answer = decode(await city.keeper.handlers[STANDBY_NAMES](sender, payload), StandbyAnswer)
        invented = replace(answer.replicas[0], peer=scene.world.other.peer_id)
        return encode(replace(answer, replicas=(*answer.replicas, invented, invented)))

    city.mesh.serve(STANDBY_NAMES, unchecked(lie))
    await scene.turns(1)
    assert set(lab.lookups().space(SPACE).holders) == {lab.peer, city.peer}
    with pytest.raises(Forbidden):
        await lab.keeper.handlers[NAMES_DEPOSIT](city.peer, encode(NamesDeposit(SPACE, b"", 1, b"")))


async def test_a_deposit_changes_with_the_names_alone_and_ends_with_its_namespace(scene):
    lab, _ = await scene.begin()
    scene.world.network.set_state(scene.world.identity.peer_id, PeerState.ALIVE)
    await lab.keeper.sweep()
    (path,) = (scene.directory / "lab" / FOLDER).iterdir()
    before = path.read_bytes()
    scene.ready(1, lab.peer)
    await scene.deposits.sync()
    assert path.read_bytes() == before
    scene.put("Service", "second", {"selector": {"app": "hello"}, "ports": [{"port": 80}]})
    await asyncio.sleep(PERIOD_S)
    await scene.deposits.sync()
    assert path.read_bytes() != before
    scene.world.forget("Namespace", object_id("default", ""))
    await lab.keeper.sweep()
    assert not path.exists()


async def test_a_replica_that_was_scaled_away_gets_no_names_and_no_connections(scene):
    lab, city = await scene.begin()
    assert await lab.reaches(city)
    await scene.world.workload(replicas=1)
    await scene.turns(4)
    assert not await lab.reaches(city)
    assert await city.directory.ask_committee(SPACE, None) is None
    lab.run(0, InstanceStatus(phase="Running"))
    await scene.turns(4)
    assert await lab.reaches(city), "an unready claim pushes no ready replica out"
