"""Whole clusters in virtual time whose candidates send differences under pads; and nodes that use a pad twice."""

import pytest

from tests.unit.secrecy.placement.simulator.doubles import ALL_PADDED, GIB, PADDED, use_cheap_signatures
from tests.unit.secrecy.placement.simulator.nodes import HISTORIES, SMALL, TALLY, Broken, NoFaults, seeds
from tests.unit.secrecy.placement.simulator.padded import padded
from tests.unit.secrecy.placement.simulator.world import World
from veil.base.types import Figures
from veil.secrecy.placement.committee.checks import MEMBER_CHECKS, telemetry_is_fresh

pytestmark = pytest.mark.simulation

CLONED = 1


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)


def test_a_peaceful_cluster_places_everything_once_its_pads_are_held():
    world = World(1, faults=NoFaults(), quiet_at=0, encoding=PADDED)
    world.run(until_s=40, settled_s=1)
    assert all(node.core.member._pad_names or not node.core.member._telemetry for node in world.nodes)


@pytest.mark.long(in_ci=True)
def test_more_rounds_than_a_batch_has_pads():
    before = TALLY["batches of pads"]
    world = World(2, faults=NoFaults(), quiet_at=0, replicas=(1,) * 14, encoding=PADDED)
    world.run(until_s=90, settled_s=1)
    assert TALLY["batches of pads"] - before > len(world.nodes)


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("part", range(2))
def test_pads_in_a_hostile_world(part):
    """Members and candidates crash, batches get lost, everything comes late and twice."""
    for seed in seeds(max(2, HISTORIES // 5))[part::2]:
        World(seed, encoding=PADDED).run()


@pytest.mark.long(in_ci=True)
@pytest.mark.parametrize("part", range(2))
def test_demands_under_pads_in_a_hostile_world(part):
    """Winners that are not in the committee fetch the demand first, and may not get it at once."""
    for seed in seeds(max(2, HISTORIES // 5))[part::2]:
        World(seed, encoding=ALL_PADDED, workloads=padded(2, SMALL)).run()


@pytest.mark.long(in_ci=True)
def test_who_asks_another_question_than_its_workload_does_gets_no_place():
    other = Figures(cpu_milli=100, memory_bytes=GIB // 2, disk_bytes=GIB, gpu_count=0)
    workloads = padded(2, SMALL, instead=other)
    world = World(3, faults=NoFaults(), quiet_at=0, encoding=ALL_PADDED, workloads=workloads)
    world.run(until_s=20, must_settle=False)
    assert {binding.object_id for node in world.nodes for binding in node.journal.bindings.all()} == {workloads[0].id}


def cloned(node):
    """A machine whose memory was copied: from some moment on it gives pads out that it gave out before."""
    if node.number != CLONED:
        return
    take = node.core.own_pads.take
    given = []

    def again(epoch):
        pad = given[0] if given and node.world.now - node.world.began > 4.0 else take(epoch)
        given.extend([pad] if pad is not None else [])
        return pad

    node.core.own_pads.take = again


def cloned_unnoticed(node):
    cloned(node)
    node.core.member._checks = [check for check in MEMBER_CHECKS if check is not telemetry_is_fresh]


@pytest.mark.long
def test_no_member_decides_two_rounds_on_one_pad():
    found = False
    for seed in range(9, 30):  # with the same capacity free, a pad used twice is a ciphertext used twice: mostly that shows
        try:
            World(seed, customise=cloned_unnoticed, faults=NoFaults(), quiet_at=0, replicas=(1,) * 8, encoding=PADDED).run(
                until_s=40, must_settle=False
            )
        except Broken as broken:
            found = "a pad that another round used" in str(broken)
            if found:
                break
    assert found, "the broken twin is found out"
    for seed in seeds(HISTORIES // 20):
        World(seed, customise=cloned, replicas=(1,) * 8, encoding=PADDED).run(until_s=40, must_settle=False)
