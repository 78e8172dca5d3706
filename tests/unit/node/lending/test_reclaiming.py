"""Three nodes place in earnest and in virtual time, and one takes its machine back."""

import asyncio
import time
from dataclasses import replace
from unittest.mock import Mock

import pytest

from tests.unit.node.placed import guests_in
from tests.unit.secrecy.placement.simulator.cluster import SETTINGS, SMALL, Cluster
from veil.base.types import NOTHING, rfc3339
from veil.host.lending.hours import read_hours
from veil.host.lending.terms import Terms
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.steering import place_of
from veil.node.draining import Draining
from veil.node.lending.reclaiming import LendingNode, Reclaiming
from veil.secrecy.placement.ports import Asker
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.settings import LAN

pytestmark = [pytest.mark.looptime, pytest.mark.long]

CLOSED = Terms(share=NOTHING, notice_s=20)


class Lender:
    """Adds reclaiming to a member, and stands for its agent, and for the node that gives turns."""

    verdict = "Granted"

    def __init__(self, member):
        self.member, service = member, member.service
        local = service.local
        self.guests = guests_in(member.journal_path.with_suffix(""), local.clock, member.projection)
        local.traits = replace(local.traits, accepts=self.guests.admits, terms=self.guests.admission)
        self.draining = Draining(
            service,
            name=str,
            status=lambda: "Active",
            clock=local.clock,
            guests=self.guests,
            steering=lambda workload: find_workload(local.view, workload).envelope.steering,
        )
        node = LendingNode(guests=self.guests, placement=service, draining=self.draining, meter=Mock(), busy_slots=tuple)
        self.reclaiming, self.change = Reclaiming(node), self.guests.lending.change
        for other in member.cluster.members:
            other.service.local.view.asker = lambda workload: Asker(free=True)
            other.service.local.view.home_peers = (member.cluster.peers[0],)

    async def run(self, seconds, phase="Running"):
        for _ in range(seconds):
            await asyncio.sleep(1)
            for key in self.member.held() if phase else ():
                self.member.service.status_changed(key, InstanceStatus(phase=phase, ready=True))
            await self.reclaiming.sync()
            for key in self.draining.wanting_turns():
                self.draining.apply_verdict(key, self.verdict)
            self.draining.sync(off_duty=False)

    async def restarted(self):
        await self.member.kill()
        await self.member.revive()
        return Lender(self.member)


@pytest.fixture
def cluster(tmp_path):
    """A waiting replica pauses as in a founded cluster, so only news of room brings it back soon."""
    return Cluster(tmp_path, settings=replace(SETTINGS, waiting_max_s=LAN.waiting_max_s))


async def with_database(cluster):
    lender = Lender(cluster.members[1])
    await cluster.all_bound(workload := await cluster.apply("db", 1, places=(place_of(cluster.peers[1]),)))
    await lender.run(1)
    return lender, cluster.keys(workload)[0]


@pytest.mark.long(in_ci=True)
async def test_a_guest_with_data_ends_by_its_deadline_across_a_restart_and_returns(cluster):
    async with cluster:
        lender, key = await with_database(cluster)
        lender.change(CLOSED)
        await lender.run(10)
        deadline, home = rfc3339(lender.guests.book.notices[key.text].deadline_s), cluster.members[0].reports
        status = home.shown[key][0]
        assert (status.ready, status.reason, status.message) == (True, "UnderNotice", f"its node ends it by {deadline}")
        assert "does not lend" in home.details[key].message
        lender = await lender.restarted()
        await lender.run(9)
        assert cluster.holders(key) == [1]
        await lender.run(3)
        assert cluster.holders(key) == []
        await lender.run(90)
        assert home.shown[key][0].reason == "DataStays"
        lender.change(Terms(share=SMALL))
        await lender.run(8)
        assert (cluster.holders(key), home.shown[key][0].reason) == ([1], "")


@pytest.mark.long(in_ci=True)
async def test_a_guest_moves_during_its_notice(cluster):
    async with cluster:
        await cluster.all_bound(workload := await cluster.apply("web", 1))
        (key,) = cluster.keys(workload)
        (number,) = cluster.holders(key)
        lender = Lender(cluster.members[number])
        lender.change(Terms(share=NOTHING))
        await lender.run(15)
        assert cluster.holders(key) not in ([], [number])
        assert not lender.guests.book.notices


async def test_a_refused_turn_keeps_a_guest_only_until_the_deadline(cluster):
    async with cluster:
        await cluster.all_bound(workload := await cluster.apply("web", 1))
        (key,) = cluster.keys(workload)
        (number,) = cluster.holders(key)
        lender = Lender(cluster.members[number])
        lender.verdict = "DisruptionBudget"
        lender.change(CLOSED)
        await lender.run(19)
        assert cluster.holders(key) == [number]
        await lender.run(3)
        assert number not in cluster.holders(key)


async def test_a_guest_leaves_at_closing_time_and_returns_at_opening_time(cluster):
    async with cluster:
        lender, key = await with_database(cluster)
        now_s = int(lender.guests.clock.now_s())
        closes_s = (now_s + 75) // 60 * 60
        hours = "-".join(time.strftime("%H:%M", time.localtime(at_s)) for at_s in (closes_s + 180, closes_s))
        lender.change(Terms(share=SMALL, hours=read_hours(hours), notice_s=10))
        for seconds, holders in ((closes_s - now_s - 1, [1]), (2, []), (178, []), (8, [1])):
            await lender.run(seconds)
            assert cluster.holders(key) == holders


async def test_a_stay_outlasts_a_restart_and_keeps_its_workload_away(cluster, monkeypatch):
    async with cluster:
        monkeypatch.setattr("veil.host.lending.stays.AWAY_S", 30)
        lender, key = await with_database(cluster)
        lender.change(Terms(share=SMALL, longest_stay_s=20, notice_s=5))
        await lender.run(10)
        lender = await lender.restarted()
        for seconds, holders in ((8, [1]), (3, []), (28, []), (10, [1])):
            await lender.run(seconds)
            assert cluster.holders(key) == holders


async def test_work_that_finished_while_the_node_was_off_does_not_run_again(cluster):
    async with cluster:
        lender, key = await with_database(cluster)
        lender.change(Terms(share=NOTHING, notice_s=2))
        await lender.run(1)
        lender = await lender.restarted()
        await lender.run(4, phase="")
        await lender.run(2, phase="Succeeded")
        assert (cluster.holders(key), lender.guests.book.notices) == ([1], {})
