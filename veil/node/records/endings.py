"""A home node records that work has ended, and deletes work whose time to live is over or whose CronJob is gone.

The first home node that is alive does it, because it hears how replicas fare and its operator may write in the namespace. Until
the record is on the chain, work whose node leaves is done again.

With the success of a CronJob's run it deletes the older run that this pushes out of the history, so that both can share a block.
The CronJob's controller would do that a few seconds later.

It also deletes a trial that is left over, because the node that asked the question has died.
"""

import asyncio
from collections.abc import Awaitable, Callable

from veil.base.types import Clock, Obj, metadata_of
from veil.model.manifest.ending import RECORD, WorkOutcome, ended, is_to_end
from veil.model.manifest.kubernetes.once import is_once
from veil.model.manifest.kubernetes.task_pools import is_task
from veil.model.manifest.withheld import withheld_from
from veil.model.rollout.instance import desired_of
from veil.model.rollout.runs import LABEL_CRONJOB, beyond_history, run_name, run_of
from veil.model.rollout.trial_limits import TRIAL_LIFE_MAX_S
from veil.model.rollout.work import ALL_SUCCEEDED, result
from veil.model.store.names import object_of
from veil.model.store.objects import ObjectStore
from veil.node.instances.replicas import instances_of
from veil.node.records.batch import reconcile_each
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.finalizers import finalizers_of


class Endings:
    """Records how work has ended.

    ``acts`` is true for a workload in this node's charge; ``apply`` and ``delete`` write to the chain. ``apply`` calls its last
    argument when it sends its transaction.

    ``is_counted`` is false for work on every node that may need more replicas. That has not succeeded yet.
    ``is_cronjob_gone`` looks a namespace and a name up in a complete view, because the store may not show a CronJob yet.
    """

    def __init__(
        self,
        store: ObjectStore,
        clock: Clock,
        *,
        acts: Callable[[Obj], bool],
        apply: Callable[[Admitted, Obj | None, Callable[[], None]], Awaitable[Obj]],
        delete: Callable[[Obj], Awaitable[bool]],
        is_cronjob_gone: Callable[[str, str], Awaitable[bool]],
        is_counted: Callable[[Obj], bool] = lambda workload: True,
    ) -> None:
        self._is_counted = is_counted
        self._is_cronjob_gone = is_cronjob_gone
        self._store = store
        self._clock = clock
        self._acts = acts
        self._apply = apply
        self._delete = delete
        self._trials_since_s: dict[str, float] = {}
        """When this node first saw each trial, by its uid. Its own clock counts, so that no other clock ends a question."""

    async def sync(self) -> None:
        """Records the end of finished work, and deletes expired work, orphaned runs and abandoned trials."""
        work = [workload for workload in self._store.grouped("Workload", _is_work).of(True) if self._acts(workload)]
        instances = {object_of(workload): instances_of(self._store, object_of(workload)) for workload in work}

        async def reconcile(workload: Obj) -> None:
            await self._reconcile(workload, instances[object_of(workload)])

        async def delete_orphan(run: Obj) -> None:
            if await self._is_cronjob_gone(run["metadata"]["namespace"], run["metadata"]["labels"][LABEL_CRONJOB]):
                await self._delete(run)

        orphans = [run for run in work if self._is_orphaned_run(run)]
        await reconcile_each(orphans, delete_orphan, for_what="that its CronJob is gone")
        await reconcile_each([workload for workload in work if workload not in orphans], reconcile, for_what="how it ended")
        await reconcile_each(self._abandoned_trials(), self._remove, for_what="that its question is over")

    async def _remove(self, workload: Obj) -> None:
        await self._delete(workload)

    def _abandoned_trials(self) -> list[Obj]:
        trials = {trial["metadata"]["uid"]: trial for trial in self._store.grouped("Workload", _is_trial).of(True)}
        now_s = self._clock.monotonic_s()
        self._trials_since_s = {uid: self._trials_since_s.get(uid, now_s) for uid in trials}
        return [
            trial for uid, trial in trials.items() if now_s - self._trials_since_s[uid] >= TRIAL_LIFE_MAX_S and self._acts(trial)
        ]

    def _is_orphaned_run(self, workload: Obj) -> bool:
        """True if it is a run of a CronJob that the store lacks."""
        metadata = metadata_of(workload)
        run = run_of(workload)
        cronjob = (metadata.get("labels") or {}).get(LABEL_CRONJOB, "")
        is_run = bool(cronjob) and run_name(cronjob, run.due_s) == run.name
        return is_run and self._store.find("CronJob", metadata["namespace"], cronjob) is None

    async def _reconcile(self, workload: Obj, instances: list[Obj]) -> None:
        if is_once(workload) and "deletionTimestamp" in workload["metadata"] and not finalizers_of(workload):
            return  # its end completes its deletion
        desired = desired_of(workload)
        record = ended(workload)
        now_s = int(self._clock.now_s())
        if record is None or not desired.is_over:
            if (reason := result(workload, instances)) and (reason != ALL_SUCCEEDED or self._is_counted(workload)):
                await self._record(workload, WorkOutcome(desired.generation, desired.replicas, reason, now_s))
            return
        ttl_s = workload["spec"].get("ttlSecondsAfterFinished")
        if ttl_s is not None and now_s >= record.at_s + ttl_s:
            await self._delete(workload)

    def _pushed_out_by(self, succeeded: Obj) -> list[Obj]:
        """Returns the other runs that a CronJob's history has no room for beside this one."""
        owner = _cronjob_of(succeeded)
        cronjob = self._store.find("CronJob", *owner) if owner else None
        if owner is None or cronjob is None or withheld_from(cronjob) or "deletionTimestamp" in cronjob["metadata"]:
            return []
        if cronjob["spec"].get("successfulJobsHistoryLimit") == 1:
            return []  # the only success must not go for one whose record can still fail
        newest = run_of(succeeded)._replace(succeeded=True, is_recorded=True)
        siblings = self._store.grouped("Workload", _cronjob_of).of(owner)
        others = {run_of(workload): workload for workload in siblings if workload["metadata"]["name"] != newest.name}
        return [others[run] for run in beyond_history(cronjob["spec"], [*others, newest]) if run != newest]

    async def _record(self, workload: Obj, record: WorkOutcome) -> None:
        """Writes the work's outcome to the chain.

        Raises LimitExceeded where the released envelope has no room: then the work is done again when its node leaves.
        """
        status = {**(workload.get("status") or {}), RECORD: record.to_status()}
        removals: list[asyncio.Task[None]] = []

        def remove_outdated() -> None:
            outdated = self._pushed_out_by(workload) if record.reason == ALL_SUCCEEDED else []
            removals.append(asyncio.create_task(reconcile_each(outdated, self._remove, for_what="that it is too old")))

        try:
            await self._apply(Admitted.of({**workload, "status": status}), workload, remove_outdated)
        finally:
            await asyncio.gather(*removals)


def _is_work(workload: Obj) -> bool | None:
    return (is_to_end(workload["spec"]) and not is_task(workload)) or None


def _cronjob_of(workload: Obj) -> tuple[str, str] | None:
    """Returns the namespace and the name of the CronJob whose run it is."""
    name = (workload["metadata"].get("labels") or {}).get(LABEL_CRONJOB)
    return (workload["metadata"]["namespace"], name) if name else None


def _is_trial(workload: Obj) -> bool | None:
    return bool(workload["spec"].get("trial")) or None
