"""Composes a home node's side of task pools. Every part follows the records, also when they are restored."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass

from veil.base.types import Clock, Obj, Random
from veil.cluster.mesh.ports import Handler
from veil.features.task_pools.lifecycle import TaskLifecycle
from veil.features.task_pools.links import HostLinks
from veil.features.task_pools.queues import TaskQueues
from veil.features.task_pools.records import TaskRecords, task_of
from veil.model.manifest.kubernetes.task_pools import is_pool
from veil.model.store.groups import Name
from veil.model.store.journal.tasks import TaskObjects
from veil.model.store.objects import WatchEvent
from veil.node.instances.holders import Holders
from veil.node.ports.granted import FindSecret
from veil.node.ports.store import FeatureStore
from veil.secrecy.placement.settings import LAN


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskHome:
    """Holds the home node's parts and functions that the scheduler of tasks uses."""

    table: TaskObjects
    store: FeatureStore
    find_secret: FindSecret
    holders: Holders
    clock: Clock
    random: Random
    ask: Handler
    """Sends TASKS to a host."""
    acts: Callable[[str], bool]
    """True if this node accepts the tasks of a namespace."""
    has_pools: Callable[[], bool]
    """True if all nodes of the cluster know slots."""
    namespace_uid: Callable[[str], str]
    on_run: Callable[[Obj, bool], None]
    """Is called with each Instance that was written or removed, and whether it still exists."""
    wake: Callable[[], None]
    """Has :meth:`TaskScheduler.sync` called soon."""
    lease_s: float = LAN.lease_s
    images: Callable[[str, Obj], dict[str, str]] = lambda namespace, template: {}
    """Returns the digests of a template's images that were loaded here for its namespace."""
    public_name: Callable[[str, str], str] = lambda namespace, name: name
    """Returns what other nodes call a workload."""


class TaskScheduler:
    """Shows the journal's tasks as soon as it is made, and runs them once :meth:`sync` is called."""

    def __init__(self, node: TaskHome) -> None:
        self.node = node
        self.records = TaskRecords(node.table, node.store, node.find_secret, node.namespace_uid)
        self.lifecycle = TaskLifecycle(self.records, node.clock, node.random)
        self.links = HostLinks(
            self.records,
            self.lifecycle,
            node.holders,
            node.clock,
            ask=node.ask,
            wake=self._wake,
            lease_s=node.lease_s,
            images=node.images,
        )
        self.queues = TaskQueues(self.records, node.clock, node.random, self.links.is_usable)
        self._pods: dict[Name, int] = {}
        self._pods_by_namespace = Counter[str]()
        self._is_started = False
        self.records.on_written = self._on_record_written
        self.records.on_touched = self._wake
        self.records.restore()
        for kind in ("Workload", "Instance", "ConfigMap", "Secret", "PersistentVolumeClaim"):
            node.store.subscribe(kind, self._on_store_event)

    def pods_in(self, namespace: str) -> int:
        """Returns how many pods the namespace's tasks ask for; at least one for each."""
        return self._pods_by_namespace[namespace]

    async def sync(self) -> None:
        """Takes the next steps. The chain must have been read. Raises StorageUnavailable."""
        if not self._is_started:
            self._is_started = True
            self.links.questions.start()
        self.records.follow_store()
        self.lifecycle.step()
        self.queues.assign()

    async def close(self) -> None:
        await self.links.questions.close()

    def _wake(self) -> None:
        if self._is_started:
            self.node.wake()

    def _on_record_written(self, obj: Obj, exists: bool) -> None:
        name = task_of(obj)
        if obj["kind"] == "Instance":
            self.links.note(obj, exists=exists, is_restored=not self._is_started)
            self.queues.note(obj, exists=exists)
            self.node.on_run(obj, exists)
        else:
            self._pods_by_namespace[name[0]] -= self._pods.pop(name, 0)
            if exists:
                self._pods[name] = max(1, obj["spec"]["replicas"])
                self._pods_by_namespace[name[0]] += self._pods[name]
        self.lifecycle.due[name] = None
        self._wake()

    def _on_store_event(self, event: WatchEvent) -> None:
        obj = event.object
        if is_pool(obj) or obj["kind"] not in ("Workload", "Instance"):
            if obj["kind"] != "Instance" and not event.is_of_status:
                self.queues.review(obj["metadata"]["namespace"])
            self._wake()
