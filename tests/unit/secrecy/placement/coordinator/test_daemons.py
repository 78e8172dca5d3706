"""A node's daemon is untouched when other nodes come and go. The controller's real plan runs beside the simulated cluster."""

from contextlib import closing
from dataclasses import replace

import pytest
from msgspec import structs

from tests.unit.model.rollout.objects import NOW, condition, instance, workload
from tests.unit.secrecy.placement.coordinator.apart_world import ApartWorld
from tests.unit.secrecy.placement.simulator.doubles import Workload, identity_of, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import SETTINGS, SMALL
from veil.base.types import ReplicaKey
from veil.model.rollout.instance import desired_and_observed
from veil.model.rollout.plan import next_step
from veil.model.rollout.status import workload_status
from veil.model.wire import compatibility
from veil.model.wire.objects import encode_envelope, read_envelope
from veil.model.wire.steering import Steering
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator import leases
from veil.secrecy.placement.coordinator.steps import selection, under_way

NODES, MEMBERS = 6, 3
LOST_S = 3 * SETTINGS.lease_s


class DaemonSet(Workload):
    def rows(self, *arguments, **more):
        row, demand = super().rows(*arguments, **more)
        envelope = structs.replace(read_envelope(row.envelope), anti_affinity=True, steering=Steering(every_node=True))
        return [replace(row, envelope=encode_envelope(envelope)), demand]


class DaemonWorld(ApartWorld):
    """``leaver`` has a low number, and neither coordinates nor holds a key. ``others`` is what the rest ran at first."""

    silent = None
    """The number of a node from which nothing gets out."""

    def __init__(self, least=compatibility.ENDORSEMENTS.since):
        self.numbers, self.spec = set(), {"everyNode": True}
        daemons = DaemonSet("web", NODES, SMALL, [identity_of(number).peer_id for number in range(MEMBERS)], 2)
        super().__init__("a" * NODES, daemons, settings=SETTINGS, least=least)
        self.wait(8)
        self.others = self.running()
        assert len(self.others) == NODES
        self.leaver = min(set(range(MEMBERS, NODES)) - {self.acting.number}, key=self.others.get)
        del self.others[self.leaver]
        self.decisions.clear()

    def wanted(self, node):
        if not (usual := super().wanted(node)):
            return []
        self.acting = node
        step = next_step(*desired_and_observed(*self.objects(), 0.0))
        self.numbers -= {int(name.rpartition("-")[2]) for name in step.remove}
        self.numbers |= {number for _, number in step.create}
        return [replace(usual[0], replica=number) for number in sorted(self.numbers)]

    def perform(self, node, effects):
        super().perform(node, [] if node.number == self.silent else effects)

    def objects(self):
        web = workload(self.workload.replicas, 1)
        web["spec"] |= self.spec
        return web, [instance(web, number, 1, **self.status_of(number)) for number in self.numbers]

    def status_of(self, number):
        status, bound = self.acting.reports.shown.get(ReplicaKey(self.workload.id, 1, number), (None, None))
        if bound is not None:
            return {"phase": "Running", "ready": True, "node": bound.leaf.peer.hex()}
        return {"phase": status.phase, "reason": status.reason} if status else {}

    def running(self):
        """The numbers that each living node runs."""
        return {node.number: [key.replica for key in node.live()] for node in self.nodes if node.core and node.live()}

    def lose(self):
        """The node ends, and keeps nothing of its replica."""
        node = self.nodes[self.leaver]
        for key in list(node.live()):
            node.core.release(key)
        self.kill(node, 1e9)

    def bring_back(self):
        self.databases[self.leaver].close()
        self.kept_down.clear()
        self.wait(1)

    def register(self, status, count):
        for node in self.nodes:
            node.view.node_rows[self.leaver] = replace(node.view.node_rows[self.leaver], status=status)
        self.scale(count)


@pytest.fixture(autouse=True)
def cheap_signatures(monkeypatch):
    use_cheap_signatures(monkeypatch)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("counted_after_s", [0, LOST_S], ids=["the count falls first", "the lease ends first"])
def test_a_node_leaves_and_joins_and_the_other_daemons_run_on(counted_after_s):
    with closing(DaemonWorld()) as world:
        world.lose()
        world.wait(counted_after_s)
        world.register("Gone", NODES - 1)
        world.wait(LOST_S)
        assert (world.running(), len(world.decisions)) == (world.others, 0)
        status = workload_status(*world.objects(), NOW)
        assert [status[name] for name in ("replicas", "readyReplicas", "updatedReplicas")] == [NODES - 1] * 3
        assert (condition(status, "Placed")[0], condition(status, "Progressing")[1]) == ("True", "Complete")
        world.bring_back()
        world.register("Active", NODES)
        world.wait(10)
        assert (world.held, len(world.decisions)) == ([1] * NODES, 1)
        assert world.others.items() < world.running().items()


@pytest.mark.long
def test_a_node_that_was_long_away_gets_its_daemon_without_a_long_pause():
    with closing(DaemonWorld()) as world:
        world.acting.core.local.settings = replace(SETTINGS, backoff_max_s=1000.0)
        world.lose()
        world.wait(90)
        assert reasons.NO_NODE_FITS in world.waiting
        world.bring_back()
        world.wait(6)
        assert (world.held, len(world.decisions)) == ([1] * NODES, 1)


@pytest.mark.long
def test_holders_follow_a_coordinator_that_ends_the_highest_numbers_as_in_0_7_0(monkeypatch):
    with closing(DaemonWorld(compatibility.DRAWS.since)) as world:
        world.lose()
        world.register("Gone", NODES - 1)
        world.wait(LOST_S)
        for module in (selection, under_way, leases):
            monkeypatch.setattr(module, "may_stay_above", lambda found: False)
        world.spec = {"together": True}  # this plan goes by number
        world.wait(LOST_S)
        assert sorted(world.running().values()) == [[number] for number in range(NODES - 1)]


@pytest.mark.long
@pytest.mark.parametrize("restarts", [True, False], ids=["it restarts", "it is cut off"])
def test_a_node_whose_high_number_was_given_up_gets_a_free_one_when_it_is_back(restarts):
    with closing(DaemonWorld()) as world:
        world.lose()
        world.register("Gone", NODES - 1)
        world.wait(LOST_S)
        away = max(world.others, key=world.others.get)
        assert world.others.pop(away) == [NODES - 1]
        assert away != world.acting.number
        if restarts:
            world.kill(world.nodes[away], world.now - world.began + 2 * LOST_S)
            world.databases[away].close()
        else:
            world.silent = away
        world.wait(2 * LOST_S)
        assert world.numbers == set(range(NODES - 1))
        world.silent = None
        world.wait(2 * LOST_S)
        assert sorted(world.running().values()) == [[number] for number in range(NODES - 1)]
        assert world.others.items() < world.running().items()
