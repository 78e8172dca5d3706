"""What containers use is measured between two looks, and only while somebody asks."""

import asyncio
from pathlib import Path

import pytest

from tests.doubles.clocks import LoopClock
from tests.doubles.runtime import FakeMachine, FakeRuntime
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.host.agent.machine.use import WINDOW_S, Measuring, Used
from veil.host.agent.plan.keys import container_id, container_labels
from veil.host.runtime.ports import ContainerSpec, Stats

pytestmark = pytest.mark.looptime

MINE, OTHER = ObjectId(b"m" * 32), ObjectId(b"o" * 32)


class Machine:
    """A container that uses half a core and the memory of its replica's number, in MiB."""

    def __init__(self, path: Path) -> None:
        self.machine = FakeMachine(LoopClock(0.0))
        self.runtime = FakeRuntime(self.machine)
        self.measuring = Measuring(self.runtime, LoopClock(0.0), "node-1")
        self._path = path

    async def run(self, of: ObjectId, replica: int, *, node: str = "node-1") -> str:
        key = ReplicaKey(of, Generation(1), replica)
        labels = container_labels(key, "main", node=node, grace_s=1, spec_digest="")
        id = container_id(key, "main") + node
        spec = ContainerSpec(id=id, image="busybox", stdout=self._path / "out", stderr=self._path / "err", labels=labels)
        await self.runtime.pull("busybox")
        await self.runtime.create(spec)
        await self.runtime.start(id)
        self.tell(id, replica)
        return id

    def tell(self, id: str, replica: int) -> None:
        """What the runtime says from now on, twice a second."""
        loop = asyncio.get_running_loop()
        self.machine.usage[id] = Stats(cpu_seconds=loop.time() / 2, memory_bytes=replica << 20, pids=1)
        loop.call_later(0.5, self.tell, id, replica)


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def used(replica: int) -> Used:
    """Now: it has used half of the time since the loop began."""
    return Used(
        ReplicaKey(MINE, Generation(1), replica), "main", 500, replica << 20, 500 * int(asyncio.get_running_loop().time())
    )


async def test_only_what_is_asked_for_and_runs_here_is_measured(machine: Machine) -> None:
    await machine.run(MINE, 1)
    await machine.run(MINE, 2)
    await machine.run(OTHER, 3)
    await machine.run(MINE, 4, node="node-2")
    ended = await machine.run(MINE, 5)
    await machine.runtime.stop(ended)
    began_s = asyncio.get_running_loop().time()
    assert sorted(await machine.measuring.used({MINE})) == [used(1), used(2)]
    assert asyncio.get_running_loop().time() - began_s == pytest.approx(WINDOW_S)


async def test_who_asks_again_soon_waits_for_nothing(machine: Machine) -> None:
    await machine.run(MINE, 1)
    await machine.measuring.used({MINE})
    await asyncio.sleep(3)
    began_s = asyncio.get_running_loop().time()
    assert await machine.measuring.used({MINE}) == [used(1)]
    assert asyncio.get_running_loop().time() == began_s


async def test_one_that_was_started_again_counts_from_nothing(machine: Machine) -> None:
    id = await machine.run(MINE, 1)
    await machine.measuring.used({MINE})
    await asyncio.sleep(3)
    machine.machine.usage[id] = Stats(cpu_seconds=0, memory_bytes=1, pids=1)
    (found,) = await machine.measuring.used({MINE})
    assert (found.cpu_milli, found.memory_bytes) == (0, 1)
