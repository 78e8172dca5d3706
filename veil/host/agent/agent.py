"""The agent turns desired Instances into containers: it is the part of a node that starts, restarts and ends them.

Everything is level-triggered. Whatever happens (another desired state, an event of the runtime, a gap in its events, a timer)
only says *which* Instance to look at. What the agent does follows from what is desired, what the runtime has and what the journal
remembers (:mod:`veil.host.agent.decisions`). So a node that was killed adopts what still runs and deals with what ended meanwhile
without any special steps.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import chain
from pathlib import Path
from typing import Protocol

from veil.base.concurrency.loops import on_beat, restart_on_error
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.concurrency.work_queue import WorkQueue
from veil.base.types import Clock, Figures, Random, ReplicaKey, SystemRandom
from veil.errors import DeadlineExceeded, RuntimeUnavailable, VeilError
from veil.host.agent.assignments import Assignments, Plans
from veil.host.agent.containers import Containers
from veil.host.agent.dataset_guard import DatasetGuard
from veil.host.agent.executor import AgentParts, Executor, RestartTable
from veil.host.agent.grace import Grace
from veil.host.agent.logs.container_logs import Logs
from veil.host.agent.logs.kept import KeptLogs
from veil.host.agent.machine.consent import Consent
from veil.host.agent.machine.disk_account import GuestDiskUse
from veil.host.agent.machine.evictions import Evictions
from veil.host.agent.machine.gpus import Gpus
from veil.host.agent.machine.image_gc import ImageGc
from veil.host.agent.machine.image_pulls import EveryImage, ImagePolicy, ImagePulls
from veil.host.agent.network.networks import Networks, RuntimeNetworks
from veil.host.agent.plan.addresses import LOOPBACK
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.runtime_classes import RUNC_ALONE, RuntimeClasses
from veil.host.agent.probing.after_start import AfterStart
from veil.host.agent.probing.probe_calls import ProbeCalls
from veil.host.agent.probing.prober import ContainerProber
from veil.host.agent.reconciler import InstanceReconciler
from veil.host.agent.restarts import RestartRequests
from veil.host.agent.sessions import InstanceSessions
from veil.host.agent.status import runtime_unavailable
from veil.host.agent.troubles import Troubles
from veil.host.agent.volumes.directories import Volumes
from veil.host.agent.warnings import InstanceWarnings
from veil.host.runtime.images.reference import in_scope
from veil.host.runtime.ports import EventKind, Runtime
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.peers.status import StatusDetails
from veil.model.wire.placement.rounds import InstanceStatus

log = logging.getLogger(__name__)

SWEPT_RETRY_S = 1.0
"""How soon the agent looks again at an Instance whose leftover files are being removed."""

RESYNC_S = 30.0
"""How often the agent looks at everything unprompted. Within that time it repairs what no event reported."""

EVENTS_RETRY_S = 0.5
TEND_S = 0.5
"""How often the agent checks log files. That decides how exact the times of lines are, and how long a file can be too large."""


class AgentJournal(Protocol):
    """The part of the journal that the agent writes."""

    @property
    def restarts(self) -> RestartTable: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentSetup:
    """Describes the node on which an agent runs Instances: its name, and what its operator gives them."""

    node: str
    """Containers carry the node's name, and the agent never touches those of another name."""
    volumes: Volumes | None = None
    """Where volumes are made; None for a directory beside the logs."""
    networks: Networks | RuntimeNetworks | None = None
    """What makes networks; None if containers have whatever network the runtime gives them."""
    image_policy: ImagePolicy = field(default_factory=EveryImage)
    gpus: Gpus | None = None
    consent: Consent = field(default_factory=Consent)
    """What the operator lets every namespace share with the machine: its network, ports, processes and shared memory."""
    classes: RuntimeClasses = RUNC_ALONE
    share: Callable[[], Figures | None] = lambda: None
    """Returns what the node lends; None if it lends whatever is free."""
    datasets: DatasetGuard | None = None
    """None for a node that refuses every Instance with a dataset."""


class Agent:
    """Runs this node's Instances.

    It calls ``on_status`` with every change of an Instance's status, and ``on_gone`` when nothing of an Instance is left. It
    removes nothing before the first :meth:`set_desired`.
    """

    def __init__(
        self,
        runtime: Runtime,
        journal: AgentJournal,
        clock: Clock,
        log_dir: Path,
        on_status: Callable[[ReplicaKey, InstanceStatus], None],
        *,
        setup: AgentSetup,
        on_gone: Callable[[ReplicaKey], None] = lambda key: None,
        random: Random | None = None,
    ) -> None:
        networks = setup.networks
        consent = setup.consent
        self._runtime = runtime
        self._clock = clock
        self._networks = networks
        self._datasets = setup.datasets
        self._logs = Logs(log_dir, clock)
        self.kept_logs = KeptLogs(self._logs)
        self._volumes = setup.volumes or Volumes(log_dir.with_name("volumes"))
        self._assignments = Assignments(on_status)
        # The queue holds the Instances to look at; None stands for all. A lane for each namespace keeps a slow one from
        # delaying the others. Parts that get ``_queue.add`` use it to have an Instance looked at again.
        self._queue: WorkQueue[ReplicaKey | None] = WorkQueue(
            "agent", self._reconcile, lane=lambda key: key and key.namespace_id, random=random or SystemRandom()
        )
        self._images = ImagePulls(
            runtime, clock, self._queue.add, setup.image_policy, has_share=lambda: self._volumes.guests.share() is not None
        )
        self._image_gc = ImageGc(runtime, clock, self._wanted_images, self._images.missing, self._images.of_guests)
        self._containers = Containers(runtime, setup.node)
        caller = ProbeCalls(runtime, self._address_of)
        self._prober = ContainerProber(caller, AfterStart(runtime, caller, journal.restarts), clock, self._queue.add)
        # A plan is an Instance's template, translated into the containers, volumes and network that it gets on this node.
        self._plans = Plans(
            setup.node,
            self._logs.paths,
            self._volumes,
            networks,
            setup.classes,
            setup.share,
            bounds_guests=runtime.name != "docker",
        )
        self._troubles = Troubles(clock)  # why the last attempt to run a container failed, and when to try again
        restart_requests = RestartRequests()
        self.warnings = InstanceWarnings(
            self._assignments, self._plans, consent=consent, volumes=self._volumes, networks=networks
        )
        self._evictions = Evictions(
            runtime,
            clock,
            self._logs.paths,
            self._volumes,
            plans=self.warnings.plans,  # returns only the plans of Instances that have not ended for good
            images=self._image_gc,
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
            datasets=setup.datasets,
        )
        # The reconciler brings one Instance closer to what is desired, and the executor carries out those steps in the runtime.
        self._executor = Executor(runtime, parts, gpus=setup.gpus or Gpus(runtime), consent=consent)
        self._worked_on: set[str] = set()
        self._reconciler = InstanceReconciler(
            parts,
            self._assignments,
            on_gone=on_gone,
            executor=self._executor,
            restart_requests=restart_requests,
            evictions=self._evictions,
            kept_logs=self.kept_logs,
            plans=self._plans,
            prober=self._prober,
        )
        self.sessions = InstanceSessions(
            runtime,
            self._assignments,
            logs=self._logs,
            kept_logs=self.kept_logs,
            restart_requests=restart_requests,
            ephemeral=self._reconciler.ephemeral,
            wake=self._queue.add,
            datasets=setup.datasets,
        )
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self) -> None:
        """Starts the agent's tasks. The runtime's driver must have been started, but the runtime may be unreachable."""
        await self.sync_guest_disk()
        await asyncio.to_thread(self._logs.adopt)
        await asyncio.to_thread(self._evictions.adopt)
        try:
            await asyncio.to_thread(self._volumes.made_claims.adopt)
        except OSError as error:
            log.warning("the claims on this node cannot be recorded yet: %s", error.strerror)
        self._queue.start()
        self._queue.add(None)
        loop = asyncio.get_running_loop()
        jobs = {"events": self._follow_events, "logs": self._tend_logs, "images": self._image_gc.run, "disk": self._evictions.run}
        if self._networks is not None:
            jobs["networks"] = self._networks.tend
        self._tasks = [
            loop.create_task(restart_on_error(f"agent {name}", job), name=f"agent {name}") for name, job in jobs.items()
        ]

    async def close(self) -> None:
        """Stops the agent's tasks. Containers keep running."""
        await cancel_and_wait(*self._tasks)
        await self._queue.close()
        await self._prober.close()
        await self._images.close()

    def set_desired(
        self, desired: Mapping[ReplicaKey, DesiredInstance], ended: Iterable[ReplicaKey] = (), *, grace: Grace | None = None
    ) -> None:
        """Sets exactly which Instances run here from now on; the agent stops and removes every other one of this node.

        ``ended`` lists the Instances to report as gone, even if this node never had anything of them. ``grace`` says how long the
        stopped Instances may take to end.
        """
        self._containers.allow(grace or Grace())
        is_first = not self._assignments.is_known
        changed = self._assignments.assign(
            self._assignments.without_rivals(desired, chain(self._containers.keys(), self.kept_logs.keys())), ended
        )
        if is_first:
            changed |= self._containers.keys()
            self._queue.add(None)  # to find the leftovers of Instances that are not desired
        for key in sorted(changed | self._assignments.ended):
            self._queue.add(key)

    async def sync_guest_disk(self) -> None:
        """Adjusts the guests' file system to the share that the node lends. After an I/O error, has the guests leave it."""
        if self._volumes.guests.needs_care:
            await asyncio.to_thread(self._volumes.guests.sync)
        if self._volumes.guests.has_failed:
            self._containers.hurry(key for key in self._containers.keys() if self._volumes.is_on_failed_disk(key.text, ()))  # noqa: SIM118
            for key in self._assignments.all():
                self._queue.add(key)

    def review_datasets(self) -> None:
        """Looks at once at the Instances with datasets, because their rules have changed."""
        for key in [key for key, plan in self._plans.current().items() if plan.datasets]:
            self._troubles.forget(key)
            self._queue.add(key)
        if self._logs.spared:
            self._queue.add(None)  # only the sweep looks at finished tasks

    @property
    def disk_within_requests_bytes(self) -> int:
        """How much of the host's disk the Instances use within what was promised to them."""
        return self._evictions.within_requests_bytes

    @property
    def guest_disk_use(self) -> GuestDiskUse:
        return self._evictions.account.use()

    def crowding_bytes(self) -> Mapping[ReplicaKey, int]:
        """Returns what each guest holds of the disk besides its claims; nothing unless the share's disk is short."""
        return self._evictions.crowding_bytes

    async def disk_bytes(self, key: ReplicaKey) -> int:
        """Returns what an Instance holds of the disk, with its data. Raises VeilError, OSError."""
        return await self._evictions.disk_bytes(key)

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        """The Instances that another node may take, because this one ran out of something or refuses their images."""
        return self._evictions.given_up | self._images.given_up

    def statuses(self) -> dict[ReplicaKey, InstanceStatus]:
        """Returns the last status of each Instance that is here."""
        return dict(self._assignments.statuses)

    def desired(self) -> Mapping[ReplicaKey, DesiredInstance]:
        """Returns the Instances that :meth:`set_desired` has set last."""
        return self._assignments.all()

    def containers(self, key: ReplicaKey) -> tuple[ContainerReport, ...]:
        """Returns how each container of an Instance fares, for callers who may read its logs; none if that is unknown."""
        return self._assignments.containers.get(key, ())

    def details(self, key: ReplicaKey) -> StatusDetails:
        """Returns the part of an Instance's status that only its home nodes get."""
        return self._assignments.details(key)

    def words(self) -> dict[ReplicaKey, tuple[str, str]]:
        """Returns the reason and the full message of each Instance whose status has a reason.

        The full message can quote the runtime's own words, so it is only for callers who may read the Instance's logs.
        """
        return self._assignments.words()

    def _address_of(self, id: str) -> str:
        """Returns the address at which others reach an existing container; loopback if it has no shared network."""
        key = self._containers.owner(id)
        if self._networks is None or key is None or not self._networks.is_shared(key.text):
            return LOOPBACK.own
        return self._networks.addresses(key.text).own

    def _wanted_images(self) -> list[str]:
        """Returns the images of the desired Instances.

        An evicted Instance counts only once it restarts, because its images may be what filled the disk.
        """
        images = []
        for key, desired in self._assignments.all().items():
            if self._evictions.is_paused(key):
                continue
            for kind in ("containers", "initContainers"):
                listed = desired.spec.get(kind)
                names = (
                    [str(item.get("image")) for item in listed if isinstance(item, Mapping)] if isinstance(listed, list) else []
                )
                # ``line`` is a suffix that tells the namespace from an older one of the same name and another owner.
                images += [in_scope(name, desired.namespace, desired.line) for name in names]
        return images

    async def _reconcile(self, key: ReplicaKey | None) -> float | None:
        """Brings one Instance closer to what is desired; with None, finds out which Instances exist.

        Returns when to look again.
        """
        try:
            if key is None:
                return await self._resync()
            if not self._assignments.is_known:
                return None
            if key.text in self._worked_on:
                return SWEPT_RETRY_S
            with self._working_on(key.text):
                desired = self._assignments.get(key)
                if desired is not None:
                    return await self._reconciler.run(desired)
                await self._reconciler.remove(key)
            return None
        except (RuntimeUnavailable, DeadlineExceeded) as error:
            if key is None:
                raise
            if self._assignments.goes_on(key):
                self._assignments.publish(key, runtime_unavailable(self._assignments.statuses.get(key), self._clock.now_s()))
            if isinstance(error, DeadlineExceeded):
                raise
            self._queue.add_after(None, EVENTS_RETRY_S)  # only the resync retries; once it succeeds, it queues every Instance
            return None

    async def _resync(self) -> float:
        await self._containers.learn()
        for key in await self._images.loaded():
            self._troubles.forget(key)
        on_disk = await asyncio.to_thread(self._instances_on_disk)
        known = self._containers.keys() | self._assignments.all().keys() | self._assignments.statuses.keys()
        for key in known:
            self._queue.add(key)
        if self._assignments.is_known:
            await self._sweep(on_disk - {key.text for key in known})
        return RESYNC_S

    def _instances_on_disk(self) -> set[str]:
        networks = self._networks.instances() if self._networks is not None else set()
        runs = set(self._datasets.runs.uses) if self._datasets is not None else set()
        return self._logs.instances() | self._volumes.instances() | self._evictions.instances() | networks | runs

    async def _sweep(self, leftovers: set[str]) -> None:
        """Removes the leftover files of Instances, as when an agent was killed after it had removed only their containers."""
        for instance in leftovers:
            in_use = {key.text for key in self._containers.keys() | self._assignments.all().keys()}  # by now
            if instance not in in_use and instance not in self._worked_on:
                with self._working_on(instance):
                    await self._reconciler.remove_files(instance)

    @contextmanager
    def _working_on(self, instance: str) -> Iterator[None]:
        """Keeps the sweep and the Instance's own work apart: the sweep would remove the files of a run that begins meanwhile."""
        self._worked_on.add(instance)
        try:
            yield
        finally:
            self._worked_on.remove(instance)

    async def _follow_events(self) -> None:
        """Follows the runtime's events, which only say where to look; after a gap the agent looks at everything.

        It ignores start events, because the agent starts the containers itself.
        """
        while True:
            try:
                async for event in self._runtime.events():
                    if event.kind is EventKind.RESYNC:
                        self._queue.add(None)
                    elif event.kind is not EventKind.STARTED and (key := self._containers.happened(event.id)) is not None:
                        self._queue.add(key)
            except VeilError as error:
                log.warning("the runtime's events cannot be read: %s: %s", error.reason, error.message)
            await asyncio.sleep(EVENTS_RETRY_S)

    async def _tend_logs(self) -> None:
        while True:
            try:
                await asyncio.to_thread(self._logs.tend, self._clock.now_s())
            except OSError as error:
                log.warning("log files cannot be maintained: %s", error.strerror)
            await asyncio.sleep(on_beat(TEND_S))
