"""Under the preset ``lan`` a replica soon shows as ready, and the times of its node's messages do not show when it became so."""

import asyncio
from dataclasses import replace
from itertools import pairwise

import pytest

from tests.unit.secrecy.placement.shares.lending_world import LendingWorld
from tests.unit.secrecy.placement.simulator.cluster import Cluster
from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures
from tests.unit.secrecy.placement.simulator.fencing import LOOK_S
from tests.unit.secrecy.placement.simulator.nodes import SMALL
from veil.model.wire.peers.status import STATUS
from veil.model.wire.placement.rounds import InstanceStatus
from veil.secrecy.placement.effects import SendStatus
from veil.secrecy.placement.settings import LAN, for_small_member
from veil.secrecy.placement.status.batches import PACE

SETTINGS = replace(LAN, finality="latest", cover_tick_s=0.0)
WITHOUT_BEATS = replace(SETTINGS, start_beats=())
TINY = replace(SMALL, cpu_milli=100, memory_bytes=1 << 28)
BEATS_END_S = LAN.start_beats[-1][0]
READY = InstanceStatus(phase="Running", ready=True)


@pytest.fixture(autouse=True)
def _cheap(request, monkeypatch):
    if not request.node.get_closest_marker("looptime"):  # the services' chain checks real signatures
        use_cheap_signatures(monkeypatch)


class Starting(LendingWorld):
    """Node 0 is the home node. Messages take a fixed time, so that two histories differ only in what the test does."""

    def __init__(self, settings=SETTINGS):
        self.line = []
        """The time, sender, receiver and kind of all that went from one node to another."""
        super().__init__(settings=settings, block_s=0.4, evaluation_s=(0.6, 0.8))
        self.pass_s(settings.lease_s + settings.renew_s)

    def travel_s(self):
        return 0.01

    def perform(self, node, effects):
        for effect in effects:
            if getattr(effect, "peer", node.peer) != node.peer:
                self.line.append((self.now, node.number, effect.peer, type(effect)))
        super().perform(node, effects)

    def start_replica(self, team, ready_after_s):
        """Returns a replica on the node ``team``, at the moment at which its container becomes ready."""
        self.ready = False
        self.submit(team, "web", 1, TINY)
        self.until(lambda: self.runs[team], 30)
        self.pass_s(ready_after_s)
        self.ready = True
        (key,) = self.runs[team]
        self.nodes[team].core.status_changed(key, READY)
        return key

    def until_shown_s(self, key):
        began_s = self.now
        while not self.nodes[0].reports.shown[key][0].ready:
            assert self.now - began_s < LAN.lease_s
            self.pass_s(0.01)
        return self.now - began_s


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize(("ready_after_s", "beat_s"), [(0.6, 0.25), (2.0, 0.25), (5.1, 1.0), (11.0, 1.0), (20.0, LAN.renew_s)])
def test_another_node_shows_a_replica_as_ready_within_a_beat(ready_after_s, beat_s):
    world = Starting()
    assert world.until_shown_s(world.start_replica(1, ready_after_s)) <= beat_s + LAN.tick_s + 0.02


@pytest.mark.simulation(in_ci=True)
@pytest.mark.parametrize("ready_after_s", [20.0, 22.5])
def test_the_holder_itself_shows_it_at_once(ready_after_s):
    world = Starting()
    assert world.until_shown_s(world.start_replica(0, ready_after_s)) <= LAN.tick_s + 0.01


def end_at_home(name):
    """Ends a replica on the home node. Returns the number of its coordinator, and after how long each node has heard the end."""
    world = Starting()
    workload = world.submit(0, name, 1, TINY)
    world.until(lambda: world.runs[0], 30)
    world.pass_s(20)
    (key,) = world.runs[0]
    world.look = lambda: None  # the agents say nothing more
    world.pass_s(LOOK_S)
    world.nodes[0].core.status_changed(key, InstanceStatus(phase="Succeeded"))
    began_s = world.now
    heard_s = {}
    while len(heard_s) < len(world.nodes):
        assert world.now - began_s < LAN.lease_s
        world.pass_s(0.01)
        for node in world.nodes:
            if node.core.leases.get(key).status.has_ended:
                heard_s.setdefault(node.number, world.now - began_s)
    return world.coordinator_of(workload).number, heard_s


@pytest.mark.long(in_ci=True)
def test_a_home_node_does_not_hear_an_end_before_the_coordinator():
    heard_s = dict(map(end_at_home, "abcde"))
    assert heard_s.pop(0)[0] <= LAN.tick_s + 0.01, "it coordinates itself"
    assert heard_s
    assert all(times_s[coordinator] - times_s[0] < 0.05 for coordinator, times_s in heard_s.items())


def line_of(settings, team, ready_after_s):
    world = Starting(settings)
    world.start_replica(team, ready_after_s)
    world.pass_s(30 - ready_after_s)
    return world.line


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("team", [0, 1])
def test_the_line_is_the_same_whenever_a_container_becomes_ready(team):
    first, *others = (line_of(SETTINGS, team, ready_after_s) for ready_after_s in (0.5, 1.75, 7.25, 21.5))
    assert others == [first] * 3


@pytest.mark.long(in_ci=True)
def test_twin_that_sends_each_change_at_once():
    at_once = replace(SETTINGS, renew_on_change=True)
    assert line_of(at_once, 1, 7.25) != line_of(at_once, 1, 21.5)


@pytest.mark.long(in_ci=True)
def test_the_beats_end():
    world = Starting()
    world.start_replica(1, 0.0)
    began_s = world.now
    world.pass_s(BEATS_END_S + 4 * LAN.renew_s)
    sent_s = [at_s for at_s, *way in world.line if way == [1, world.peers[0], SendStatus] and at_s >= began_s]
    at_rest_s = [at_s for at_s in sent_s if at_s > began_s + BEATS_END_S + LAN.renew_s]
    assert len(sent_s) - len(at_rest_s) <= 28
    assert [later_s - at_s for at_s, later_s in pairwise(at_rest_s)] == pytest.approx([LAN.renew_s] * 2, abs=LAN.tick_s)


def test_each_period_divides_the_next_and_a_small_member_has_none():
    periods_s = [*(period_s for _, period_s in LAN.start_beats), LAN.renew_s]
    assert all(longer_s % period_s == 0 for period_s, longer_s in pairwise(periods_s))
    assert periods_s[0] >= max(PACE.apart_s, PACE.patience_s), "or two beats would share a batch"
    assert for_small_member(LAN).start_beats == ()


def rollout_s(settings):
    world = Starting(settings)
    world.settle(world.submit(0, "web", 10, TINY), 120)
    return world.settle(world.submit(0, "web", 10, TINY), 300)


@pytest.mark.long(in_ci=True)
def test_a_rollout_does_not_take_a_renewal_for_each_replica():
    with_s, without_s = rollout_s(SETTINGS), rollout_s(WITHOUT_BEATS)
    print(f"10 replicas, one at a time: {with_s} s, and {without_s} s without the beats")
    assert with_s < 20 < 40 < without_s


@pytest.mark.looptime
@pytest.mark.long(in_ci=True)
async def test_the_service_sends_on_the_beat_however_recently_a_status_changed(tmp_path):
    loop = asyncio.get_running_loop()
    async with Cluster(tmp_path, settings=SETTINGS) as cluster:
        await cluster.all_bound(await cluster.apply("web", 1))
        (holder,) = (member for member in cluster.members if member.held())
        receiver = next(peer for peer in cluster.peers if peer != holder.peer)
        request = holder.mesh.request
        sent_s = []

        async def timed(peer, protocol, *arguments, **options):
            if (peer, protocol) == (receiver, STATUS):
                sent_s.append(loop.time())
            return await request(peer, protocol, *arguments, **options)

        await asyncio.sleep(0.5)
        holder.mesh.request = timed
        for change in range(20):
            await asyncio.sleep(1.37)
            holder.service.status_changed(*holder.held(), InstanceStatus(phase="Running", ready=change % 2 == 0))
    assert {round(later_s - at_s, 2) for at_s, later_s in pairwise(sent_s)} >= {0.25, 1.0, LAN.renew_s}
    assert {round((at_s - sent_s[0]) * 100) % 25 for at_s in sent_s} == {0}
