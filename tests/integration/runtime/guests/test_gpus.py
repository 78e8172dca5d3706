"""Made-up GPUs in real containers, from a CDI file to what a program sees."""

import os
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from tests.doubles.gpus import MAJOR, device, real_node, write_file
from tests.integration.runtime.guests.lender import Lender
from veil.base.types import Generation, ObjectId, ReplicaKey
from veil.errors import Conflict, ContainerFailed
from veil.host.agent.machine.gpu_inventory import find_gpus
from veil.host.agent.machine.gpus import Gpus
from veil.host.agent.plan.keys import GpuRequest
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.mounts import mount_tmpfs, unmount
from veil.host.runtime.machine.userns import FIRST
from veil.host.runtime.ports import ContainerSpec
from veil.model.wire.needs import GpuWish

pytestmark = pytest.mark.runtime

HOOK = """
cd "$(sed 's/.*"bundle":"\\([^"]*\\)".*/\\1/')" && grep -q '"rootfs"' config.json && ! grep -q "TENANT"=word config.json &&
ln -s libmade-up.so.1 rootfs/opt/libmade-up.so && echo "tenant:$TENANT" > rootfs/opt/hook-saw
"""
"""Finds the container's root through its bundle and makes a link there, as NVIDIA's hooks do."""


def describe(folder: Path, hook: str = HOOK) -> None:
    """Writes a file with two cards that only the machine's root may open."""
    (library := folder / "libmade-up.so.1").write_text("the driver")
    cards = [{"path": f"/dev/dri/card{n}", "hostPath": real_node(folder / f"card{n}", n)} for n in range(2)]
    control = {"path": "/dev/control", "hostPath": real_node(folder / "control", 9), "fileMode": 0o660, "uid": 0, "gid": 44}
    write_file(
        folder / "cdi/example.json",
        "example.com/gpu",
        *(device(str(number), card, env=[f"CARD={number}"]) for number, card in enumerate(cards)),
        device("all", *cards),
        deviceNodes=[control | {"permissions": "r"}],
        mounts=[{"hostPath": str(library), "containerPath": "/opt/libmade-up.so.1", "options": ["ro", "bind"]}],
        hooks=[{"hookName": "createContainer", "path": "/bin/sh", "args": ["sh", "-c", hook]}],
        additionalGids=[45],
    )


async def start(lender: Lender, id: str, *, guest: bool = True) -> int:
    """Starts a container with one GPU, by a node that has just restarted. Returns its pid."""

    async def create(spec: ContainerSpec) -> None:
        await lender.runtime.create(spec)

    log, key = lender.directory / id, ReplicaKey(ObjectId(id.encode().ljust(32)), Generation(1), 0)
    spec = ContainerSpec(id=id, image=BUSYBOX_IMAGE, command=("sleep", "600"), stdout=log, stderr=log)
    spec = replace(spec, guest=guest, user="1000:1000", env={"TENANT": "word", "CARD": "mine"})
    gpus = Gpus(lender.runtime, partial(find_gpus, [lender.directory / "driver/cdi"], nvml=list))
    await gpus.give(spec, GpuRequest(key, GpuWish(vendor="example.com"), 1, guest), create)
    return (await lender.runtime.start(id)).pid


@pytest.fixture
def driver(tmp_path: Path) -> Iterator[Path]:
    """A folder with nosuid and nodev, which a user namespace cannot take off."""
    (folder := tmp_path / "driver").mkdir()
    mount_tmpfs(folder, 1 << 20)
    yield folder
    unmount(folder)


@pytest.mark.parametrize("user_namespaces", [True, False])
async def test_a_container_has_its_gpu_with_the_driver_and_no_other(lender: Lender, driver: Path, user_namespaces: bool) -> None:
    describe(driver)
    await lender.runtime.close()
    await lender.connect(user_namespaces=user_namespaces)
    pid = await start(lender, "guest")
    await start(lender, "own", guest=False)
    await lender.start("none")
    assert os.stat(f"/proc/{pid}").st_uid == 1000 + (FIRST if user_namespaces else 0)
    with pytest.raises(Conflict, match="fewer free GPUs"):
        await start(lender, "third")
    for id, number in {"guest": 0, "own": 1}.items():
        assert (
            await lender.shell(id, "echo $CARD; stat -c '%n %t:%T' /dev/dri/*")
            == f"{number}\n/dev/dri/card{number} {MAJOR:x}:{number}"
        )
    assert "No such device" in await lender.shell("guest", "cat /dev/dri/card0"), "the kernel has looked for its driver"
    assert "No such device" in await lender.shell("guest", "cat /dev/control")
    assert "not permitted" in await lender.shell("guest", "echo > /dev/control")
    assert await lender.shell("guest", "cat /opt/libmade-up.so") == "the driver"
    assert await lender.shell("guest", "cat /opt/hook-saw") == "tenant:", "a hook runs outside, so it gets no tenant's variable"
    assert {"44", "45"} <= set((await lender.shell("guest", "id -G")).split())
    assert await lender.shell("guest", "cat /proc/diskstats; ls /sys/block") == ""
    assert await lender.shell("none", "ls -d /dev/dri /dev/control /opt/lib* 2>/dev/null; echo $CARD") == ""


async def test_a_hook_that_fails_keeps_the_container_from_starting(lender: Lender, driver: Path) -> None:
    describe(driver, hook="echo no driver >&2; exit 3")
    with pytest.raises(ContainerFailed, match="no driver"):
        await start(lender, "guest")
