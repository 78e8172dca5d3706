"""Desired Instances in, containers out: the part of a node that starts, restarts and ends things.

Everything is level-triggered. Whatever happens (another desired state, an event of the runtime, a gap in its events, a timer)
only says *which* Instance to look at; what is done follows from what is desired, what the runtime has and what the journal
remembers (:mod:`veil.agent.decisions`). So a node that was killed adopts what still runs and deals with what ended meanwhile
by doing what it always does.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Protocol

from veil.agent.assignments import Assignments
from veil.agent.containers import Containers
from veil.agent.executor import AgentParts, Executor, RestartTable
from veil.agent.grace import Grace
from veil.agent.logs.container_logs import Logs
from veil.agent.logs.redaction import FigureFilter
from veil.agent.machine.consent import Consent
from veil.agent.machine.evictions import Evictions
from veil.agent.machine.gpus import Gpus
from veil.agent.machine.image_gc import ImageGc
from veil.agent.machine.image_pulls import EveryImage, ImagePolicy, ImagePulls
from veil.agent.network.networks import Networks, RuntimeNetworks
from veil.agent.plan.addresses import LOOPBACK
from veil.agent.plan.keys import DesiredInstance
from veil.agent.plan.runtime_classes import RUNC_ALONE, RuntimeClasses
from veil.agent.plans import Plans
from veil.agent.probing.after_start import AfterStart
from veil.agent.probing.probe_calls import ProbeCalls
from veil.agent.probing.prober import ContainerProber
from veil.agent.reconciler import InstanceReconciler
from veil.agent.restarts import RestartRequests
from veil.agent.sessions import InstanceSessions
from veil.agent.status import runtime_unavailable
from veil.agent.troubles import Troubles
from veil.agent.volumes.directories import Volumes
from veil.agent.warnings import InstanceWarnings
from veil.errors import DeadlineExceeded, RuntimeUnavailable, VeilError
from veil.loops import kept_up
from veil.runtime.ports import EventKind, Runtime
from veil.types import Clock, Random, ReplicaKey, SystemRandom
from veil.wire.placement.rounds import InstanceStatus
from veil.work_queue import WorkQueue

log = logging.getLogger(__name__)

RESYNC_S = 30.0
"""How often everything is looked at without a reason: what no event told is repaired within that time."""

EVENTS_RETRY_S = 0.5
TEND_S = 0.5
"""Between two looks at log files: how exact the times of their lines are, and how long one can grow beyond its size."""


class AgentJournal(Protocol):
    """The part of the journal that the agent writes."""

    @property
    def restarts(self) -> RestartTable: ...


class Agent:
    """Runs this node's Instances.

    ``on_status`` hears every change of an Instance's status; ``on_gone`` that nothing of an Instance is left. ``node`` is the
    node's name: containers carry it, and those of another name are never touched. Nothing is removed before the first
    :meth:`set_desired`. Without ``networks`` the runtime's containers have whatever network it gives them.
    """

    def __init__(
        self,
        runtime: Runtime,
        journal: AgentJournal,
        clock: Clock,
        log_dir: Path,
        on_status: Callable[[ReplicaKey, InstanceStatus], None],
        *,
        node: str,
        on_gone: Callable[[ReplicaKey], None] = lambda key: None,
        volumes: Volumes | None = None,
        networks: Networks | RuntimeNetworks | None = None,
        random: Random | None = None,
        image_policy: ImagePolicy | None = None,
        gpus: Gpus | None = None,
        consent: Consent | None = None,
        classes: RuntimeClasses = RUNC_ALONE,
    ) -> None:
        self._runtime = runtime
        self._clock = clock
        self._networks = networks
        self._logs = Logs(log_dir, clock)
        self._volumes = volumes or Volumes(log_dir.with_name("volumes"))
        self._assignments = Assignments(on_status)
        self._queue: WorkQueue[ReplicaKey | None] = WorkQueue("agent", self._look, random=random or SystemRandom())
        self._images = ImagePulls(runtime, clock, self._queue.add, image_policy or EveryImage())
        self._image_gc = ImageGc(runtime, clock, self._wanted_images, self._images.some_removed)
        self._containers = Containers(runtime, node)
        caller = ProbeCalls(runtime, self._address_of)
        self._prober = ContainerProber(caller, AfterStart(runtime, caller, journal.restarts), clock, self._queue.add)
        plans = Plans(node, self._logs.paths, self._volumes, networks, classes)
        self._troubles = Troubles(clock)
        consent, restart_requests = consent or Consent(), RestartRequests()
        self.standing = InstanceWarnings(self._assignments, plans, consent=consent, volumes=self._volumes, networks=networks)
        self.sessions = InstanceSessions(
            runtime, self._assignments, logs=self._logs, restart_requests=restart_requests, wake=self._queue.add
        )
        self._evictions = Evictions(
            runtime,
            clock,
            self._logs.paths,
            log_dir.with_name("evicted"),
            plans=self.standing.plans,
            free=self._image_gc.collect,
            wake=self._queue.add,
        )
        parts = AgentParts(
            clock=clock,
            containers=self._containers,
            images=self._images,
            logs=self._logs,
            volumes=self._volumes,
            networks=networks,
            restarts=journal.restarts,
            troubles=self._troubles,
        )
        self._executor = Executor(runtime, parts, gpus=gpus or Gpus(runtime), consent=consent)
        self._reconciler = InstanceReconciler(
            parts,
            self._assignments,
            on_gone=on_gone,
            executor=self._executor,
            restart_requests=restart_requests,
            evictions=self._evictions,
            plans=plans,
            prober=self._prober,
        )
        self._tasks: list[asyncio.Task[None]] = []
        self.figures = FigureFilter()
        """For the handler that writes this process's log."""

    async def start(self) -> None:
        """Begin. The runtime's driver has been started; it may be away."""
        await asyncio.to_thread(self._logs.adopt)
        await asyncio.to_thread(self._evictions.adopt)
        self._queue.start()
        self._queue.add(None)
        loop = asyncio.get_running_loop()
        work = {"events": self._hear, "logs": self._tend_logs, "images": self._image_gc.run, "disk": self._evictions.run}
        if self._networks is not None:
            work["networks"] = self._networks.tend
        self._tasks = [loop.create_task(kept_up(f"agent {name}", one), name=f"agent {name}") for name, one in work.items()]

    async def close(self) -> None:
        """Stop looking. Containers go on."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        await self._queue.close()
        await self._prober.close()
        await self._images.close()

    def set_desired(
        self, desired: Mapping[ReplicaKey, DesiredInstance], ended: Iterable[ReplicaKey] = (), *, grace: Grace | None = None
    ) -> None:
        """Exactly these are to run here from now on; every other Instance of this node is stopped and removed.

        ``ended``: those of which it is to be said that they are gone, also where there never was anything of them. ``grace``:
        how long those that are stopped may take.
        """
        self._containers.allow(grace or Grace())
        self.figures.learn(one.resources for one in desired.values())
        is_first = not self._assignments.is_known
        changed = self._assignments.assign(desired, ended)
        if is_first:
            changed |= self._containers.keys()
            self._queue.add(None)  # to find what was left of those that are not wanted
        for key in sorted(changed | self._assignments.ended):
            self._queue.add(key)

    @property
    def disk_within_requests_bytes(self) -> int:
        """What the Instances hold of the disk that was promised to them."""
        return self._evictions.within_requests_bytes

    async def disk_bytes(self, key: ReplicaKey) -> int:
        """What an Instance holds of the disk, with its data. Raises VeilError, OSError."""
        return await self._evictions.disk_bytes(key)

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        """Instances that another node may have, because this one ran out of something."""
        return self._evictions.given_up

    def statuses(self) -> dict[ReplicaKey, InstanceStatus]:
        """What was last said of each Instance that is here."""
        return dict(self._assignments.statuses)

    def words(self) -> dict[ReplicaKey, tuple[str, str]]:
        """Reason and words of each Instance that does not simply run: for those who may read its logs."""
        return self._assignments.words()

    def _address_of(self, id: str) -> str:
        """Of a container that is there: the one at which others reach it, if any do."""
        key = self._containers.owner(id)
        if self._networks is None or key is None or not self._networks.is_shared(key.text):
            return LOOPBACK.own
        return self._networks.addresses(key.text).own

    def _wanted_images(self) -> list[str]:
        """Of an Instance that was evicted, not until it begins anew: they may be what there was no room for."""
        found = []
        for desired in [desired for key, desired in self._assignments.all().items() if not self._evictions.rests(key)]:
            for kind in ("containers", "initContainers"):
                listed = desired.spec.get(kind)
                found += [str(one.get("image")) for one in listed if isinstance(one, Mapping)] if isinstance(listed, list) else []
        return found

    async def _look(self, key: ReplicaKey | None) -> float | None:
        """Bring one Instance closer to what is desired (None: find out which there are). Gives back when to look again."""
        try:
            if key is None:
                return await self._resync()
            if not self._assignments.is_known:
                return None
            desired = self._assignments.get(key)
            if desired is not None:
                return await self._reconciler.run(desired)
            await self._reconciler.remove(key)
            return None
        except (RuntimeUnavailable, DeadlineExceeded) as error:
            if key is None:
                raise
            if key in self._assignments:
                self._assignments.publish(key, runtime_unavailable(self._assignments.statuses.get(key), self._clock.now_s()))
            if isinstance(error, DeadlineExceeded):
                raise
            self._queue.add_after(None, EVENTS_RETRY_S)  # one key asks until the runtime answers, then all are looked at
            return None

    async def _resync(self) -> float:
        await self._containers.learn()
        for key in await self._images.loaded():
            self._troubles.forget(key)
        on_disk = await asyncio.to_thread(self._on_disk)
        known = self._containers.keys() | self._assignments.all().keys() | self._assignments.statuses.keys()
        for key in known:
            self._queue.add(key)
        if self._assignments.is_known:
            await self._sweep(on_disk - {key.text for key in known})
        return RESYNC_S

    def _on_disk(self) -> set[str]:
        networks = self._networks.instances() if self._networks is not None else set()
        return self._logs.instances() | self._volumes.instances() | self._evictions.instances() | networks

    async def _sweep(self, left: set[str]) -> None:
        """Remove the files of Instances that are not here any more: an agent was killed between their containers and these."""
        for instance in left:
            if instance not in {key.text for key in self._containers.keys() | self._assignments.all().keys()}:  # by now
                await self._reconciler.remove_files(instance)

    async def _hear(self) -> None:
        """Events only say where to look; after a gap everything is looked at. Who starts things here knows of it already."""
        while True:
            try:
                async for event in self._runtime.events():
                    if event.kind is EventKind.RESYNC:
                        self._queue.add(None)
                    elif event.kind is not EventKind.STARTED and (key := self._containers.happened(event.id)) is not None:
                        self._queue.add(key)
            except VeilError as error:
                log.warning("events of the runtime: %s: %s", error.reason, error.message)
            await asyncio.sleep(EVENTS_RETRY_S)

    async def _tend_logs(self) -> None:
        while True:
            try:
                await asyncio.to_thread(self._logs.tend, self._clock.now_s())
            except OSError as error:
                log.warning("log files cannot be tended: %s", error.strerror)
            await asyncio.sleep(TEND_S)
