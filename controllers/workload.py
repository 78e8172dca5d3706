"""The Workload controller makes and removes Instances until they are what their Workload asks for.

:func:`veil.model.rollout.plan.next_step` decides what to do, and this module decides when to ask it: at an event of a Workload,
at an event of one of its Instances that can change the plan, when an Instance has been ready for long enough, and in a periodic
sweep. The sweep finds deletions whose events were lost with a watch, so it also follows each new beginning of a watch.

Status is not written here: the node computes a Workload's status from its Instances.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from typing import Any, NamedTuple, Protocol

import kopf

from veil.base.concurrency.work_queue import RetryPauses, WorkQueue
from veil.base.types import metadata_of
from veil.client.kinds import GROUP, INSTANCES, VERSION, WORKLOADS, Obj, Resource
from veil.errors import AlreadyExists, Conflict, NotFound
from veil.model.rollout.instance import desired_and_observed, desired_of, new_instance, observed_of, settles_s
from veil.model.rollout.names import LABEL_WORKLOAD
from veil.model.rollout.plan import is_steady, next_step
from veil.model.rollout.state import TERMINATING

log = logging.getLogger(__name__)

SWEEP_S = 10.0
SWEPT_PER_S = 50
SWEEP_MAX_S = 600.0
"""The pause after a sweep grows with the objects that it has read, from SWEEP_S up to this: its cost at rest stays level."""

ORPHAN_GRACE_S = 5.0
"""How long an Instance without a Workload stays: a node that has just started may not have read the Workload yet.

If the controller has seen the Workload's deletion, it removes the Instance at once.
"""

FIRST_SWEEP_S = ORPHAN_GRACE_S + 0.5
"""How long after the beginning of a watch the sweep comes."""

CREATED_AT_ONCE = 8
"""How many Instances of a Workload are created together. Replicas that reach the coordinator apart may cost a round each."""

RETRY = RetryPauses(0.025, SWEEP_S)
"""The first pauses are short: the API is on the same machine."""


class WorkloadName(NamedTuple):
    """Names a Workload."""

    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


class WorkloadApi(Protocol):
    """The controller asks this of the node's API (:class:`veil.client.api.ApiClient`)."""

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None: ...

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj: ...

    async def create(self, resource: Resource, obj: Obj, namespace: str = "") -> Obj: ...

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj: ...


class WorkloadController:
    """Reconciles each Workload independently. In ``queue``, the key None stands for the sweep."""

    def __init__(
        self, api: WorkloadApi, *, now_s: Callable[[], float] = time.monotonic, wall_s: Callable[[], float] = time.time
    ) -> None:
        self.queue: WorkQueue[WorkloadName | None] = WorkQueue("Workload", self._look, retry=RETRY)
        self._api = api
        self._now_s = now_s
        self._wall_s = wall_s
        self._facts: dict[tuple[str, WorkloadName], object] = {}
        self._is_sweep_due = False
        self._deleted: set[WorkloadName] = set()
        self._missing_s: dict[WorkloadName, float] = {}
        self._steady: dict[WorkloadName, set[str]] = {}
        """The uids of the Instances of each Workload that was steady at its last look. Any reason to look again ends that."""

    def workload_changed(self, obj: Obj, *, gone: bool) -> None:
        """Handles an event of a Workload."""
        key = _key_of(obj)
        metadata = metadata_of(obj)
        facts = (metadata.get("uid"), metadata.get("generation"), "deletionTimestamp" in metadata, desired_of(obj))
        if gone:
            self._deleted.add(key)
        else:
            self._deleted.discard(key)
        if self._is_news("Workload", obj, facts, gone):
            self.queue.add(key)

    def instance_changed(self, obj: Obj, *, gone: bool) -> None:
        """Handles an event of an Instance."""
        key = _owner_of(obj)
        uid = obj["metadata"].get("uid")
        observed = observed_of(obj)
        stays_steady = not gone and observed.phase != TERMINATING and uid in self._steady.get(key, ())
        if self._is_news("Instance", obj, (uid, observed), gone) and not stays_steady:
            self.queue.add(key)

    def watch_began(self) -> None:
        """Handles an object with which a watch begins. The watch before it may have missed a deletion."""
        if not self._is_sweep_due:
            self._is_sweep_due = True
            self.queue.add_after(None, FIRST_SWEEP_S)

    def _is_news(self, kind: str, obj: Obj, facts: object, gone: bool) -> bool:
        """True if the event can change the plan: renewals change a status every few seconds and the plan hardly ever."""
        name = (kind, _key_of(obj))
        before = self._facts.pop(name, None)
        if not gone:
            self._facts[name] = facts
        return gone or before != facts

    async def sweep(self) -> int:
        """Queues every Workload that is not at rest, and Instances without one. Returns how many objects it has read.

        Raises what the API raises.
        """
        self._is_sweep_due = False
        workloads = {_key_of(obj): obj for obj in (await self._api.list(WORKLOADS))["items"]}
        instances: dict[WorkloadName, list[Obj]] = {key: [] for key in workloads}
        for obj in (await self._api.list(INSTANCES))["items"]:
            instances.setdefault(_owner_of(obj), []).append(obj)
        for key in self._missing_s.keys() - (instances.keys() - workloads.keys()):
            del self._missing_s[key]
        for key, own_instances in instances.items():
            if key not in workloads or next_step(*desired_and_observed(workloads[key], own_instances, self._wall_s())):
                self.queue.add(key)
        return len(workloads) + sum(map(len, instances.values()))

    async def _look(self, key: WorkloadName | None) -> float | None:
        """Does what is to be done now, and returns in how long the next Instance will have been ready for long enough."""
        if key is None:
            objects = await self.sweep()
            return FIRST_SWEEP_S if self._is_sweep_due else min(max(objects / SWEPT_PER_S, SWEEP_S), SWEEP_MAX_S)
        self._steady.pop(key, None)
        workload = await self._api.find(WORKLOADS, key.name, key.namespace)
        instance_list = await self._api.list(INSTANCES, key.namespace, labels=f"{LABEL_WORKLOAD}={key.name}")
        instances: list[Obj] = instance_list["items"]
        if workload is None:
            return await self._orphaned(key, instances)
        self._missing_s.pop(key, None)
        planned_s = self._wall_s()
        desired, observed = desired_and_observed(workload, instances, planned_s)
        step = next_step(desired, observed)
        uids = {obj["metadata"]["name"]: str(obj["metadata"].get("uid", "")) for obj in instances}
        if is_steady(desired, observed):
            self._steady[key] = set(uids.values())
        for name in step.remove:
            await self._remove(key, name, uids[name])
        await self._create(key, [new_instance(workload, generation, replica) for generation, replica in step.create])
        if step:
            log.info("workload %s: %d created, %d removed", key, len(step.create), len(step.remove))
        coming = [at_s for obj in instances if (at_s := settles_s(workload, obj)) > planned_s]
        return min(coming) - self._wall_s() if coming else None

    async def _create(self, key: WorkloadName, instances: list[Obj]) -> None:
        """Creates the Instances that are not there yet. No request is under way any more when it raises."""
        for begin in range(0, len(instances), CREATED_AT_ONCE):
            calls = (self._api.create(INSTANCES, obj, key.namespace) for obj in instances[begin : begin + CREATED_AT_ONCE])
            for result in await asyncio.gather(*calls, return_exceptions=True):
                if isinstance(result, BaseException) and not isinstance(result, AlreadyExists):
                    raise result

    async def _orphaned(self, key: WorkloadName, instances: list[Obj]) -> float | None:
        """Removes the Instances of a Workload that is gone, or returns when to look again."""
        if instances and key not in self._deleted:
            since_s = self._missing_s.setdefault(key, self._now_s())
            if self._now_s() - since_s < ORPHAN_GRACE_S:
                return ORPHAN_GRACE_S
        for obj in instances:
            await self._remove(key, obj["metadata"]["name"], str(obj["metadata"].get("uid", "")))
        self._missing_s.pop(key, None)
        self._deleted.discard(key)
        return None

    async def _remove(self, key: WorkloadName, name: str, uid: str) -> None:
        """Removes an Instance, unless it is gone already or another one has its name by now."""
        with contextlib.suppress(NotFound, Conflict):
            await self._api.delete(INSTANCES, name, key.namespace, uid=uid)


def _key_of(obj: Obj) -> WorkloadName:
    return WorkloadName(obj["metadata"]["namespace"], obj["metadata"]["name"])


def _owner_of(instance: Obj) -> WorkloadName:
    return WorkloadName(instance["metadata"]["namespace"], instance["spec"]["workload"])


@kopf.on.startup()
async def begin(memo: kopf.Memo, **_: Any) -> None:
    """Starts the controller. ``memo.client`` comes from ``connection.py``, which is loaded first."""
    memo.workloads = WorkloadController(memo.client)
    memo.workloads.queue.start()
    memo.workloads.watch_began()


@kopf.on.cleanup()
async def end(memo: kopf.Memo, **_: Any) -> None:
    await memo.workloads.queue.close()


@kopf.on.event(GROUP, VERSION, WORKLOADS.plural)
async def workload_event(event: kopf.RawEvent, memo: kopf.Memo, **_: Any) -> None:
    if event["type"] is None:
        memo.workloads.watch_began()
    memo.workloads.workload_changed(event["object"], gone=event["type"] == "DELETED")


@kopf.on.event(GROUP, VERSION, INSTANCES.plural)
async def instance_event(event: kopf.RawEvent, memo: kopf.Memo, **_: Any) -> None:
    if event["type"] is None:
        memo.workloads.watch_began()
    memo.workloads.instance_changed(event["object"], gone=event["type"] == "DELETED")
