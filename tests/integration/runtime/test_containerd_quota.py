"""A container is prepared at full speed, and nothing of its image ever runs without its CPU quota: read from the kernel at the
moment before its first process is let go, whatever happened between its creation and its start."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest

from veil.host.runtime.containerd import driver
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.containerd.records import CPU_MILLI
from veil.host.runtime.containerd.spec import resources
from veil.host.runtime.containerd.tasks import spec_any
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine import leftovers
from veil.host.runtime.ports import ContainerSpec, ContainerState

pytestmark = pytest.mark.runtime

UNLIMITED = ("-1", "max")
SLEEP = ("sleep", "1000")


class Watched:
    """Drivers of one containerd, and the quota that each start found."""

    def __init__(self, private: PrivateContainerd, connect: Callable[[], ContainerdRuntime], directory: Path) -> None:
        self._private = private
        self._connect = connect
        self._directory = directory
        self.found: list[str] = []

    async def driver(self) -> ContainerdRuntime:
        """A new one, as after the node was killed."""
        runtime = self._connect()
        await runtime.start_driver()
        let_go = runtime._tasks.start

        async def start(id: str, exec_id: str = "") -> int:
            self.found.append(self.quota())
            return await let_go(id, exec_id)

        runtime._tasks.start = start  # type: ignore[method-assign]
        return runtime

    def quota(self) -> str:
        """Of the container ``one``, in microseconds of each 100,000."""
        return self._read("cpu.cfs_quota_us", "cpu.max")

    def weight(self) -> str:
        return self._read("cpu.shares", "cpu.weight")

    def weight_of_all(self) -> str:
        return self._read("cpu.shares", "cpu.weight", cgroup="")

    def _read(self, *files: str, cgroup: str = "one") -> str:
        for root in leftovers.cgroup_roots():
            for file in files:
                path = root / self._private.cgroup_parent.lstrip("/") / cgroup / file
                if path.exists():
                    return path.read_text().split()[0]
        return "no cgroup"

    def spec(self, cpu_milli: int = 10, command: tuple[str, ...] = SLEEP) -> ContainerSpec:
        out, err = self._directory / "out", self._directory / "err"
        return ContainerSpec(id="one", image=BUSYBOX_IMAGE, command=command, cpu_milli=cpu_milli, stdout=out, stderr=err)


@pytest.fixture
async def watched(
    private: PrivateContainerd, connect_containerd: Callable[[], ContainerdRuntime], archive: Path, tmp_path: Path
) -> AsyncIterator[Watched]:
    one = Watched(private, connect_containerd, tmp_path)
    runtime = await one.driver()
    await runtime.import_image(BUSYBOX_IMAGE, archive)
    yield one
    await runtime.delete("one")
    await runtime.close()


async def test_runc_works_without_the_quota_and_the_image_with_it(watched: Watched) -> None:
    runtime = await watched.driver()
    assert (await runtime.create(watched.spec())).state is ContainerState.CREATED
    assert watched.quota() in UNLIMITED
    await runtime.start("one")
    assert (watched.found, watched.quota()) == (["1000"], "1000")


@pytest.mark.parametrize("cpu_milli", [0, 250])
async def test_runc_works_with_the_weight_of_others_and_the_image_with_its_own(watched: Watched, cpu_milli: int) -> None:
    """Beside busy containers a start took up to 13 s with a small one."""
    runtime = await watched.driver()
    await runtime.create(watched.spec(cpu_milli))
    assert watched.weight() in ("1024", "100")
    await runtime.start("one")
    assert watched.weight() in {0: ("10", "1"), 250: ("256", "10")}[cpu_milli]
    assert (watched.quota() in UNLIMITED) is (cpu_milli == 0)


async def test_runc_is_not_held_back_by_the_small_weight_of_all_containers(
    watched: Watched, monkeypatch: pytest.MonkeyPatch
) -> None:
    runtime = await watched.driver()
    await runtime.create(watched.spec())  # runc makes the cgroup of all
    await runtime.delete("one")
    call, found = runtime._tasks._call, {}

    async def noted(name: str, /, **fields: Any) -> Any:
        found[name] = watched.weight_of_all()
        return await call(name, **fields)

    monkeypatch.setattr(runtime._tasks, "_call", noted)
    runtime.weight.set(25)
    try:
        await runtime.create(watched.spec())
        await runtime.start("one")
        assert found["Create"] == found["Start"] in ("1024", "100")
        assert watched.weight_of_all() in ("256", "25")
    finally:
        runtime.weight.set(100)


async def test_a_restart_in_place_has_it(watched: Watched) -> None:
    runtime = await watched.driver()
    await runtime.create(watched.spec())
    await runtime.start("one")
    await runtime.stop("one", grace_s=0)
    await runtime.start("one")
    assert watched.found == ["1000", "1000"]


@pytest.mark.parametrize("started", [False, True])
async def test_a_changed_limit_is_that_of_the_next_start(watched: Watched, started: bool) -> None:
    runtime = await watched.driver()
    await runtime.create(watched.spec())
    if started:
        await runtime.start("one")
    await runtime.update("one", cpu_milli=300)
    if started:
        assert watched.quota() == "30000"
        await runtime.stop("one", grace_s=0)
    await runtime.start("one")
    assert watched.found[-1] == "30000"


async def test_a_node_killed_between_creation_and_start(watched: Watched) -> None:
    first = await watched.driver()
    await first.create(watched.spec())
    await first.close()
    second = await watched.driver()
    (found,) = await second.list()
    assert (found.state, found.pid) == (ContainerState.CREATED, 0)
    await second.start("one")
    assert watched.found == ["1000"]


async def test_a_shim_killed_between_creation_and_start(watched: Watched, private: PrivateContainerd) -> None:
    runtime = await watched.driver()
    await runtime.create(watched.spec())
    leftovers.kill_all(private._shims())
    assert (await runtime.start("one")).state is ContainerState.RUNNING
    assert watched.found[-1] == watched.quota() == "1000"


async def test_where_cgroups_cannot_be_written_runc_sets_it(watched: Watched, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(driver, "limit_cpu", lambda cgroup, cpu_milli, request_milli: False)
    runtime = await watched.driver()
    await runtime.create(watched.spec())
    await runtime.start("one")
    assert watched.found == ["1000"]


async def test_a_container_of_the_first_release_keeps_its_quota(watched: Watched) -> None:
    """Its quota is in the specification of its record."""
    runtime = await watched.driver()
    await runtime.create(watched.spec())
    record = await runtime._get_record("one")
    spec = json.loads(record.spec.value)
    spec["linux"]["resources"] |= resources(20, 0, 0)
    await runtime._update_record("spec", id="one", spec=spec_any(spec))
    await runtime._set_labels(record, {CPU_MILLI: ""})
    await runtime.close()
    runtime = await watched.driver()
    await runtime.start("one")
    assert watched.found == ["2000"]
    await runtime.update("one", cpu_milli=40)
    await runtime.stop("one", grace_s=0)
    await runtime.start("one")
    assert watched.found == ["2000", "4000"]


async def test_a_container_that_is_never_started_leaves_nothing(watched: Watched, private: PrivateContainerd) -> None:
    runtime = await watched.driver()
    await runtime.create(watched.spec(command=("sh", "-c", "echo ran")))
    assert [task.state for task in (await runtime._tasks.list()).values()] == [ContainerState.CREATED]
    await runtime.delete("one")
    assert (watched.quota(), private._shims(), await runtime.list()) == ("no cgroup", [], [])
    assert (await asyncio.to_thread(watched.spec().stdout.read_text)) == ""
