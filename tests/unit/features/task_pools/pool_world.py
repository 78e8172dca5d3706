"""A home node with the API's verbs, and hosts with real agents. The test stands for placement and for the mesh."""

import asyncio
from collections.abc import Callable
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

from tests import waiting
from tests.doubles.api import FakeWriter, verbs_of
from tests.doubles.clocks import LoopClock
from tests.doubles.disk_key import DISK_KEY
from tests.doubles.holders import ShownHolders, any_bound
from tests.doubles.runtime import Behaviour, FakeMachine, FakeRuntime
from tests.unit.host.agent.host import SeededRandom
from veil.api.kinds import BARE_POD, JOB, POD, TASKPOOL, Kind
from veil.api.ports import Caller
from veil.api.targets import Options, RequestTarget
from veil.base.identity import peer_id_text
from veil.base.types import Generation, LogOptions, Obj, PeerId, ReplicaKey
from veil.client.requests import MERGE
from veil.cluster.mesh.serving import CheckedHandler
from veil.errors import MeshUnavailable
from veil.features.task_pools.desk import TaskDesk
from veil.features.task_pools.scheduler import TaskHome, TaskScheduler
from veil.features.task_pools.sizing import PoolSizing
from veil.features.task_pools.writer import TaskWriter
from veil.host.agent.agent import Agent, AgentSetup
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.runtime_classes import RUNC_ALONE
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.rollout.instance import new_instance
from veil.model.rollout.names import TEMPLATE_GENERATION
from veil.model.store.journal import Journal
from veil.model.store.objects import RV_BLOCK, ObjectStore
from veil.model.wire.objects import object_id
from veil.node.instances.location import locate_instance
from veil.node.instances.slots import SlotNode, Slots
from veil.node.loop import LevelLoop
from veil.node.ports.store import FeatureStore
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.split import without_figures
from veil.secrecy.placement.log.leaves import hash_of

HOME = PeerId(b"h" * 32)
USER = Caller(name="users")


def pod_spec(command: str = "true", cpu: str = "100m", **more: Any) -> Obj:
    container = {"name": "main", "image": "veil.dev/busybox:1", "command": [command], "resources": {"requests": {"cpu": cpu}}}
    return {"restartPolicy": "Never", "containers": [container], **more}


def journal_in(directory: Path) -> Journal:
    directory.mkdir(exist_ok=True)
    journal = Journal(directory / "journal.db", DISK_KEY)
    journal._database.execute("PRAGMA synchronous=OFF")
    return journal


class SlotHost:
    """Its machine and its journal outlive its node."""

    def __init__(self, world: PoolWorld, number: int) -> None:
        self.world, self.peer, self.directory = world, PeerId(bytes([number]) * 32), world.directory / f"host-{number}"
        self.machine, self.journal = FakeMachine(LoopClock()), journal_in(self.directory)
        self.machine.behaviours |= {
            ("true",): Behaviour(stdout=b"done\n", exit_code=0),
            ("stubborn",): Behaviour(on_sigterm=None),
        }
        self.held: dict[ReplicaKey, DesiredInstance] = {}
        self.leaves: dict[ReplicaKey, bytes] = {}
        self.told: list[tuple[ReplicaKey, str]] = []
        """What placement has heard."""
        self.is_cut_off = self.is_cordoned = False

    async def start(self) -> None:
        self.agent = Agent(
            FakeRuntime(self.machine),
            self.journal,
            LoopClock(),
            self.directory / "logs",
            lambda key, status: self.slots.status_changed(key, status),
            setup=AgentSetup(node="host"),
            on_gone=lambda key: self.slots.on_gone(key),
        )
        node = SlotNode(
            table=self.journal.hosted_tasks,
            clock=LoopClock(),
            classes=RUNC_ALONE,
            leaf=self.leaves.__getitem__,
            life=lambda of: self.world.life.encode(),
            is_home=lambda peer, key: peer in self.world.homes,
            is_closed=lambda slot: self.is_cordoned,
            on_status=lambda key, status: self.told.append((key, status.phase)),
            on_gone=lambda key: self.told.append((key, "gone")),
        )
        self.slots: Slots = Slots(node, self.agent)
        self.desk = TaskDesk(self.slots, self.world.random, lambda _, data: self.world.tasks.links.serve_news(self.peer, data))
        self.serve = CheckedHandler(self.desk.check, self.desk.answer)
        await self.agent.start()
        self.slots.set_desired(self.held)

    async def stop(self) -> None:
        self.slots.close()
        await self.agent.close()
        await self.desk.calls.close()
        self.slots.close()

    def end_slots(self) -> None:
        ended, self.held = self.held, {}
        self.slots.set_desired({}, ended)

    def finish(self, code: int = 0) -> None:
        for id in list(self.machine.records):
            self.machine.finish(id, code)


class PoolWorld:
    def __init__(self, directory: Path) -> None:
        self.directory, self.random, self.journal, self.chain = directory, SeededRandom(), journal_in(directory), FakeWriter()
        self.hosts: dict[PeerId, SlotHost] = {}
        self.homes, self.life, self.has_pools = [HOME], "first", True
        self.holders = ShownHolders()
        self.questions: list[bytes] = []
        self.after_answer: Callable[[], None] = lambda: None
        self.start([{"kind": "Namespace", "metadata": {"name": "default"}, "spec": {}}])

    def start(self, objects: list[Obj]) -> None:
        self.store = ObjectStore(None, reserve_rv=partial(lambda versions, _: next(versions), count(1, RV_BLOCK)))
        for obj in objects:
            self.store.put(obj)
        loop = LevelLoop("tasks", lambda: self.tasks.sync(), period_s=2)
        home = TaskHome(
            table=self.journal.task_objects,
            store=FeatureStore(self.store),
            find_secret=partial(self.store.find, "Secret"),
            holders=self.holders,
            clock=LoopClock(),
            random=self.random,
            ask=self._ask,
            acts=lambda namespace: self.homes[:1] == [HOME],
            has_pools=lambda: self.has_pools,
            namespace_uid=lambda name: self.life,
            on_run=lambda run, is_there: None,
            wake=loop.poke,
        )
        self.tasks: TaskScheduler = TaskScheduler(home)
        self.sizing = PoolSizing(self.tasks.queues, home.clock, acts=home.acts, apply=self._resize)
        self.verbs = verbs_of(self.store, TaskWriter(self.chain, self.tasks), home.clock, self.random)
        self._running = asyncio.create_task(loop.run())

    async def stop(self) -> list[Obj]:
        """Returns what the chain and the renewals bring back."""
        self._running.cancel()
        await asyncio.gather(self._running, self.tasks.close(), return_exceptions=True)
        self.store.close()
        return [one for kind in ("Namespace", "Workload", "Instance") for one in self.store.list(kind) if not is_task(one)]

    async def close(self) -> None:
        await self.stop()
        self.journal.close()
        for host in self.hosts.values():
            await host.stop()
            host.journal.close()

    async def _ask(self, peer: PeerId, question: bytes) -> bytes:
        await asyncio.sleep(0.01)
        if self.hosts[peer].is_cut_off:
            raise MeshUnavailable("no route")
        self.questions.append(question)
        answer = await self.hosts[peer].serve(HOME, question)
        self.after_answer()
        await asyncio.sleep(0.01)
        return answer

    async def _resize(self, wanted: Admitted, live: Obj) -> Obj:
        written = await self.chain.apply(wanted, live)
        return self.store.put(written | {"metadata": live["metadata"] | written["metadata"]})

    async def pool(self, **spec: Any) -> None:
        """Each slot has room for two tasks."""
        await self.create(TASKPOOL, "pool", {"slot": {"cpu": "200m", "memory": "1Gi"}} | spec)
        self.pin_template()

    def pin_template(self) -> None:
        """Does what the chain says of a write that leaves the template alone."""
        pool = self.store.get("Workload", "default", "pool")
        self.store.put(pool | {"metadata": pool["metadata"] | {"annotations": {TEMPLATE_GENERATION: "1"}}})

    async def place(self, number: int = 0) -> SlotHost:
        """Places a slot on a new host."""
        host, pool = SlotHost(self, len(self.hosts) + 1), self.store.get("Workload", "default", "pool")
        key, (template, size) = (
            ReplicaKey(object_id("default", "pool"), Generation(1), number),
            without_figures(pool["spec"]["template"]),
        )
        host.held[key] = DesiredInstance(key=key, namespace="default", workload="pool", spec=template, resources=size)
        host.leaves[key], self.hosts[host.peer] = hash_of(any_bound(host.peer).leaf), host
        await host.start()
        where = {"node": host.directory.name, "peer": peer_id_text(host.peer), "placement": {"leaf": host.leaves[key].hex()}}
        self.store.put(new_instance(pool, 1, number) | {"status": {"phase": "Running", "ready": True, **where}})
        return host

    async def create(self, kind: Kind, name: str, spec: Obj, **metadata: Any) -> Obj:
        body = {"metadata": {"name": name, **metadata}, "spec": spec}
        return (await self.verbs.create(USER, target(kind), body, Options())).object

    async def pod(self, name: str, command: str = "true", **more: Any) -> None:
        await self.create(BARE_POD, name, pod_spec(command, **more))

    async def job(self, name: str, command: str = "true", **spec: Any) -> None:
        await self.create(JOB, name, {"template": {"spec": pod_spec(command)}, **spec})

    async def patch(self, kind: Kind, name: str, **change: Any) -> None:
        await self.verbs.patch(USER, target(kind, name), MERGE, change, Options())

    async def delete(self, kind: Kind, name: str) -> None:
        await self.verbs.delete(USER, target(kind, name), Options(), {})

    def get(self, kind: Kind, name: str) -> Obj:
        return self.verbs.read(USER, target(kind, name))

    def pods(self, field: str = "phase") -> list[str]:
        return [one["status"][field] for one in self.verbs.select(USER, target(POD), {})]

    async def until(self, *phases: str) -> None:
        await eventually(lambda: self.pods() == list(phases))

    async def log(self, name: str) -> bytes:
        peer, key = locate_instance(self.tasks.records.instances(("default", name))[0])
        return b"".join([piece async for piece in self.hosts[peer].agent.sessions.logs(key, LogOptions(follow=True))])

    @property
    def starts(self) -> int:
        return sum(verb == "start" for host in self.hosts.values() for verb, _ in host.machine.calls)


def target(kind: Kind, name: str = "") -> RequestTarget:
    return RequestTarget(kind=kind, namespace="default", name=name)


eventually = partial(waiting.until, timeout_s=243, every_s=0.05)
