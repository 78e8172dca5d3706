"""Lender and borrower count the same hours, and those are the hours that containers have run."""

import asyncio
import math
import random
from collections import Counter
from dataclasses import replace

import pytest

from tests.doubles.mesh.serving import unchecked
from veil.features.usage import statements
from veil.features.usage.capability import UsageCapability
from veil.features.usage.messages import STATEMENT, StatementLine, StatementQuestion, UsageStatement
from veil.host.runtime.ports import ContainerState
from veil.model.store.journal.amounts import Amounts
from veil.model.wire.codec import decode, encode
from veil.model.wire.objects import namespace_id

pytestmark = [pytest.mark.looptime, pytest.mark.long(in_ci=True)]


class History:
    """Lets things happen at random, and counts the core-seconds of the machines' containers by itself."""

    def __init__(self, world, seed):
        self.world, self.dice = world, random.Random(seed)
        self.placed, self.cores, self.truth = [], {}, Counter()

    async def wait(self, seconds):
        await asyncio.sleep(0.001)
        for node in self.world.nodes.values():
            for container, record in node.machine.records.items():
                borrower, cores = self.cores[container]
                if record.view.state is ContainerState.RUNNING and borrower != node.organisation:
                    self.truth[node.organisation, borrower] += cores * seconds
        await asyncio.sleep(seconds)

    async def start(self, namespace, name, generation=1):
        cores = self.dice.randint(1, 4)
        order, _ = await asyncio.gather(self.world.apply(namespace, name, cores, generation=generation), self.wait(0.3))
        self.cores[f"{order.key.text}-fit"] = namespace, cores
        self.place(order)

    def place(self, order, besides=None):
        node = self.dice.choice([node for node in self.world.running() if node is not besides])
        node.win(order)
        self.placed.append((node, order))

    async def step(self, number):
        dice, world = self.dice, self.world
        deed = dice.choice(["start", "job", "job", "move", "rollout", "delete", "stop", "kill", "return", "return"])
        reachable = [entry for entry in self.placed if entry[0].parts]
        if deed in ("start", "job"):
            await self.start(dice.choice(world.running()).organisation, f"w{number}")
            if deed == "job":
                await self.wait(dice.uniform(0.05, 2))
                node, order = self.placed.pop()
                node.finish(order.key)
        elif deed in ("stop", "kill") and len(world.running()) > 2:
            await dice.choice(world.running()).stop(is_killed=deed == "kill")
        elif deed == "return" and (off := [node for node in world.nodes.values() if not node.parts]):
            await dice.choice(off).start()
        elif deed in ("move", "rollout", "delete") and reachable:
            self.placed.remove(entry := dice.choice(reachable))
            await self.replace(*entry, deed if world.running(entry[1].namespace) else "move")
        await self.wait(dice.uniform(1.1, 6))

    async def replace(self, node, order, deed):
        if deed == "move":
            self.place(order, besides=node)
        elif deed == "rollout":
            await self.start(order.namespace, order.workload, order.generation + 1)
        else:
            self.world.forget("Workload", order.object_id)
        await self.wait(1)
        node.end(order.key)


@pytest.mark.parametrize("seed", range(2))
async def test_both_sides_agree_whatever_happens(world, seed, monkeypatch):
    await world.found(UsageCapability)
    monkeypatch.setattr(statements, "CHANGES_MAX", 3)
    history = History(world, seed)
    for number in range(50):
        await history.step(number)
    for node in world.nodes.values():
        if not node.parts:
            await node.start()
    await history.wait(3)
    assert len(history.truth) > 2
    for period in ((), ("130s", "47s")):
        counts = {name: await node.core_seconds(*period) for name, node in world.nodes.items()}
        for name, node in world.nodes.items():
            assert not await node.missing()
            for (side, partner), seconds in counts[name].items():
                other_side = {"lent": "borrowed", "borrowed": "lent"}[side]
                assert counts[f"{partner}-1"][other_side, node.organisation] == pytest.approx(seconds, rel=1e-4)
        for (lender, borrower), seconds in () if period else history.truth.items():
            assert counts[f"{lender}-1"]["lent", borrower] == pytest.approx(seconds, rel=0.01, abs=0.02)


async def test_a_short_job_counts_although_its_owner_is_off(world):
    await world.found(UsageCapability)
    lender, home, order = world.nodes["city-1"], world.nodes["lab-1"], await world.apply("lab", "job", 4)
    for node in world.running("lab"):
        await node.stop(is_killed=True)
    key = lender.win(order)
    await asyncio.sleep(0.25)
    lender.finish(key)
    await asyncio.sleep(10)
    await home.start()
    (row,) = (await home.usage.report("1h", "0s"))["borrowed"]
    assert [3600 * row[field] for field in ("cpuHours", "memoryGiBHours", "diskGiBHours")] == pytest.approx([1, 2, 3], rel=0.01)
    assert await home.missing() == ["lab-2"]


async def test_the_borrower_keeps_its_record_and_names_a_lender_that_is_away(world):
    await world.found(UsageCapability)
    lender, home = world.nodes["city-1"], world.nodes["lab-1"]
    lender.win(await world.apply("lab", "web", 1))
    await asyncio.sleep(80)
    await lender.stop(is_killed=True)
    await asyncio.sleep(10)
    assert 50 <= (await home.core_seconds())["borrowed", "city"] <= 80
    assert (await home.missing(), await home.missing(until="60s")) == (["city-1"], [])
    for name in ("city-1", "lab-2"):
        gone = replace(world.projection.node(world.nodes[name].peer), status="Gone")
        world.write(lambda writer, gone=gone: writer.put_node(gone))
    assert await home.missing() == ["city-1", "lab-2"]
    await asyncio.sleep(5)
    assert not await home.missing(since="2s")


@pytest.mark.parametrize(("fate", "seconds"), [("runs on", 35), ("finishes", 20), ("loses power", 10)])
async def test_a_node_s_absence_counts_for_as_long_as_the_guest_has_run(world, fate, seconds):
    await world.found(UsageCapability)
    lender = world.nodes["city-1"]
    key = lender.win(await world.apply("lab", "job", 1))
    await asyncio.sleep(10)
    await lender.stop()
    if fate == "loses power":
        lender.machine.reboot()
    await asyncio.sleep(10)
    if fate == "finishes":
        lender.finish(key)
    await asyncio.sleep(10)
    await lender.start()
    await asyncio.sleep(5)
    assert await world.nodes["lab-2"].core_seconds() == {("borrowed", "city"): pytest.approx(seconds, abs=1)}


async def test_a_lying_lender_gets_no_more_than_the_namespace_asked_for(world):
    await world.found(UsageCapability)
    liar, home, lab = world.nodes["city-1"], world.nodes["lab-1"], namespace_id("lab")

    def tell(lines, later_ms=0):
        async def serve(sender, payload):
            asked = decode(payload, StatementQuestion)
            return encode(UsageStatement(tuple(lines(asked.since_ms, asked.until_ms)), asked.until_ms + later_ms))

        liar.mesh.serve(STATEMENT, unchecked(serve))

    def line(since_ms, until_ms, cores=1e20, namespace=lab):
        return StatementLine(namespace, since_ms, until_ms, Amounts(cpu=cores, gpu=5).pack())

    tell(lambda since, until: [line(since, until), line(since, until, namespace=namespace_id("clinic"))])
    await world.apply("lab", "web", 2, replicas=3)
    await asyncio.sleep(20)
    counted = await home.core_seconds(since="3650d")
    assert counted["borrowed", "city"] <= 6 * 3600 < counted["disputed", "city"], "nothing before the hour of the first order"
    assert (await home.core_seconds("8s", "3s"))["borrowed", "city"] == pytest.approx(6 * 5, rel=0.01)
    assert (await home.usage.report("1h", "0s"))["borrowed"][0]["gpuHours"] == 0
    counted = await home.core_seconds(since="3650d")
    for lines, later_ms in (
        (lambda since, until: [line(since, until)] * 2, 0),
        (lambda since, until: [line(since - 1, until)], 0),
        (lambda since, until: [line(since, until + 1)], 1),
        (lambda since, until: [line(since, until, math.nan)], 0),
        (lambda since, until: [line(since, until, -1)], 0),
    ):
        tell(lines, later_ms)
        await asyncio.sleep(6)
        assert await home.core_seconds(since="3650d") == pytest.approx(counted)
        assert await home.missing() == ["city-1"]
