"""CronJob → Workloads: begins a run whenever one is due, and forgets old ones.

What is to be done is decided by :func:`veil.rollout.runs.step`; here are only the times to look, and what a look does. Only the
first home node that is alive is shown the CronJobs of a namespace, so it alone begins runs. Should two think so for a moment,
both make the same run, and the second one is told AlreadyExists.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from datetime import datetime
from typing import Any, NamedTuple, Protocol

import kopf

from veil.client.kinds import CRONJOBS, GROUP, VERSION, WORKLOADS, Obj, Resource
from veil.errors import AlreadyExists, Conflict, NotFound, VeilError
from veil.manifest.kubernetes.cronjobs import workload_for
from veil.manifest.values.cron import CronSchedule
from veil.manifest.withheld import withheld_from
from veil.rollout.runs import LABEL_CRONJOB, Run, run_name, run_of, step
from veil.types import rfc3339

log = logging.getLogger(__name__)

LOOK_S = 10.0
"""How often each CronJob is looked at without a reason: for runs that have ended, and what failed the last time."""

TURN_S = 1.0
"""How late a run may begin because nobody looked."""


class CronJobName(NamedTuple):
    """A CronJob by name."""

    namespace: str
    name: str


class CronJobApi(Protocol):
    """What is asked of the node's API (:class:`veil.client.api.ApiClient`)."""

    async def find(self, resource: Resource, name: str, namespace: str = "") -> Obj | None: ...

    async def list(self, resource: Resource, namespace: str = "", *, labels: str = "", fields: str = "") -> Obj: ...

    async def create(self, resource: Resource, obj: Obj, namespace: str = "") -> Obj: ...

    async def patch(self, resource: Resource, name: str, change: Obj, namespace: str = "", *, subresource: str = "") -> Obj: ...

    async def delete(self, resource: Resource, name: str, namespace: str = "", *, uid: str = "") -> Obj: ...


class _Followed(NamedTuple):
    since_s: float
    """What was due before this node followed it is nobody's affair, unless something tells of its runs."""
    look_s: float
    """When to look next."""


class Runs:
    """``mine`` is the API's door for those that this node acts for, ``everybody`` the one for all objects."""

    def __init__(self, mine: CronJobApi, everybody: CronJobApi, *, now_s: Callable[[], float] = time.time) -> None:
        self._mine = mine
        self._everybody = everybody
        self._now_s = now_s
        self._followed: dict[CronJobName, _Followed] = {}

    def seen(self, cronjob: Obj) -> None:
        """It is there, maybe changed."""
        key, now_s = _key_of(cronjob), self._now_s()
        known = self._followed.get(key)
        self._followed[key] = _Followed(known.since_s if known else now_s, now_s)

    def gone(self, cronjob: Obj) -> None:
        """It is deleted, and its runs are by the node (:mod:`veil.node.instances.endings`); or another node acts for it."""
        self._followed.pop(_key_of(cronjob), None)

    async def run(self) -> None:
        """Look at each when it is time. Never ends by itself."""
        while True:
            for key, followed in list(self._followed.items()):
                if followed.look_s <= self._now_s():
                    await self._look(key, followed.since_s)
            await asyncio.sleep(TURN_S)

    async def _look(self, key: CronJobName, since_s: float) -> None:
        look_s = self._now_s() + LOOK_S
        try:
            cronjob = await self._mine.find(CRONJOBS, key.name, key.namespace)
            if cronjob is None:
                self._followed.pop(key, None)
                return
            if not withheld_from(cronjob):
                await self._act(key, cronjob, since_s)
                spec = cronjob["spec"]
                due_s = CronSchedule(spec["schedule"], spec.get("timeZone", "")).after(self._now_s())
                look_s = min(look_s, due_s or look_s)
        except VeilError as error:
            log.warning("CronJob %s/%s: %s: %s", *key, error.reason, error.message)
        except Exception:
            log.exception("CronJob %s/%s: it is looked at again", *key)
        if key in self._followed:
            self._followed[key] = _Followed(since_s, look_s)

    async def _act(self, key: CronJobName, cronjob: Obj, since_s: float) -> None:
        runs, now_s = await self._runs(key), self._now_s()
        last_s = _seconds((cronjob.get("status") or {}).get("lastScheduleTime", ""))
        found = step(cronjob["spec"], runs, since_s=last_s or (0.0 if any(run.due_s for run in runs) else since_s), now_s=now_s)
        for run in found.remove:
            await self._remove(key, run)
        if found.begin_s is None:
            return
        name = run_name(key.name, found.begin_s)
        with contextlib.suppress(AlreadyExists):
            await self._everybody.create(WORKLOADS, workload_for(cronjob, name), key.namespace)
        log.info("CronJob %s/%s: %s has begun", *key, name)
        change = {"status": {"lastScheduleTime": rfc3339(found.begin_s)}}
        await self._mine.patch(CRONJOBS, key.name, change, key.namespace, subresource="status")

    async def _runs(self, key: CronJobName) -> list[Run]:
        found = await self._everybody.list(WORKLOADS, key.namespace, labels=f"{LABEL_CRONJOB}={key.name}")
        return [run_of(one) for one in found["items"]]

    async def _remove(self, key: CronJobName, run: Run) -> None:
        """Gone already, or another one under the same name by now: nothing to remove."""
        with contextlib.suppress(NotFound, Conflict):
            await self._everybody.delete(WORKLOADS, run.name, key.namespace, uid=run.uid)


def _key_of(cronjob: Obj) -> CronJobName:
    return CronJobName(cronjob["metadata"]["namespace"], cronjob["metadata"]["name"])


def _seconds(text: str) -> float:
    return datetime.fromisoformat(text).timestamp() if text else 0.0


def _runs_of(memo: kopf.Memo) -> Runs:
    """Made with the first CronJob: many nodes have none."""
    if "cron_runs" not in memo:
        memo.cron_runs = Runs(memo.client, memo.everybody)
        memo.cron_turns = asyncio.create_task(memo.cron_runs.run(), name="runs of CronJobs")
    runs: Runs = memo.cron_runs
    return runs


@kopf.on.cleanup()
async def end(memo: kopf.Memo, **_: Any) -> None:
    if "cron_turns" in memo:
        memo.cron_turns.cancel()


@kopf.on.event(GROUP, VERSION, CRONJOBS.plural)
async def cronjob_event(event: kopf.RawEvent, memo: kopf.Memo, **_: Any) -> None:
    cronjob: Any = event["object"]
    if event["type"] == "DELETED":
        _runs_of(memo).gone(cronjob)
    else:
        _runs_of(memo).seen(cronjob)
