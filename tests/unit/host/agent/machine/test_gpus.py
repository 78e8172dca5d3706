"""GPUs: which replica may have one, which container has which, and what is said where there are none."""

import itertools
import os
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.gpus import node, write_nvidia
from veil.base.types import NOTHING
from veil.errors import RuntimeUnavailable
from veil.host.agent.machine.gpu_choice import matches
from veil.host.agent.machine.gpu_inventory import Gpu, Inventory, find_gpus
from veil.host.agent.machine.gpus import LABEL_GPUS, Gpus
from veil.host.agent.machine.nvml import NvidiaCard
from veil.host.agent.plan.keys import DesiredInstance, GpuRequest
from veil.host.agent.status import GPU_UNAVAILABLE
from veil.host.runtime.ports import ContainerSpec
from veil.model.wire.needs import ContainerResources, GpuWish
from veil.model.wire.objects import Resources
from veil.node.conditions.checks import check_gpus

pytestmark = pytest.mark.looptime

A100, T4 = ("NVIDIA A100-SXM4-40GB", "40Gi"), ("Tesla T4", "15Gi")
LARGE = GpuWish(memory="20Gi")


class Machine:
    """Has the agent of ``host`` give made-up cards, and promises them as placement does."""

    def __init__(self, host: Any, folder: Path) -> None:
        self.host, self.folder = host, folder
        self.accepted: dict[int, DesiredInstance] = {}
        self.lent: int | None = None
        self.cards: list[NvidiaCard] = []
        self.restart()

    def restart(self) -> None:
        self.host.agent._executor._gpus = self.gpus = Gpus(
            self.host.runtime,
            lambda: find_gpus([self.folder], nvml=lambda: self.cards, dev=self.folder),
            promised=lambda: list(map(request_of, self.accepted.values())),
            share=lambda: None if self.lent is None else replace(NOTHING, gpu_count=self.lent),
        )

    async def has(self, *cards: tuple[str, str], **edits: Any) -> None:
        write_nvidia(self.folder, *cards, **edits)
        self.cards = [NvidiaCard(uuid=f"GPU-{minor}", name="", minor=minor, memory_bytes=0) for minor in range(len(cards))]
        await self.gpus.sync()

    def asking(self, number: int, wish: GpuWish | None = None, *, count: int = 1, own: bool = False) -> DesiredInstance:
        figures = ContainerResources(cpu_milli=50, memory_bytes=1 << 20, gpu_count=count)
        wanted: DesiredInstance = self.host.instance(number)
        return replace(wanted, own=own, resources=Resources(containers={"main": figures}, gpu=wish or GpuWish()))

    def offer(self, number: int, wish: GpuWish | None = None, **more: Any) -> bool:
        if is_accepted := self.gpus.can_promise(request_of(desired := self.asking(number, wish, **more))):
            self.accepted[number] = desired
        return is_accepted

    async def run(self, *numbers: int) -> None:
        self.host.want(*(self.accepted[number] for number in numbers))
        await self.host.until(lambda: all(self.host.status(number).phase == "Running" for number in numbers), 60)

    def spec(self, number: int) -> ContainerSpec:
        spec: ContainerSpec = self.host.machine.records[self.host.id(number)].spec
        return spec

    def given(self, number: int) -> list[str]:
        devices = self.spec(number).devices
        return [name.partition("=")[2] for name in devices.names] if devices else []


def request_of(desired: DesiredInstance) -> GpuRequest:
    return GpuRequest(desired.key, desired.resources.gpu, desired.resources.total().gpu_count, not desired.own)


@pytest.fixture
def machine(host: Any, tmp_path: Path) -> Machine:
    return Machine(host, tmp_path / "cdi")


async def test_a_container_gets_its_devices_and_those_of_the_file_once(machine: Machine) -> None:
    control = node("/dev/nvidiactl", 255, gid=44, fileMode=0o660)
    hook = {"hookName": "createContainer", "path": "/dev/null"}
    await machine.has(T4, T4, T4, deviceNodes=[control], hooks=[hook], additionalGids=[0, 7])
    assert machine.offer(1, count=2)
    machine.accepted[2] = machine.asking(2, count=0)
    await machine.run(1, 2)
    spec = machine.spec(1)
    assert spec.devices is not None
    assert [one.path for one in spec.devices.nodes] == ["/dev/nvidiactl", "/dev/nvidia0", "/dev/nvidia1"]
    assert (len(spec.devices.hooks), spec.groups, spec.env["NVIDIA_VISIBLE_DEVICES"]) == (1, (7, 44), "void")
    assert machine.spec(2).devices is None


async def test_each_gpu_goes_to_one_container_also_after_a_restart(host: Any, machine: Machine) -> None:
    await machine.has(T4, T4)
    assert [machine.offer(number) for number in (1, 2, 3)] == [True, True, False]
    await machine.run(1, 2)
    assert sorted(machine.given(1) + machine.given(2)) == ["0", "1"]
    await host.restart_agent()
    machine.restart()
    free, leaving = machine.given(2), machine.accepted.pop(2)
    await machine.gpus.sync()
    assert machine.offer(3)
    host.want(leaving, *machine.accepted.values())
    await host.until(lambda: host.status(3).reason == GPU_UNAVAILABLE)
    assert host.status(3).message == "this node has fewer free GPUs than the Pod asks for"
    await machine.run(1, 3)
    assert machine.given(3) == free


async def test_finished_work_gives_its_gpu_back_although_its_container_stays(host: Any, machine: Machine) -> None:
    await machine.has(T4)
    job = machine.asking(1)
    machine.accepted[1] = job = replace(job, spec={**job.spec, "restartPolicy": "Never"})
    await machine.run(1)
    await host.runtime.stop(host.id(1), grace_s=0)
    del machine.accepted[1]
    assert machine.offer(2)
    host.want(job, machine.accepted[2])
    await host.until(lambda: host.status(2).phase == "Running", 60)
    assert machine.given(1) == machine.given(2)
    assert not await machine.gpus.may_start(host.id(1))


async def test_a_container_of_the_last_release_keeps_its_gpu(host: Any, machine: Machine) -> None:
    await machine.has(T4, T4)
    log = machine.folder / "log"
    assert machine.offer(1)
    await machine.run(1)
    await host.runtime.create(
        ContainerSpec(id="old", image=machine.spec(1).image, stdout=log, stderr=log, labels={LABEL_GPUS: "GPU-1"})
    )
    host.want(machine.accepted[1], machine.asking(2))
    await host.until(lambda: host.status(2).reason == GPU_UNAVAILABLE)


@pytest.mark.parametrize(
    ("wish", "fits"),
    [
        (GpuWish(), True),
        (GpuWish(vendor="amd.com"), False),
        (GpuWish(model="a100"), True),
        (GpuWish(model="A10"), False),
        (GpuWish(model="H100, A100 sxm4"), True),
        (GpuWish(model="A100-PCIE"), False),
        (GpuWish(model=","), False),
        (GpuWish(memory="40Gi"), True),
        (GpuWish(memory="41Gi"), False),
        (GpuWish(memory="much"), False),
    ],
)
def test_what_a_wish_matches(wish: GpuWish, fits: bool) -> None:
    known = Gpu(name="0", vendor="nvidia.com", ids=frozenset(), model=A100[0], memory_bytes=40 << 30)
    assert matches(known, wish) is fits
    assert matches(replace(known, model="", memory_bytes=0), wish) is (wish == GpuWish()), "what is unknown is not promised"


async def test_a_replica_leaves_the_gpu_that_another_was_promised(machine: Machine) -> None:
    await machine.has(A100, T4)
    assert [machine.offer(1), machine.offer(2, LARGE)] == [True, True]
    await machine.run(1)
    await machine.run(1, 2)
    assert (machine.given(1), machine.given(2)) == (["1"], ["0"])


async def test_a_node_promises_no_gpu_that_a_container_has(machine: Machine) -> None:
    await machine.has(A100, T4)
    assert machine.offer(1)
    await machine.run(1)
    assert (machine.offer(2, LARGE), machine.offer(3)) == (False, True)


@pytest.mark.parametrize("owners", list(itertools.product([None, GpuWish(), LARGE], repeat=2)))
async def test_a_share_answers_guests_the_same_whatever_the_owner_uses(machine: Machine, owners: list[GpuWish | None]) -> None:
    machine.lent = 2
    await machine.has(T4, A100, A100, T4)
    for number, wish in enumerate(owners, 10):
        if wish is not None:
            machine.offer(number, wish, own=True)
    await machine.run(*machine.accepted)
    assert [machine.offer(1, LARGE), machine.offer(2, LARGE), machine.offer(3), machine.offer(4)] == [True, False, True, False]
    await machine.run(*machine.accepted)
    assert (machine.given(1), machine.given(3)) == (["1"], ["0"])


async def test_without_a_share_the_owner_begins_with_the_last(machine: Machine) -> None:
    await machine.has(T4, T4)
    assert machine.offer(1, own=True)
    await machine.run(1)
    assert machine.given(1) == ["1"]


async def test_a_gpu_that_another_program_computes_on_is_not_given(machine: Machine) -> None:
    await machine.has(T4, T4)
    machine.cards[0] = replace(machine.cards[0], pids=(os.getpid(),))
    await machine.gpus.sync()
    assert (machine.gpus.usable_count, machine.offer(1)) == (1, True)
    await machine.run(1)
    assert machine.given(1) == ["1"]
    machine.cards[1] = replace(machine.cards[1], pids=(os.getpid(),))
    await machine.gpus.sync()
    assert machine.gpus.usable_count == 1, "a container of ours computes on it"


async def test_a_container_that_restarts_after_an_update_of_the_driver_gets_the_new_one(host: Any, machine: Machine) -> None:
    await machine.has(T4, env=["DRIVER=1"])
    assert machine.offer(1)
    await machine.run(1)
    assert await machine.gpus.may_start(host.id(1))
    await machine.has(T4, env=["DRIVER=2"])
    await host.runtime.stop(host.id(1), grace_s=0)
    await host.until(lambda: host.count("create") == 2 and host.running(), 60)
    assert machine.spec(1).env["DRIVER"] == "2"


async def test_the_operator_reads_what_the_node_offers_and_what_to_do(machine: Machine) -> None:
    assert check_gpus(machine.gpus)[:2] == (True, "NoGpus")
    await machine.has(T4)
    assert check_gpus(machine.gpus) == (True, "Counted", "nvidia.com/gpu=0 (Tesla T4, 15Gi)")
    (machine.folder / "nvidia.json").unlink()
    (machine.folder / "nvidia0").symlink_to("/dev/null")
    await machine.gpus.sync()
    assert check_gpus(machine.gpus)[:2] == (True, "NoCdiFile")
    assert machine.offer(1)
    await machine.run(1)
    assert machine.spec(1).env["NVIDIA_VISIBLE_DEVICES"] == "GPU-0"
    machine.gpus.inventory = Inventory(problems=("a.json: it is wrong",))
    assert check_gpus(machine.gpus) == (False, "CdiInvalid", "a.json: it is wrong")


async def test_a_runtime_that_is_away_is_told_to_the_loop(host: Any, machine: Machine) -> None:
    host.machine.away()
    with pytest.raises(RuntimeUnavailable):
        await machine.has(T4)
