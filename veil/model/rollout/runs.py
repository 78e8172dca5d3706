"""Decides which run a CronJob starts and which runs it removes, given its schedule and its runs so far. Pure.

One pass says what is to be done now; a run that is due stays due until one has begun for that time or a later one. So a run that
had to wait, or was missed while no home node was alive, begins late, and of several missed runs only the last one begins.
"""

from collections.abc import Collection
from typing import NamedTuple

from veil.base.types import Obj, metadata_of, rfc3339
from veil.model.manifest.ending import ended
from veil.model.manifest.kubernetes.cronjobs import LABEL_CRONJOB as LABEL_CRONJOB
from veil.model.manifest.values.cron import CronSchedule
from veil.model.wire.placement.next_run import PLACE_KEPT_MAX_S

MINUTE_S = 60


class Run(NamedTuple):
    """A run is one Workload that a CronJob has begun."""

    name: str
    uid: str
    due_s: int
    succeeded: bool = False
    failed: bool = False
    is_recorded: bool = False
    """True once the chain has its end. Until then the end is lost if the run's node leaves."""

    @property
    def has_ended(self) -> bool:
        return self.succeeded or self.failed


class Step(NamedTuple):
    """A step does ``remove`` first, then begins the run that is due at ``begin_s``."""

    remove: tuple[Run, ...] = ()
    begin_s: int | None = None


def run_name(cronjob: str, due_s: int) -> str:
    """Names a run by its due time, as Kubernetes does, so that two nodes that both start it create only one run."""
    return f"{cronjob}-{due_s // MINUTE_S}"


def next_run_name(cronjob: str, spec: Obj, due_s: int) -> str:
    """Returns the name of the run after the one at ``due_s``; empty if that is too far away for nodes to keep its places."""
    next_s = CronSchedule(spec["schedule"], spec.get("timeZone", "")).after(due_s)
    return run_name(cronjob, int(next_s)) if next_s is not None and next_s <= due_s + PLACE_KEPT_MAX_S else ""


def run_of(workload: Obj) -> Run:
    """Returns a Workload with a CronJob's label as the plan sees it."""
    metadata = metadata_of(workload)
    workload_status = workload.get("status") or {}
    true_types = {condition["type"] for condition in workload_status.get("conditions") or () if condition["status"] == "True"}
    minutes = metadata["name"].rpartition("-")[2]
    due_s = int(minutes) * MINUTE_S if minutes.isascii() and minutes.isdigit() else 0
    return Run(
        name=metadata["name"],
        uid=metadata.get("uid", ""),
        due_s=due_s,
        succeeded="Complete" in true_types,
        failed="Failed" in true_types and not workload_status.get("active"),
        is_recorded=ended(workload) is not None,
    )


def step(spec: Obj, runs: Collection[Run], *, since_s: float, now_s: float) -> Step:
    """Returns the next step. What was due up to ``since_s`` has been handled already, or is skipped."""
    expired = beyond_history(spec, runs)
    last_s = max([since_s, *(run.due_s for run in runs)])
    due_s = None if spec.get("suspend") else CronSchedule(spec["schedule"], spec.get("timeZone", "")).latest(last_s, now_s)
    if due_s is None or now_s - due_s > spec.get("startingDeadlineSeconds", float("inf")):
        return Step(remove=tuple(expired))
    active = [run for run in runs if not run.has_ended]
    policy = spec.get("concurrencyPolicy", "Allow")
    if active and policy == "Forbid":
        return Step(remove=tuple(expired))
    return Step(remove=(*expired, *(active if policy == "Replace" else ())), begin_s=due_s)


def beyond_history(spec: Obj, runs: Collection[Run]) -> list[Run]:
    """Returns the finished runs that the history limits have no room for."""
    return [
        *_without_newest(spec.get("successfulJobsHistoryLimit", 3), [run for run in runs if run.succeeded]),
        *_without_newest(spec.get("failedJobsHistoryLimit", 1), [run for run in runs if run.failed and not run.succeeded]),
    ]


def _without_newest(kept: int, runs: list[Run]) -> list[Run]:
    """Returns ``runs`` without the newest ``kept`` ones, and without the newest ``kept`` recorded ones.

    So only a recorded run displaces a recorded one, and runs that never get a record do not pile up.
    """
    newest_first = sorted(runs, key=lambda run: run.due_s)[::-1]
    recorded = [run for run in newest_first if run.is_recorded]
    return [run for run in reversed(newest_first[kept:]) if run not in recorded[:kept]]


def status(cronjob: Obj, runs: Collection[Obj]) -> Obj:
    """Returns a CronJob's status: what it has recorded, updated with the runs that this node knows."""
    recorded = dict(cronjob.get("status") or {})
    run_pairs = [(run_of(workload), workload) for workload in runs]
    times = [rfc3339(run.due_s) for run, _ in run_pairs if run.due_s] + [recorded.get("lastScheduleTime", "")]
    ends = [(workload.get("status") or {}).get("ended", {}).get("at", "") for run, workload in run_pairs if run.succeeded]
    ends.append(recorded.get("lastSuccessfulTime", ""))
    last_times = {"lastScheduleTime": max(times), "lastSuccessfulTime": max(ends)}
    active = [
        {
            "apiVersion": "batch/v1",
            "kind": "Job",
            "namespace": workload["metadata"]["namespace"],
            "name": run.name,
            "uid": run.uid,
        }
        for run, workload in run_pairs
        if not run.has_ended
    ]
    return recorded | {name: at for name, at in last_times.items() if at} | {"active": active}
