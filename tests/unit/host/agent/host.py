"""An agent on the fake runtime, in virtual time."""

import asyncio
import contextlib
import random
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from ipaddress import IPv4Address
from pathlib import Path
from typing import Any, cast

from tests.doubles.clocks import LoopClock
from tests.doubles.runtime import FakeMachine, FakeRuntime
from tests.waiting import until
from veil.base.types import Figures, Generation, ObjectId, ReplicaKey
from veil.errors import VeilError
from veil.host.agent.agent import Agent, AgentSetup
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.grace import Grace
from veil.host.agent.machine.consent import Consent
from veil.host.agent.network.firewall import Attached
from veil.host.agent.network.isolation import Isolation, RefusedConnection
from veil.host.agent.network.networks import Networks, Ways
from veil.host.agent.plan.keys import DesiredInstance, container_id
from veil.host.agent.plan.runtime_classes import RUNC_ALONE
from veil.host.agent.volumes.directories import Volumes
from veil.host.agent.volumes.guest_disk import GuestDisk
from veil.host.runtime.machine.cni import Attachment, Plugins
from veil.host.runtime.ports import Container, ContainerSpec, ContainerState, PortMapping
from veil.host.services.policies import Policies
from veil.model.store.journal import RestartRow
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources
from veil.model.wire.placement.rounds import InstanceStatus


class SeededRandom:
    def __init__(self, seed: int = 1) -> None:
        self._random = random.Random(seed)

    def bytes(self, count: int) -> bytes:
        return self._random.randbytes(count)


class SlowRuntime(FakeRuntime):
    """Every change takes a moment, so that two at once can meet; those that do, on one container, are counted."""

    def __init__(self, machine: FakeMachine) -> None:
        super().__init__(machine)
        self.overlaps: list[str] = []
        self.needless_starts: list[str] = []
        self._busy: set[str] = set()

    async def create(self, spec: ContainerSpec) -> Container:
        with self._alone(spec.id):
            await asyncio.sleep(0.005)
            return await super().create(spec)

    async def start(self, id: str) -> Container:
        with self._alone(id):
            record = self.machine.records.get(id)
            if record is not None and record.view.state is ContainerState.RUNNING:
                self.needless_starts.append(id)
            await asyncio.sleep(0.005)
            return await super().start(id)

    async def stop(self, id: str, *, grace_s: float = 30.0) -> Container:
        with self._alone(id):
            return await super().stop(id, grace_s=grace_s)

    async def delete(self, id: str) -> None:
        with self._alone(id):
            await asyncio.sleep(0.005)
            await super().delete(id)

    @contextlib.contextmanager
    def _alone(self, id: str) -> Iterator[None]:
        if id in self._busy:
            self.overlaps.append(id)
        self._busy.add(id)
        try:
            yield
        finally:
            self._busy.discard(id)


class MemoryRestarts:
    """The journal's table, in memory: outlives an agent, as the journal does."""

    def __init__(self) -> None:
        self.rows: dict[tuple[str, str], RestartRow] = {}

    def get(self, instance: str, container: str) -> RestartRow:
        return self.rows.get((instance, container), RestartRow())

    def put(self, instance: str, container: str, row: RestartRow) -> None:
        self.rows[instance, container] = row

    def forget(self, instance: str) -> None:
        self.rows = {key: row for key, row in self.rows.items() if key[0] != instance}


class MemoryJournal:
    def __init__(self) -> None:
        self.restarts = MemoryRestarts()


def instance_key(number: int, generation: int = 1, replica: int = 0) -> ReplicaKey:
    return ReplicaKey(ObjectId(number.to_bytes(32, "big")), Generation(generation), replica)


def instance(number: int = 1, *, command: Iterable[str] = ("serve",), generation: int = 1, **template: Any) -> DesiredInstance:
    """A desired Instance with one container, ``main``."""
    container = {"name": "main", "image": "app:1", "command": list(command)}
    return DesiredInstance(
        key=instance_key(number, generation),
        namespace="shop",
        workload=f"w{number}",
        spec={"containers": [container], **template},
        resources=Resources(containers={"main": ContainerResources(cpu_milli=50, memory_bytes=1 << 20)}),
    )


class FakePlugins:
    """What the plugins keep: one address for each that is attached. Attaching twice is refused, as theirs is."""

    def __init__(self, interface: str) -> None:
        self.interface = interface
        self.attached: dict[str, Sequence[PortMapping]] = {}
        self.fails: VeilError | None = None

    async def attach(self, id: str, namespace: Path, ports: Sequence[PortMapping], *, own: bool = False) -> Attachment:
        assert namespace.exists()
        assert id not in self.attached
        if self.fails is not None:
            raise self.fails
        self.attached[id] = ports
        address, name = f"10.0.0.{len(self.attached) + 1}", self.interface.format(len(self.attached))
        return Attachment(address=address, interface=name, result={"interfaces": [{"name": name}]})

    async def detach(self, id: str, namespace: Path | None, ports: Sequence[PortMapping], result: Any) -> None:
        self.attached.pop(id, None)


class FakeIsolation:
    """What the rules were made of last; nobody else changes them."""

    def __init__(self) -> None:
        self.attached: list[Attached] = []
        self.problem: VeilError | None = None
        self.removed = asyncio.Event()
        self.passes = 0
        self.refusals: list[RefusedConnection] = []

    @property
    def works(self) -> bool:
        return self.problem is None

    async def put(self, attached: Iterable[Attached], policies: Mapping[str, Policies]) -> bool:
        if self.problem is not None:
            raise self.problem
        before, self.attached = self.attached, [*attached]
        return before != self.attached

    async def let_pass(self) -> None:
        self.passes += 1

    async def refused(self) -> list[RefusedConnection]:
        return self.refusals

    @contextlib.contextmanager
    def watched(self) -> Iterator[Callable[[], Awaitable[bool]]]:
        async def removed() -> bool:
            self.removed.clear()
            return await self.removed.wait()

        yield removed


class Host:
    """One machine: what survives an agent, and the agent of now."""

    def __init__(self, log_dir: Path) -> None:
        self.clock = LoopClock()
        self.machine = FakeMachine(self.clock)
        self.journal = MemoryJournal()
        self.log_dir = log_dir
        self.heard: list[tuple[ReplicaKey, InstanceStatus]] = []
        self.gone: list[ReplicaKey] = []
        self.in_memory: list[tuple[Path, int]] = []
        self.bound: list[Path] = []
        self.unmounted: list[Path] = []
        self.links = FakePlugins("veth{}")
        self.bridge = FakePlugins("veil0")
        self.isolation = FakeIsolation()
        self.consent = Consent(network=True, ports=(range(1, 65536),))
        self.classes = RUNC_ALONE
        self.datasets: DatasetGuard | None = None
        self.share: Figures | None = None
        self.runtime = SlowRuntime(self.machine)
        self.agent = self.new_agent()

    def new_agent(self, node: str = "n1") -> Agent:
        return Agent(
            self.runtime,
            self.journal,
            self.clock,
            self.log_dir,
            lambda key, status: self.heard.append((key, status)),
            setup=AgentSetup(
                node=node,
                volumes=Volumes(
                    self.log_dir.with_name("volumes"),
                    host_paths=[self.log_dir.with_name("shared")],
                    guests=GuestDisk(self.log_dir.parent, lambda: self.share, obstacle="no mounts", owns=lambda of: False),
                    make_memory=lambda point, size: self.in_memory.append((point, size)),
                    unmake_memory=lambda home: self.unmounted.append(home),
                    bind=lambda opened, point: self.bound.append(point),
                ),
                networks=Networks(
                    self.log_dir.with_name("networks"),
                    Ways(
                        links=cast(Plugins, self.links),
                        bridge=cast(Plugins, self.bridge),
                        isolation=cast(Isolation, self.isolation),
                        name="veil0",
                        gateway=IPv4Address("10.0.0.1"),
                    ),
                    make_namespace=Path.touch,
                    is_made=Path.exists,
                    unmake_below=lambda home: None,
                ),
                consent=self.consent,
                classes=self.classes,
                datasets=self.datasets,
            ),
            on_gone=self.gone.append,
            random=SeededRandom(),
        )

    async def restart_agent(self, node: str = "n1") -> None:
        """As after kill -9: nothing of the old agent is left but the journal and the machine."""
        await self.agent.close()
        self.agent = self.new_agent(node)
        await self.agent.start()

    @staticmethod
    def instance(number: int = 1, **options: Any) -> DesiredInstance:
        return instance(number, **options)

    @staticmethod
    def key(number: int = 1, generation: int = 1) -> ReplicaKey:
        return instance_key(number, generation)

    def want(self, *instances: DesiredInstance, grace: Grace | None = None) -> None:
        self.agent.set_desired({one.key: one for one in instances}, grace=grace)

    def status(self, number: int = 1, generation: int = 1) -> InstanceStatus:
        """What was last said; an empty Pending before anything was."""
        return self.agent.statuses().get(instance_key(number, generation), InstanceStatus(phase="Pending"))

    def id(self, number: int = 1, generation: int = 1, container: str = "main") -> str:
        return container_id(instance_key(number, generation), container)

    def running(self) -> set[str]:
        return {id for id, record in self.machine.records.items() if record.view.state is ContainerState.RUNNING}

    def count(self, operation: str, id: str | None = None) -> int:
        return sum(1 for name, of in self.machine.calls if name == operation and id in (None, of))

    async def until(self, condition: Callable[[], bool], timeout_s: float = 1.0) -> float:
        """Wait in virtual time; gives back how long it took."""
        loop = asyncio.get_running_loop()
        began_s = loop.time()
        await until(condition, timeout_s, every_s=max(0.01, timeout_s / 1000), state=self.agent.statuses)
        return loop.time() - began_s
