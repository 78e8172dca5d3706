"""How much of the disk Instances hold is looked at while somebody asks, and nobody waits long for it."""

import asyncio

import pytest

from tests.doubles.clocks import LoopClock
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.errors import NotFound
from veil.host.agent.machine.disk_scans import LOOK_EVERY_S, WAIT_S, DiskScans
from veil.host.runtime.machine.disk_use import UNCOUNTABLE

pytestmark = pytest.mark.looptime


QUICK, SLOW, GONE, ENDLESS = (ReplicaKey(ObjectId(bytes(32)), Generation(1), number) for number in range(4))


class Machine:
    def __init__(self) -> None:
        self.looked: list[int] = []
        self.disk = DiskScans(self.look, LoopClock(0.0))

    async def look(self, key: ReplicaKey) -> int:
        self.looked.append(key.replica)
        if key == SLOW:
            await asyncio.sleep(20)
        if key == GONE:
            raise NotFound("it is not here")
        return UNCOUNTABLE if key == ENDLESS else 100 + key.replica


async def test_what_takes_long_is_told_next_time() -> None:
    machine, loop = Machine(), asyncio.get_running_loop()
    assert await machine.disk.held_bytes([QUICK, SLOW, GONE, ENDLESS]) == {QUICK: 100}
    assert loop.time() == pytest.approx(WAIT_S)
    assert await machine.disk.held_bytes([SLOW]) == {}
    await asyncio.sleep(20)
    assert await machine.disk.held_bytes([QUICK, SLOW]) == {QUICK: 100, SLOW: 101}
    assert sorted(machine.looked) == [0, 1, 2, 3], "nobody was looked at twice within half a minute"


async def test_it_is_looked_at_again_after_a_while_and_only_then() -> None:
    machine = Machine()
    for _ in range(3):
        await machine.disk.held_bytes([QUICK])
    await asyncio.sleep(LOOK_EVERY_S)
    assert machine.looked == [0]
    await machine.disk.held_bytes([QUICK])
    assert machine.looked == [0, 0]
