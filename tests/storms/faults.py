"""What can go wrong with a machine or with the chain. Each fault undoes itself after its time, or when the storm is over."""

import asyncio
import signal
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from random import Random

from tests.storms.cluster import Cluster
from tests.storms.figures import Figures
from tests.storms.judge import Possible, is_missed
from tests.storms.kernel import Replica
from tests.storms.machine import PARTS, Machine
from tests.storms.watch import Watch
from veil.host.runtime.machine.detached import ProcessId
from veil.host.runtime.machine.leftovers import KILL_DEADLINE_S, cgroup_members

CHAIN = "chain"
"""The name of the chain's machine, where faults have names of machines."""

BRIEF_S = (3.0, 30.0)
"""Shorter and longer than a node needs to notice."""

DRAIN_S = 30


@dataclass(frozen=True, slots=True)
class Scene:
    """One fault's: where it happens, its own dice, and how it waits."""

    cluster: Cluster
    machine: Machine
    watch: Watch
    random: Random
    figures: Figures
    possible: Possible
    pause: Callable[[float], Awaitable[None]]
    """Returns after so many seconds, or when the storm is over."""

    def briefly(self) -> float:
        return self.random.uniform(*BRIEF_S)


@dataclass(frozen=True, slots=True)
class Fault:
    """``silences``: others may take the machine for gone. ``at``: ``any`` machine, the ``small`` one, or the ``chain``."""

    act: Callable[[Scene], Awaitable[str]]
    silences: bool = False
    at: str = "any"

    @property
    def name(self) -> str:
        return self.act.__name__.replace("_", " ")


# processes


async def node_killed(scene: Scene) -> str:
    return _kill(scene.machine.process("node"))


async def mesh_killed(scene: Scene) -> str:
    return _kill(scene.machine.process("meshd"))


async def evaluator_killed(scene: Scene) -> str:
    return _kill(scene.machine.process("evald"))


async def controllers_killed(scene: Scene) -> str:
    return _kill(scene.machine.process("controllers"))


async def containerd_killed(scene: Scene) -> str:
    machine, lasts_s = scene.machine, scene.random.choice([0.0, scene.briefly()])
    machine.resting.add("containerd")
    try:
        killed = _kill(machine.process("containerd"))
        await scene.pause(lasts_s)
    finally:
        machine.resting.discard("containerd")
    return f"{killed}, down for {lasts_s:.0f} s"


async def shim_killed(scene: Scene) -> str:
    shims = scene.machine.shims()
    return _kill(scene.random.choice(shims)) if shims else "none there"


async def containers_killed(scene: Scene) -> str:
    """Some of their processes, by which some end and others are left with half of theirs."""
    processes = cgroup_members(scene.machine.containerd.cgroup_parent)
    chosen = scene.random.sample(processes, min(len(processes), scene.random.choice([1, 2, 6])))
    return ", ".join(map(_kill, chosen)) or "none there"


async def part_frozen(scene: Scene) -> str:
    part, lasts_s = scene.random.choice(["node", "containerd", *PARTS]), scene.briefly()
    process = scene.machine.process(part)
    if process is None:
        return f"{part} is not there"
    process.send(signal.SIGSTOP)
    return f"{part} {await _lasts(scene, lasts_s, lambda: process.send(signal.SIGCONT))}"


async def _lasts(scene: Scene, seconds: float, undo: Callable[[], object]) -> str:
    try:
        await scene.pause(seconds)
    finally:
        undo()
    return f"for {seconds:.0f} s"


def _kill(process: ProcessId | None) -> str:
    """It is gone when this returns."""
    if process is None or not process.send(signal.SIGKILL):
        return "not there"
    process.wait_gone_sync(KILL_DEADLINE_S)
    return f"pid {process.pid}"


# power and cables


async def power_cut(scene: Scene) -> str:
    lasts_s = scene.random.choice([scene.briefly(), 2 * scene.figures.lease_s])
    async with _without_power(scene.machine):
        await scene.pause(lasts_s)
    return f"for {lasts_s:.0f} s"


async def returned_alone(scene: Scene) -> str:
    """It loses power until others run what it ran, and comes back to the chain and to no other member."""
    machine = scene.machine
    had = scene.watch.running_on(machine.name)
    async with _without_power(scene.machine):
        waited_s = 0.0
        while waited_s < scene.figures.silence_s + 2 * scene.figures.lease_s and _left(scene, had):
            await scene.pause(1.0)
            waited_s += 1.0
        machine.cable.cut(*scene.cluster.others(machine))
    try:
        await machine.until_up()
        await scene.pause(scene.figures.lease_s)
    finally:
        machine.cable.mend()
    return f"of {len(had)} replicas {len(_left(scene, had))} were not taken over in {waited_s:.0f} s"


def _left(scene: Scene, had: set[Replica]) -> list[Replica]:
    """Those that run nowhere now, though they are still wanted."""
    look = scene.watch.look()
    return [replica for replica in had if is_missed(scene.possible, look, replica)]


async def cable_out(scene: Scene) -> str:
    return await _cut(scene)


async def mesh_cut(scene: Scene) -> str:
    """The chain is reachable, the other members are not."""
    return await _cut(scene, *scene.cluster.others(scene.machine))


async def chain_cut(scene: Scene) -> str:
    """The other members are reachable, the chain is not."""
    return await _cut(scene, scene.cluster.chain.address)


async def _cut(scene: Scene, *addresses: str) -> str:
    scene.machine.cable.cut(*addresses)
    return await _lasts(scene, scene.random.choice([scene.briefly(), scene.figures.cut_s]), scene.machine.cable.mend)


@asynccontextmanager
async def _without_power(machine: Machine) -> AsyncIterator[None]:
    await asyncio.to_thread(machine.cut_power)
    try:
        yield
    finally:
        machine.give_power()


# what is stored


async def disk_full(scene: Scene) -> str:
    scene.cluster.disk.fill()
    return await _lasts(scene, scene.briefly(), scene.cluster.disk.free)


async def image_deleted(scene: Scene) -> str:
    lasts_s = scene.briefly()
    await scene.machine.remove_image(scene.cluster.image)
    try:
        await scene.pause(lasts_s)
    finally:
        await scene.machine.import_image(scene.cluster.image, scene.cluster.archive)
    return f"for {lasts_s:.0f} s"


async def store_deleted(scene: Scene) -> str:
    """Under a running node, which dies a little later, or with it."""
    for file in scene.machine.node_directory.glob("store.db*"):
        file.unlink()
    await scene.pause(scene.random.choice([0.0, 5.0]))
    return _kill(scene.machine.process("node"))


# the chain


async def chain_paused(scene: Scene) -> str:
    scene.cluster.chain.pause()
    return await _lasts(scene, scene.briefly(), scene.cluster.chain.resume)


async def chain_restarted(scene: Scene) -> str:
    lasts_s = scene.random.choice([0.0, scene.briefly()])
    asked_s = scene.watch.now_s()
    await asyncio.to_thread(scene.cluster.chain.stop)
    ended_s = scene.watch.now_s() - asked_s
    return f"ended in {ended_s:.0f} s, down {await _lasts(scene, lasts_s, scene.cluster.chain.start)}"


# people


async def drained(scene: Scene) -> str:
    """By its operator, who takes it back into service afterwards. A drain that says it is done has left nothing there."""
    machine = scene.machine
    answer = await machine.veil("node", "drain", machine.name, "--timeout", f"{DRAIN_S}s", timeout_s=2 * DRAIN_S)
    if answer.code == 0 and (left := await _still_there(scene)):
        scene.watch.wrong(f"{machine.name} says that it is drained, and still runs {left}")
    for _ in range(40):
        back = await machine.veil("node", "uncordon", machine.name)
        if back.code == 0:
            return str(answer)
        await asyncio.sleep(1.0)
    scene.watch.wrong(f"{machine.name} cannot be taken back into service: {back}")
    return str(answer)


async def _still_there(scene: Scene) -> list[str]:
    """In two looks, because the first one may meet a process that is just ending."""
    scene.watch.look()
    before = scene.watch.running_on(scene.machine.name)
    await asyncio.sleep(1.0)
    scene.watch.look()
    return sorted(replica.instance for replica in before & scene.watch.running_on(scene.machine.name))


FAULTS = (
    Fault(node_killed, silences=True),
    Fault(mesh_killed, silences=True),
    Fault(evaluator_killed),
    Fault(controllers_killed),
    Fault(containerd_killed),
    Fault(shim_killed),
    Fault(containers_killed),
    Fault(part_frozen, silences=True),
    Fault(power_cut, silences=True),
    Fault(returned_alone, silences=True),
    Fault(cable_out, silences=True),
    Fault(mesh_cut, silences=True),
    Fault(chain_cut, silences=True),
    Fault(disk_full, silences=True, at="small"),
    Fault(image_deleted),
    Fault(store_deleted, silences=True),
    Fault(chain_paused, at=CHAIN),
    Fault(chain_restarted, at=CHAIN),
    Fault(drained),
)
