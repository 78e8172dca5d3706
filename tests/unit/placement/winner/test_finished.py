"""A replica whose work is done stays on its node for its log, and others can have its room."""

import asyncio

import pytest

from tests.unit.placement.simulator.cluster import Cluster
from veil.wire.placement.rounds import InstanceStatus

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
