"""A replica whose work is done stays on its node for its log, and others can have its room."""

import asyncio

import pytest

from tests.unit.secrecy.placement.simulator.cluster import Cluster
from veil.cluster.mesh.ports import PeerState
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import Steering
from veil.secrecy.placement.rules.policies import Traits

pytestmark = pytest.mark.looptime


async def test_finished_work_takes_no_room(tmp_path):
    async with Cluster(tmp_path) as cluster:
        workload = await cluster.apply("migrate", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        (number,) = cluster.holders(key)
        member = cluster.members[number]
        member.service.status_changed(key, InstanceStatus(phase="Running", ready=True))
        assert member.capacity.free() != member.capacity.total()
        member.service.status_changed(key, InstanceStatus(phase="Succeeded"))
        assert member.capacity.free() == member.capacity.total()
        assert cluster.holders(key) == [number]
        await member.kill()
        await member.revive()
        assert member.capacity.free() != member.capacity.total(), "until its agent has looked"
        member.service.status_changed(key, InstanceStatus(phase="Succeeded"))
        assert member.capacity.free() == member.capacity.total()


@pytest.mark.long(in_ci=True)
async def test_what_ends_is_told_to_be_gone_once_nothing_of_it_runs(tmp_path):
    """Also by a coordinator that knows of it by its object alone."""
    async with Cluster(tmp_path) as cluster:
        workload = await cluster.apply("db", 1)
        await cluster.all_bound(workload)
        (key,) = cluster.keys(workload)
        (number,) = cluster.holders(key)
        member, holder = cluster.coordinator(workload), cluster.members[number]
        for one in (member, holder):
            one.controller.cancel()  # which would release it at once
        while not any(binding.state == "superseded" for binding in holder.service.bindings()):
            member.service.set_wanted([], [key])
            await asyncio.sleep(0.2)
        assert key not in member.reports.ended, "it still runs"
        holder.service.release(key)
        await cluster.until(lambda: key in member.reports.ended)


async def succeeded_on_every_node(cluster, **steering):
    """Returns a workload of two replicas that have succeeded, the first one's key, and its node."""
    workload = await cluster.apply("count", 2, steering=Steering(every_node=True, **steering))
    await cluster.all_bound(workload)
    for key in cluster.keys(workload):
        service = cluster.members[cluster.holders(key)[0]].service
        service.status_changed(key, InstanceStatus(phase="Succeeded"))
        assert service.settle_repeats() == set(), "the agent keeps its log"
    key = cluster.keys(workload)[0]
    return workload, key, cluster.members[cluster.holders(key)[0]]


@pytest.mark.long(in_ci=True)
async def test_a_node_whose_number_went_to_another_runs_no_second_time(tmp_path):
    async with Cluster(tmp_path) as cluster:
        workload, first, away = await succeeded_on_every_node(cluster)
        await away.kill()
        cluster.network.set_state(away.peer, PeerState.DEAD)  # it may be the coordinator, and then another has to stand in
        await cluster.until(lambda: set(cluster.holders(first)) - {away.number}, 300)
        await away.revive()
        await cluster.scale(workload, 3)
        third = cluster.keys(workload)[2]
        await cluster.until(lambda: cluster.holders(third) == [away.number], 300)
        assert [member.service.settle_repeats() for member in cluster.members if member is not away] == [set(), set()]
        assert away.service.settle_repeats() == {third}
        assert away.service.status_of(third).phase == "Succeeded"


@pytest.mark.long(in_ci=True)
async def test_a_node_whose_success_the_committee_remembers_stands_in_for_no_other(tmp_path):
    async with Cluster(tmp_path) as cluster:
        workload, first, member = await succeeded_on_every_node(cluster, once=True)
        member.service.release(first)
        (lacking,) = [one for one in cluster.members if one is not member and not one.held()]
        lacking.service.local.traits = Traits(accepts=lambda workload: False)
        await cluster.scale(workload, 3)
        await asyncio.sleep(60)
        assert not member.held()
