"""The CronJob controller begins a run, which is a Workload, whenever one is due, and deletes old ones.

:func:`veil.model.rollout.runs.step` decides what to do; this module decides when to ask it, and carries out the answer. Only the
first home node that is alive is shown the CronJobs of a namespace, so it alone begins runs. If two nodes act for a moment, both
create the same run, and the second gets AlreadyExists.
"""

import contextlib
import logging
import time
from collections.abc import Callable
from datetime import datetime
from typing import Any, NamedTuple, Protocol

import kopf

from veil.base.concurrency.work_queue import RetryPauses, WorkQueue
from veil.base.types import rfc3339
from veil.client.kinds import CRONJOBS, GROUP, VERSION, WORKLOADS, Obj, Resource
from veil.errors import AlreadyExists, Conflict, NotFound
from veil.model.manifest.kubernetes.cronjobs import workload_for
from veil.model.manifest.values.cron import CronSchedule
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.runs import LABEL_CRONJOB, Run, next_run_name, run_name, run_of, step

log = logging.getLogger(__name__)

LOOK_S = 10.0
"""How often each CronJob is looked at without an event: for runs that have ended, and for a clock that was set."""

RETRY = RetryPauses(1.0, 8.0)
"""With their jitter the pauses stay below LOOK_S."""


class CronJobName(NamedTuple):
    """Names a CronJob."""

    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


class CronJobApi(Protocol):
    """The controller asks this of the node's API (:class:`veil.client.api.ApiClient`)."""

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None: ...

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj: ...

    async def create(self, resource: Resource, obj: Obj, namespace: str = "") -> Obj: ...

    async def patch(self, resource: Resource, name: str, change: Obj, namespace: str = "", *, subresource: str = "") -> Obj: ...

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj: ...


class CronJobController:
    """Looks at each CronJob when a run is due. ``mine`` shows the CronJobs that this node acts for, ``everybody`` all objects."""

    def __init__(self, mine: CronJobApi, everybody: CronJobApi, *, now_s: Callable[[], float] = time.time) -> None:
        self.queue = WorkQueue("CronJob", self._look, retry=RETRY)
        self._mine = mine
        self._everybody = everybody
        self._now_s = now_s
        self._since_s: dict[CronJobName, float] = {}
        """Since when this node acts for each CronJob.

        Runs that were due before then are skipped, unless the CronJob's status or its runs show when the last one was due.
        """

    def on_changed(self, cronjob: Obj) -> None:
        """Handles the event that a CronJob exists, and may have changed."""
        self._since_s.setdefault(_key_of(cronjob), self._now_s())
        self.queue.add(_key_of(cronjob))

    def on_gone(self, cronjob: Obj) -> None:
        """Handles the event that another node acts for a CronJob, or that it is deleted: then the node deletes its runs."""
        self._since_s.pop(_key_of(cronjob), None)
        self.queue.cancel(_key_of(cronjob))

    async def _look(self, key: CronJobName) -> float | None:
        """Does what is due, and returns when to look again."""
        cronjob = await self._mine.find(CRONJOBS, key.name, key.namespace)
        now_s = self._now_s()
        if cronjob is None:
            self._since_s.pop(key, None)
            return None
        if withheld_from(cronjob) or cronjob["metadata"].get("deletionTimestamp"):
            return LOOK_S
        await self._act(key, cronjob, self._since_s.setdefault(key, now_s))
        due_s = CronSchedule(cronjob["spec"]["schedule"], cronjob["spec"].get("timeZone", "")).after(now_s)
        return LOOK_S if due_s is None else min(LOOK_S, due_s - self._now_s())

    async def _act(self, key: CronJobName, cronjob: Obj, since_s: float) -> None:
        runs = await self._runs(key)
        now_s = self._now_s()
        last_s = _seconds((cronjob.get("status") or {}).get("lastScheduleTime", ""))
        plan = step(cronjob["spec"], runs, since_s=last_s or (0.0 if any(run.due_s for run in runs) else since_s), now_s=now_s)
        for run in plan.remove:
            await self._remove(key, run)
        if plan.begin_s is None:
            return
        name = run_name(key.name, plan.begin_s)
        following = next_run_name(key.name, cronjob["spec"], plan.begin_s)
        with contextlib.suppress(AlreadyExists):
            await self._everybody.create(WORKLOADS, workload_for(cronjob, name, following), key.namespace)
        log.info("CronJob %s: started %s", key, name)
        change = {"status": {"lastScheduleTime": rfc3339(plan.begin_s)}}
        await self._mine.patch(CRONJOBS, key.name, change, key.namespace, subresource="status")

    async def _runs(self, key: CronJobName) -> list[Run]:
        workloads = await self._everybody.list(WORKLOADS, key.namespace, labels=f"{LABEL_CRONJOB}={key.name}")
        return [run_of(workload) for workload in workloads["items"]]

    async def _remove(self, key: CronJobName, run: Run) -> None:
        """Removes a run, unless it is gone already or another one has its name by now."""
        with contextlib.suppress(NotFound, Conflict):
            await self._everybody.delete(WORKLOADS, run.name, key.namespace, uid=run.uid)


def _key_of(cronjob: Obj) -> CronJobName:
    return CronJobName(cronjob["metadata"]["namespace"], cronjob["metadata"]["name"])


def _seconds(text: str) -> float:
    return datetime.fromisoformat(text).timestamp() if text else 0.0


@kopf.on.startup()
async def begin(memo: kopf.Memo, **_: Any) -> None:
    memo.cronjobs = CronJobController(memo.client, memo.everybody)
    memo.cronjobs.queue.start()


@kopf.on.cleanup()
async def end(memo: kopf.Memo, **_: Any) -> None:
    await memo.cronjobs.queue.close()


@kopf.on.event(GROUP, VERSION, CRONJOBS.plural)
async def cronjob_event(event: kopf.RawEvent, memo: kopf.Memo, **_: Any) -> None:
    if event["type"] == "DELETED":
        memo.cronjobs.on_gone(event["object"])
    else:
        memo.cronjobs.on_changed(event["object"])
