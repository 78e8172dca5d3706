"""The machines of the year: what their operators type, and what happens to their power, lines and disks."""

import asyncio
import json
import os
import signal
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

from tests.organisations.founders import Founders, kill_services, service_processes
from tests.organisations.operator import Operator
from tests.organisations.reader import PATH
from veil.base.types import Obj, ObjectId
from veil.cli.registry.administration import registry
from veil.client.api import ApiClient
from veil.client.kubeconfig import KubeConfig
from veil.cluster.chain.events.history import read_registry
from veil.host.runtime.machine.leftovers import cgroup_members
from veil.host.runtime.machine.mounts import unmount_below
from veil.model.wire.objects import KINDS

DISK_BYTES = 12 << 30


class Site:
    """Is one machine of an ``organisation``. Only while it ``is_serving`` do its replicas and its failures count."""

    def __init__(self, founders: Founders, operator: Operator, organisation: str) -> None:
        self.operator = operator
        self.organisation = organisation
        self.machine = operator.machine
        self.directory = operator.machine.node_directory
        self.is_serving = False
        self._founders = founders

    async def set_up(self, programs: Path) -> None:
        """Gives the machine containerd, Veil, and a disk for the node's directory."""
        home = self.operator.home
        await self._founders.have_machines(self.operator)
        self.operator.environment = {**self.operator.environment, "VEIL_GIT_PATHS": str(home / "git")}
        self.install(programs)
        self.operator.knows(KUBECONFIG=str(self.directory / "kubeconfig"))
        await self.run(f"mkdir git $VEIL_DIR; truncate -s {DISK_BYTES} disk; mkfs.ext4 -qm0 disk; mount -o loop disk $VEIL_DIR")

    def install(self, programs: Path) -> None:
        """Makes `veil` and the services those of the release in ``programs``."""
        (folder := self.operator.home / "bin").mkdir(exist_ok=True)
        systemctl = f"{programs}/python -P {Path(__file__).with_name('systemctl.py')}"
        for name, command in (("veil", f"{programs}/veil"), ("systemctl", systemctl)):
            (folder / name).write_text(f'#!/bin/sh\nexec {command} "$@"\n')
            (folder / name).chmod(0o755)
        self.operator.environment = {**self.operator.environment, "PATH": f"{folder}:{PATH}"}

    async def run(self, script: str, timeout_s: float = 600.0) -> str:
        typed = await self.operator.types(script, timeout_s=timeout_s)
        assert typed.code == 0, f"{self.organisation}$ {script[-300:]}\n{typed.out}{typed.err}"
        return typed.out

    async def status(self) -> Obj:
        status: Obj = json.loads(await self.run("veil status -o json"))
        return status

    def api(self) -> ApiClient:
        return ApiClient(KubeConfig(server=f"unix://{self.directory / 'api.sock'}"))

    async def anchored(self, kind: str) -> set[ObjectId]:
        """Returns the objects that this machine's copy of the chain has. The node and its channel have no part in that."""

        async def read() -> set[ObjectId]:
            async with registry(self.directory, None) as chain:
                with closing(await read_registry(chain)) as projection:
                    return {row.object_id for row in projection.objects(KINDS[kind])}

        def read_there() -> set[ObjectId]:
            with self.machine.cable.wire.inside():
                return asyncio.run(read())

        return await asyncio.to_thread(read_there)

    def containers(self) -> dict[int, tuple[str, Path]]:
        """Returns the role and the root of each container that the kernel runs, by its first process."""
        containers = {}
        for process in cgroup_members(self.machine.containerd.cgroup_parent):
            folder = Path(f"/proc/{process.pid}")
            with suppress(OSError):
                role = (folder / "cmdline").read_text().rstrip("\0").rpartition("\0")[2]
                if role.startswith("year/") and "\t1\nNSpgid" in (folder / "status").read_text():
                    containers[process.pid] = role.removeprefix("year/"), folder / "root"
        return containers

    def cut_line(self) -> None:
        self.is_serving = False
        self.machine.cable.cut(*self._founders.organisations.cluster.others(self.machine))

    async def cut_power(self) -> None:
        """Kills everything at once, and tells no other machine. Files keep what was written without a sync."""
        self.cut_line()
        await asyncio.to_thread(kill_services, self.operator)
        await asyncio.to_thread(self.machine.cut_power)
        for folder in filter(Path.is_dir, self.directory.glob("*")):
            unmount_below(folder)

    async def switch_on(self) -> None:
        """Mends the line and the disk, and starts whatever does not run."""
        self.machine.cable.mend()
        self.signal_services(signal.SIGCONT)
        (self.directory / ".filling").unlink(missing_ok=True)
        await self.machine.start_containerd()
        await self.run("systemctl start veil-chain veil-node")

    def signal_services(self, number: signal.Signals, service: str = "*") -> None:
        for process in service_processes(self.operator, service):
            process.send(number)

    def fill_disk(self) -> None:
        self.is_serving = False
        with (self.directory / ".filling").open("ab") as file, suppress(OSError):
            os.posix_fallocate(file.fileno(), 0, DISK_BYTES)

    async def change_address(self, address: str) -> None:
        await self.run(f"ip address flush dev wire; ip address add {address}/16 dev wire")
        self.machine.cable.wire = replace(self.machine.cable.wire, address=address)
        self.operator.knows(ADDRESS=address)
