"""An agent on a private containerd, for the tests of this directory."""

import asyncio
import hashlib
import time
from collections.abc import Callable
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path
from typing import Any

from tests.doubles.disk_key import DISK_KEY
from tests.waiting import ENOUGH_S, until
from veil.base.types import Figures, Generation, LogOptions, ObjectId, ReplicaKey, SystemClock
from veil.host.agent.agent import Agent, AgentSetup
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.machine.consent import Consent
from veil.host.agent.network.networks import Networks, networks_in
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.volumes.directories import Volumes
from veil.host.agent.volumes.guest_disk import GuestDisk
from veil.host.runtime.containerd.driver import Confinement, ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.images.registries import Registries
from veil.host.runtime.ports import ContainerState
from veil.model.store.journal import Journal
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources

PLUGINS = Path("/usr/lib/cni")


def node_of(directory: Path) -> str:
    """The name of the node of one test alone, however many run on the machine."""
    return "n-" + hashlib.sha256(bytes(directory)).hexdigest()[:16]


def subnet_of(directory: Path) -> IPv4Network:
    return IPv4Network(f"10.63.{int(node_of(directory)[2:4], 16)}.0/24")


def networks_of(directory: Path) -> Networks:
    """Their rules are the machine's: whoever has made them clears them."""
    return networks_in(directory / "networks", subnet=subnet_of(directory), plugins=PLUGINS)


def connect(private: PrivateContainerd, *, own_machines: bool = False) -> ContainerdRuntime:
    return ContainerdRuntime(
        private.socket,
        namespace="agent",
        snapshotter=private.snapshotter,
        runc_root=private.runc_root,
        cgroup_parent=private.cgroup_parent,
        confinement=Confinement(key=DISK_KEY, user_namespaces=True, own_machines=own_machines),
        registries=Registries(listed=("127.0.0.1",)),  # where that of the tests is
    )


class Machine:
    """An agent on a namespace of its own."""

    def __init__(self, private: PrivateContainerd, directory: Path, *, own_machines: bool = False) -> None:
        self.private = private
        self.directory = directory
        self.node = node_of(directory)
        self.runtime = connect(private, own_machines=own_machines)
        self.subnet = subnet_of(directory)
        self.networks = networks_of(directory)
        self.journal = Journal(directory / "journal.db", DISK_KEY)
        self.datasets: DatasetGuard | None = None
        self.share: Figures | None = None
        self.agent = self.new_agent()

    def new_agent(self) -> Agent:
        guests = GuestDisk(self.directory, lambda: self.share)
        self.volumes = Volumes(self.directory / "volumes", host_paths=[self.directory / "shared"], guests=guests)
        return Agent(
            self.runtime,
            self.journal,
            SystemClock(),
            self.directory / "logs",
            lambda key, status: None,
            setup=AgentSetup(
                node=self.node,
                consent=Consent(ports=(range(1, 65536),)),
                volumes=self.volumes,
                networks=self.networks,
                datasets=self.datasets,
            ),
        )

    async def pids(self) -> dict[str, int]:
        return {view.id: view.pid for view in await self.runtime.list() if view.state is ContainerState.RUNNING}

    async def said(self, key: ReplicaKey, lines: int) -> list[str]:
        """What the Instance said, once it is so many lines: its output takes a moment to get into the file."""
        async with asyncio.timeout(ENOUGH_S):
            while True:
                text = b"".join([piece async for piece in self.agent.sessions.logs(key, LogOptions())])
                if text.count(b"\n") >= lines:
                    return text.decode().splitlines()
                await asyncio.sleep(0.02)

    async def until(self, condition: Callable[[dict[str, int]], Any], timeout_s: float = 30.0) -> float:
        async def holds() -> object:
            return condition(await self.pids())

        began_s = time.monotonic()
        await until(holds, timeout_s, every_s=0.01, state=self.agent.statuses)
        return time.monotonic() - began_s


def desired(*numbers: int) -> dict[ReplicaKey, DesiredInstance]:
    container = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", "echo here $VEIL_INSTANCE; exec sleep 1000"]}
    instances = [
        DesiredInstance(
            key=ReplicaKey(ObjectId(number.to_bytes(32, "big")), Generation(1), 0),
            namespace="shop",
            workload=f"w{number}",
            spec={"containers": [container], "terminationGracePeriodSeconds": 0},
            resources=Resources(containers={"main": ContainerResources(cpu_milli=50, memory_bytes=32 << 20)}),
        )
        for number in numbers
    ]
    return {one.key: one for one in instances}


def serving(number: int, host_port: int = 0) -> dict[ReplicaKey, DesiredInstance]:
    """An instance that says its number on port 8080, and one port further by a second container."""
    ports = [{"containerPort": 8080} | ({"hostPort": host_port} if host_port else {})]
    serve = "mkdir -p /www; echo I am {0} > /www/index.html; exec httpd -f -p {1} -h /www"
    main = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", serve.format(number, 8080)], "ports": ports}
    side = {"name": "side", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", serve.format("beside", 8081)]}
    (one,) = desired(number).values()
    return {one.key: replace(one, spec={"containers": [main, side], "terminationGracePeriodSeconds": 0})}
