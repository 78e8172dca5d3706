"""Containers on gVisor's kernel: what is different from runc's. `make test-gvisor` runs the drivers' whole suite."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.integration.runtime.waiting import PATIENCE_S
from tests.waiting import until
from veil.errors import Conflict, ContainerFailed
from veil.host.runtime.classes import GVISOR_OVERHEAD_BYTES
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.devices import Devices
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.leftovers import cgroup_members, cgroup_roots
from veil.host.runtime.machine.mounts import mounts, unmount
from veil.host.runtime.machine.netns import make_namespace
from veil.host.runtime.ports import ContainerSpec, Mount

pytestmark = pytest.mark.runtime

MEMORY_BYTES = 64 << 20


@pytest.fixture
async def runtime(connect_gvisor: Callable[[], ContainerdRuntime], archive: Path) -> AsyncIterator[ContainerdRuntime]:
    one = connect_gvisor()
    await one.start_driver()
    await one.import_image(BUSYBOX_IMAGE, archive)
    try:
        yield one
    finally:
        for container in await one.list():
            await one.delete(container.id)
        await one.close()


@pytest.fixture
def spec(tmp_path: Path) -> ContainerSpec:
    return ContainerSpec(
        id="inside",
        image=BUSYBOX_IMAGE,
        command=("sh", "-c", "dmesg; cat /given/word; echo said > /given/answer; nc -l -p 80 -e true; sleep 600"),
        runtime_class="gvisor",
        memory_bytes=MEMORY_BYTES,
        stdout=tmp_path / "out",
        stderr=tmp_path / "err",
    )


async def test_a_container_has_a_kernel_of_its_own(
    runtime: ContainerdRuntime, spec: ContainerSpec, private: PrivateContainerd, tmp_path: Path
) -> None:
    """And all else that its workload was promised: its volume, its network, its limits; and it leaves nothing."""
    given, network = tmp_path / "given", tmp_path / "network"
    given.mkdir()
    (given / "word").write_text("handed in\n")
    make_namespace(network)
    try:
        await runtime.create(replace(spec, network=str(network), mounts=(Mount(source=given, destination="/given"),)))
        await runtime.start("inside")
        await until_answered(runtime)
        said = spec.stdout.read_text()
        assert "gVisor" in said
        assert "handed in" in said
        assert (given / "answer").read_text() == "said\n"
        inside = await runtime.exec("inside", ["uname", "-r"])
        assert inside.output.decode().strip() != os.uname().release
        assert memory_limit(f"{private.cgroup_parent}/inside") == MEMORY_BYTES + GVISOR_OVERHEAD_BYTES
        assert await runtime.missing_limits() in ({}, {"inside": ["swap"]}), "only a node takes swap away"
        await runtime.delete("inside")
        assert cgroup_members(private.cgroup_parent) == []
        assert not [point for point, _ in mounts() if "inside" in point.parts]
    finally:
        unmount(network)


async def test_what_it_does_not_have_is_refused_by_name(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    with pytest.raises(Conflict, match="gvisor gives containers no GPU"):
        await runtime.create(replace(spec, devices=Devices()))
    with pytest.raises(ContainerFailed, match="no runtime class kata"):
        await runtime.create(replace(spec, runtime_class="kata"))
    assert await runtime.list() == []


async def test_who_takes_more_memory_than_allowed_is_ended(runtime: ContainerdRuntime, spec: ContainerSpec) -> None:
    greedy = ("sh", "-c", "head -c 90000000 /dev/zero | tail -c 80000000")
    await runtime.create(replace(spec, command=greedy, memory_bytes=8 << 20))
    await runtime.start("inside")
    async with asyncio.timeout(60):
        while (ended := await runtime.state("inside")).exit_code is None:
            await asyncio.sleep(0.05)
    assert ended.exit_code == 137


async def until_answered(runtime: ContainerdRuntime) -> None:
    """As a probe is: through a socket in the container's network."""

    async def connects() -> object:
        with await runtime.open_socket("inside") as made:
            await asyncio.get_running_loop().sock_connect(made, ("127.0.0.1", 80))
        return True

    await until(connects, PATIENCE_S, every_s=0.05, despite=(ConnectionRefusedError,))


def memory_limit(cgroup: str) -> int:
    files = [root / cgroup.lstrip("/") / name for root in cgroup_roots() for name in ("memory.max", "memory.limit_in_bytes")]
    return int(next(file for file in files if file.exists()).read_text())
