"""A driver with a share, as a node makes it."""

import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from tests.doubles.disk_key import DISK_KEY
from tests.total_memory import PRINT_TOTAL
from veil.host.runtime.containerd.driver import Confinement, ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.cgroups import CgroupLimits
from veil.host.runtime.ports import ContainerSpec, Mount

WHOLE = CgroupLimits(memory_bytes=1 << 30, pids=4000)
SHARE = CgroupLimits(memory_bytes=768 << 20, pids=2000, cpu_milli=1000)


def machines_programs() -> list[Mount]:
    """Returns mounts with which a container runs what is installed here."""
    places = sorted(map(Path, {"/usr", "/lib", "/lib64", "/etc/alternatives", sys.base_prefix, *Path("/etc").glob("java-*")}))
    return [Mount(source=place.resolve(), destination=str(place), read_only=True) for place in places if place.exists()]


class Lender:
    def __init__(self, private: PrivateContainerd, directory: Path) -> None:
        self.private, self.directory = private, directory

    async def connect(self, share: CgroupLimits | None = SHARE, **confinement: Any) -> None:
        self.runtime = ContainerdRuntime(
            self.private.socket,
            namespace="lender",
            snapshotter=self.private.snapshotter,
            runc_root=self.private.runc_root,
            cgroup_parent=self.private.cgroup_parent,
            confinement=Confinement(
                key=DISK_KEY, **{"user_namespaces": True, "own_machines": True, "groups": True} | confinement
            ),
        )
        await self.runtime.start_driver()
        assert await self.runtime.limit(WHOLE, share) == []

    async def start(self, id: str, script: str = "exec sleep 600", **fields: Any) -> int:
        """Starts a container, a guest unless ``fields`` say otherwise, and returns its pid."""
        log = self.directory / id
        usual = {"image": BUSYBOX_IMAGE, "guest": True, "command": ("sh", "-c", script), "stdout": log, "stderr": log}
        await self.runtime.create(ContainerSpec(id=id, **usual | fields))
        return (await self.runtime.start(id)).pid

    async def shell(self, id: str, script: str) -> str:
        return (await self.runtime.exec(id, ["sh", "-c", script], max_output_bytes=64 << 20)).output.decode().strip()

    async def memory_bytes(self, id: str) -> int:
        """Returns what sysinfo(2) says in an exec."""
        return int(await self.shell(id, PRINT_TOTAL))

    def output(self, id: str) -> list[str]:
        return (self.directory / id).read_text().splitlines()


@asynccontextmanager
async def lending(private: PrivateContainerd, archive: Path, directory: Path) -> AsyncIterator[Lender]:
    lender = Lender(private, directory)
    await lender.connect()
    try:
        await lender.runtime.import_image(BUSYBOX_IMAGE, archive)
        yield lender
    finally:
        for container in await lender.runtime.list():
            await lender.runtime.delete(container.id)
        await lender.runtime.close()
