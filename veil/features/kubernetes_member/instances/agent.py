"""The pod agent runs a node's Instances in a Kubernetes namespace, as :mod:`veil.host.agent.agent` runs them on a machine.

Everything is level-triggered. Another desired state, a change in a mirror or a timer only says *which* Instance to look at; what
is done follows from what is desired, what the namespace has, and the Instance's record. So a node that was killed adopts its pods
by doing what it always does. Probes, restarts and the replacement of a pod are Kubernetes' work.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

from veil.base.concurrency.loops import restart_on_error
from veil.base.concurrency.task_set import cancel_and_wait
from veil.base.concurrency.work_queue import RetryPauses, WorkQueue
from veil.base.types import Clock, ReplicaKey, SystemRandom
from veil.errors import NotFound, RuntimeUnavailable
from veil.features.kubernetes_member.instances.claims import prune_claims
from veil.features.kubernetes_member.instances.reconciler import PodReconciler
from veil.features.kubernetes_member.instances.records import PodRecords
from veil.features.kubernetes_member.instances.sessions import PodSessions
from veil.features.kubernetes_member.instances.starts import PodSetup, PodStarts
from veil.features.kubernetes_member.instances.use import PodMeter
from veil.features.kubernetes_member.instances.workloads import InstanceWorkloads
from veil.features.kubernetes_member.namespace import KubernetesNamespace
from veil.host.agent.assignments import Assignments
from veil.host.agent.grace import Grace
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.restarts import RestartRequests
from veil.host.agent.status import runtime_unavailable
from veil.host.agent.volumes.data_directories import KeptData
from veil.host.agent.volumes.directories import VolumeKind
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.peers.status import StatusDetails
from veil.model.wire.placement.rounds import InstanceStatus

log = logging.getLogger(__name__)

RESYNC_S = 30.0
"""How often the agent looks at everything without a reason."""

SWEEP_S = 600.0
"""How often it looks for Secrets and records of Instances that are gone. Only a crash leaves any."""

RETRY_MAX_S = 5.0
"""How long an Instance may still wait after the API server is back."""

AWAY_S = 3.0
"""How long the mirrors may be behind before statuses say so. A watch that breaks is back sooner."""

PARALLEL = 32
"""How many Instances are looked at together. An API server slows down a client that asks for more at once."""


class PodAgent:
    """Implements :class:`veil.host.agent.ports.InstanceRunner`. It keeps its records in ``directory``.

    It calls ``on_status`` with every change of an Instance's status, and ``on_gone`` when an Instance has no pod left on a
    machine that answers. It removes nothing before the first :meth:`set_desired`.
    """

    def __init__(
        self,
        namespace: KubernetesNamespace,
        clock: Clock,
        directory: Path,
        on_status: Callable[[ReplicaKey, InstanceStatus], None],
        *,
        setup: PodSetup,
        on_gone: Callable[[ReplicaKey], None] = lambda key: None,
    ) -> None:
        self._namespace = namespace
        self._clock = clock
        self._networks = setup.networks
        self._records = PodRecords(directory)
        self._assignments = Assignments(on_status)
        self._workloads = InstanceWorkloads(namespace)
        self._queue: WorkQueue[ReplicaKey | None] = WorkQueue(
            "pod agent", self._reconcile, retry=RetryPauses(most_s=RETRY_MAX_S), parallel=PARALLEL, random=SystemRandom()
        )
        self._workloads.subscribe(self._queue.add, self._mirrors_changed)
        self._starts = PodStarts(self._workloads, clock, setup)
        restart_requests = RestartRequests()
        self._reconciler = PodReconciler(
            self._workloads,
            self._assignments,
            clock,
            starts=self._starts,
            records=self._records,
            restart_requests=restart_requests,
            on_gone=on_gone,
        )
        self.sessions = PodSessions(
            namespace, self._workloads, self._assignments, clock, restart_requests=restart_requests, wake=self._queue.add
        )
        self.meter = PodMeter(namespace, self._assignments.all, self._workloads.of)
        self._behind_since_s: float | None = clock.monotonic_s()
        self._has_adopted = False
        self._swept_s = float("-inf")
        self._tasks: list[asyncio.Task[None]] = []

    async def start(self) -> None:
        """Starts the agent's tasks. The API server may be away."""
        await asyncio.to_thread(self._records.adopt)
        self._queue.start()
        self._queue.add(None)
        self._tasks = [
            asyncio.create_task(restart_on_error("pod agent's mirror", mirror.run)) for mirror in self._workloads.mirrors
        ]

    async def close(self) -> None:
        """Stops the agent's tasks. Pods keep running."""
        await cancel_and_wait(*self._tasks)
        await self._queue.close()

    def set_desired(
        self, desired: Mapping[ReplicaKey, DesiredInstance], ended: Iterable[ReplicaKey] = (), *, grace: Grace | None = None
    ) -> None:
        """Sets exactly which Instances run here from now on; the agent stops and removes every other one in the namespace.

        ``ended`` are reported as gone even if there never was anything of them. ``grace``: how long a removal may take.
        """
        before = self._reconciler.grace
        self._reconciler.grace = grace or Grace()
        if not self._assignments.is_known:
            self._queue.add(None)
        changed = self._assignments.assign(desired, ended) | (self._reconciler.grace.at_once - before.at_once)
        for key in sorted(changed | self._assignments.ended):
            self._queue.add(key)

    @property
    def given_up(self) -> frozenset[ReplicaKey]:
        """Returns the Instances that another node may take: see :mod:`veil.features.kubernetes_member.instances.hindrances`."""
        return self._reconciler.given_up

    def statuses(self) -> dict[ReplicaKey, InstanceStatus]:
        """Returns the last status of each Instance that is here."""
        return dict(self._assignments.statuses)

    def desired(self) -> Mapping[ReplicaKey, DesiredInstance]:
        """Returns the Instances that :meth:`set_desired` has set last."""
        return self._assignments.all()

    def containers(self, key: ReplicaKey) -> tuple[ContainerReport, ...]:
        """Returns none: an Instance outlives its pods, and its record counts the restarts of all containers together."""
        return ()

    def details(self, key: ReplicaKey) -> StatusDetails:
        """Returns the part of an Instance's status that only its home nodes get."""
        return self._assignments.details(key)

    def words(self) -> dict[ReplicaKey, tuple[str, str]]:
        """Returns reason and full message of each Instance that does not simply run, for callers who may read its logs."""
        return self._assignments.words()

    async def disk_bytes(self, key: ReplicaKey) -> int:
        """Raises NotFound: only an account with rights on machines learns what a pod holds of the disk."""
        raise NotFound("this node does not measure what its Pods hold of the disk")

    async def keep_claims(self, kept: KeptData) -> None:
        """Removes the claims that are not to be ``kept``, and that no Instance here has. Raises VeilError."""
        volumes = [volume for plan in self._reconciler.plans() for volume in plan.volumes if volume.kind is VolumeKind.CLAIM]
        await prune_claims(self._namespace, kept.besides(volume.source for volume in volumes), self._clock.now_s())

    async def _reconcile(self, key: ReplicaKey | None) -> float | None:
        """Brings one Instance closer to what is desired (None: finds out which there are). Returns when to look again."""
        if not self._assignments.is_known:
            return None
        if key is None:
            return await self._resync()
        if not self._workloads.is_current:
            if self._workloads.is_away and self._clock.monotonic_s() - (self._behind_since_s or 0.0) >= AWAY_S:
                self._report_away(key)
            return AWAY_S
        try:
            desired = self._assignments.get(key)
            return await (self._reconciler.remove(key) if desired is None else self._reconciler.run(desired))
        except RuntimeUnavailable:
            self._report_away(key)
            raise

    def _mirrors_changed(self) -> None:
        self._behind_since_s = None if self._workloads.is_current else self._behind_since_s or self._clock.monotonic_s()
        self._queue.add(None)

    def _report_away(self, key: ReplicaKey) -> None:
        desired = self._assignments.get(key)
        if desired is None or desired.reserved:
            return
        record = self._records.of(key)
        if record.end is not None and self._reconciler.due_restart(key) is None:
            self._assignments.publish(key, record.end, said=record.end_said)
        else:
            self._assignments.publish(key, runtime_unavailable(self._assignments.statuses.get(key), self._clock.now_s()))

    async def _resync(self) -> float:
        for key in self._keys():
            self._queue.add(key)
        if not self._workloads.is_current:
            return RESYNC_S
        if not self._has_adopted:
            for key in self._keys():
                await self._starts.tell_address(key, self._workloads.of(key))
            await self._networks.remove_others(self._keys())
            self._has_adopted = True
        if self._clock.monotonic_s() - self._swept_s >= SWEEP_S:
            await self._sweep()
            self._swept_s = self._clock.monotonic_s()
        return RESYNC_S

    def _keys(self) -> set[ReplicaKey]:
        assignments = self._assignments
        return self._workloads.keys() | assignments.all().keys() | assignments.statuses.keys() | assignments.ended

    async def _sweep(self) -> None:
        """Queues Instances of which only Secrets or a record are left, because an agent was killed while it removed them."""
        for key in (await self._workloads.with_secrets() | self._records.keys()) - self._keys():
            self._queue.add(key)
