"""What the owner's container learns of the machine below it, and what it reads of itself instead."""

import os
import subprocess
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil
import pytest

from tests.total_memory import PRINT_TOTAL
from veil.base.concurrency.task_set import cancel_and_wait
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.cgroups import roots
from veil.host.runtime.machine.mounts import unmount_below
from veil.host.runtime.ports import ContainerSpec

pytestmark = pytest.mark.runtime


@pytest.fixture
async def runtime(runtime: ContainerdRuntime) -> AsyncIterator[ContainerdRuntime]:
    yield runtime
    await runtime.delete("it")


@pytest.fixture
def spec(tmp_path: Path) -> ContainerSpec:
    logs = {"stdout": tmp_path / "o", "stderr": tmp_path / "e"}
    return ContainerSpec(id="it", image=BUSYBOX_IMAGE, command=("sleep", "60"), memory_bytes=64 << 20, cpu_milli=500, **logs)


async def said(runtime: ContainerdRuntime, script: str) -> str:
    return (await runtime.exec("it", ["sh", "-c", script])).output.decode()


@pytest.mark.parametrize("outside", [True, False])
async def test_memory_load_and_processors_are_its_own(
    runtime: ContainerdRuntime, spec: ContainerSpec, monkeypatch: pytest.MonkeyPatch, outside: bool
) -> None:
    """Also where root inside is the machine's, after a restart, and under another limit."""
    monkeypatch.setattr(runtime, "_user_namespaces", outside)
    await runtime.create(spec)
    for _ in range(2):
        await runtime.start("it")
        assert (await said(runtime, "head -n 1 /proc/meminfo")).split()[1] == "65536"
        assert await said(runtime, "grep -c ^processor /proc/cpuinfo; cat /sys/devices/system/cpu/online") == "1\n0\n"
        assert (await said(runtime, "cat /proc/loadavg")).startswith("0.00 0.00 0.00 ")
        assert await said(runtime, "grep -c ^cpu /proc/stat") == "2\n", "one, and all together"
        assert "Read-only" in await said(runtime, "echo x > /proc/meminfo")
        assert await said(runtime, "ls /proc/pressure") == "", "its own is in its cgroup"
        await runtime.stop("it", grace_s=0)
    await runtime.start("it")
    assert runtime._views is not None
    await said(runtime, "true")
    runtime._views._loads.clear()
    runtime._views.renew()  # it counts as idle from here on
    await runtime.update("it", memory_bytes=96 << 20)
    runtime._views.renew()
    total, free, available = (await said(runtime, "head -n 3 /proc/meminfo")).split()[1::3]
    assert (total, 0 < int(free) <= int(available) < 98304) == ("98304", True)


async def test_a_renewal_during_the_start_does_not_show_the_machines_memory(
    runtime: ContainerdRuntime, spec: ContainerSpec, monkeypatch: pytest.MonkeyPatch
) -> None:
    """runc makes the cgroup first, and gives it its limits later."""
    views, create = runtime._views, runtime._tasks.create
    assert views is not None

    async def create_after_a_renewal(*arguments: Any, **options: Any) -> int:
        for root in roots():
            (root / runtime._groups.group_of(spec).lstrip("/") / spec.id).mkdir(parents=True, exist_ok=True)
        views.renew()
        return await create(*arguments, **options)

    await cancel_and_wait(runtime._renewing)
    monkeypatch.setattr(runtime._tasks, "create", create_after_a_renewal)
    await runtime.create(spec)
    await runtime.start("it")
    assert (await said(runtime, "head -n 1 /proc/meminfo")).split()[1] == "65536"


async def test_sysinfo_is_the_kernels(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await runtime.create(spec)
    await runtime.start("it")
    assert int(await said(runtime, PRINT_TOTAL)) == psutil.virtual_memory().total


async def test_the_owners_monitor_reads_the_machine(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    """GNU's `nproc`, unlike that of busybox, goes by the variable first."""
    await runtime.create(spec)
    root = Path(f"/proc/{(await runtime.start('it')).pid}/root")
    assert int(await said(runtime, "nproc")) == len(os.sched_getaffinity(0))
    assert await said(runtime, "echo $OMP_NUM_THREADS") == "1\n"
    assert os.statvfs(root).f_blocks * os.statvfs(root).f_frsize >= (await runtime.disk()).total_bytes
    idle_s = float(Path("/proc/uptime").read_text().split()[1])
    assert float((await said(runtime, "cat /proc/uptime")).split()[1]) >= idle_s
    assert set((await said(runtime, "ls /sys/class")).split()) == set(os.listdir("/sys/class"))


async def test_with_the_machines_processes_it_has_the_machines_memory(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    await runtime.create(replace(spec, host_pid=True))
    await runtime.start("it")
    assert int(await said(runtime, PRINT_TOTAL)) == psutil.virtual_memory().total


def files_with(text: str, private: PrivateContainerd) -> set[str]:
    places = [private.directory / "root", private.runc_root, f"{private.directory}/state/", private.log_file]
    search = subprocess.run(["grep", "-rlF", text, *places], capture_output=True, text=True, check=False)
    return {Path(line).name for line in search.stdout.splitlines()}


@pytest.mark.parametrize(("maker", "readable_in"), [("today", set()), ("0.8.0", {"meta.db", "config.json"})])
async def test_variables_and_arguments_reach_no_file_and_outlast_a_reboot(
    runtime: ContainerdRuntime, private: PrivateContainerd, tmp_path: Path, maker: str, readable_in: set[str]
) -> None:
    canary, log, memory = f"okapi-of-{maker}", tmp_path / "log", private.directory / "veil-launches"
    if maker == "0.8.0":
        runtime._launches.sealed = lambda spec: spec
    command = ["sh", "-c", "sleep 1000; true", canary]
    await runtime.create(
        ContainerSpec(id="kept", image=BUSYBOX_IMAGE, command=command, env={"WORD": canary}, stdout=log, stderr=log)
    )
    for has_rebooted in (False, True):
        if has_rebooted:
            unmount_below(memory)
        await runtime.start("kept")
        seen = await runtime.exec("kept", ["sh", "-c", "echo $WORD; cat /proc/1/cmdline /proc/1/environ"])
        assert seen.output.count(canary.encode()) == 3
        assert files_with(canary, private) == readable_in
        await runtime.stop("kept", grace_s=0)
    await runtime.delete("kept")
    assert not list(memory.glob("*/specs/kept"))
