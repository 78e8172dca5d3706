"""Guests have the share less what guests hold, and the owner has the rest."""

from dataclasses import replace

import pytest

from tests.unit.secrecy.placement.shares.lending_world import HALF, INSTANCES_MAX, MACHINE, LendingWorld
from tests.unit.secrecy.placement.simulator.nodes import SMALL
from veil.base.types import NOTHING, ReplicaKey
from veil.model.wire.objects import object_id

OWN, GUEST, OTHER = (object_id(f"team-{number}", "web") for number in range(3))


@pytest.fixture
def world():
    return LendingWorld()


@pytest.fixture
def rooms(world):
    return world.nodes[0].core.candidate.rooms


def fill(rooms, workload, figures=SMALL):
    """Returns how many replicas get room."""
    return sum(rooms.reserve(ReplicaKey(workload, 1, replica), figures, 60) for replica in range(40))


@pytest.mark.parametrize("order", [(OWN, GUEST), (GUEST, OWN)])
@pytest.mark.parametrize("resource", ["cpu_milli", "memory_bytes", "disk_bytes", "gpu_count", None])
def test_each_side_gets_exactly_its_half(rooms, order, resource):
    figures = replace(NOTHING, **{resource: getattr(HALF, resource)}) if resource else NOTHING
    fitting = 1 if resource else INSTANCES_MAX // 2
    assert [fill(rooms, workload, figures) for workload in (*order, OTHER)] == [fitting, fitting, 0]
    assert [fill(rooms, workload, figures) for workload in order] == [fitting, fitting], "a repeated promise replaces the first"


def test_a_quota_binds_one_organisation(world, rooms):
    world.machines[0].quotas["operator-1"] = replace(HALF, cpu_milli=SMALL.cpu_milli)
    assert (fill(rooms, GUEST), fill(rooms, OTHER)) == (1, 3)


def test_the_owner_gets_a_smaller_share_back_as_the_guests_leave(world, rooms):
    fill(rooms, GUEST)
    world.machines[0].share = SMALL
    assert (rooms.of_workload(OWN).free.cpu_milli, rooms.of_workload(GUEST).free) == (2000, NOTHING)
    world.nodes[0].capacity.release(ReplicaKey(GUEST, 1, 0))
    assert rooms.of_workload(OWN).free.cpu_milli == 2500


def test_a_share_of_nothing_admits_not_even_a_guest_that_asks_for_nothing(world, rooms):
    world.machines[0].share = NOTHING
    assert (fill(rooms, GUEST, NOTHING), rooms.of_workload(OWN).free, fill(rooms, OWN, NOTHING)) == (0, MACHINE, INSTANCES_MAX)


def test_a_node_that_gives_up_its_share_answers_guests_only_once_the_limits_apply_again(world, rooms):
    world.machines[0].share = None
    assert (rooms.of_workload(GUEST).free, fill(rooms, GUEST, NOTHING), rooms.of_workload(OWN).free) == (NOTHING, 0, MACHINE)
    world.nodes[0].view.node_rows[0] = world.row_of(0)
    assert rooms.of_workload(GUEST).free == MACHINE


def test_replicas_of_a_deleted_namespace_stay_on_their_side(rooms):
    for workload in (OWN, GUEST):
        rooms.reserve(ReplicaKey(workload, 1, 0), SMALL, 60)
    before = rooms.of_guests(), rooms.of_owner()
    rooms.local.traits = replace(rooms.local.traits, borrower=lambda workload: None)
    assert (rooms.of_guests(), rooms.of_owner()) == before
    assert rooms.of_workload(GUEST).closed
