"""Computes a Workload's status from its Instances. The conditions are what a user reads and what ``veil wait`` waits for.

Reasons are stable identifiers. A reason that came with an Instance (from the placement round or from the node that runs it)
is shown as it is; among several, the one that keeps the most replicas back is shown.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from veil.base.types import Obj
from veil.model.manifest.values.conditions import StatusCondition, new_condition
from veil.model.rollout.instance import desired_of, observed_of, settled
from veil.model.rollout.ordered import is_outdated
from veil.model.rollout.state import TERMINATING
from veil.model.rollout.surplus import counted
from veil.model.rollout.trial import FITS, trial_answer
from veil.model.rollout.work import ALL_SUCCEEDED, REPLICA_FAILED, SUCCESS_POLICY, WorkTally, tally

ALL_PLACED = "AllPlaced"
ALL_AVAILABLE = "AllAvailable"
COMPLETE = "Complete"
ROLLING_OUT = "RollingOut"
REMOVING = "Removing"
INSTANCES_MISSING = "InstancesMissing"
PLACING = "Placing"
STARTING = "Starting"
SCALED_TO_ZERO = "ScaledToZero"
OWNER_DEPARTED = "OwnerDeparted"
WITHHELD = "Withheld"
NOT_ENDED = "NotEnded"
PAUSED = "Paused"

CONDITIONS = ("Placed", "Available", "Progressing")
"""These types are written here; others (such as UnderReplicated) belong to other parts and are kept as they are."""

OF_WORK = ("Complete", "Failed")
"""Only work that is to end has these conditions."""


@dataclass(frozen=True, slots=True)
class _Verdict:
    true: bool | None
    """None means that this node does not know."""
    reason: str
    message: str


def workload_status(workload: Obj, instances: list[Obj], now: str) -> dict[str, Any]:
    """Returns the whole status of ``workload``.

    ``now`` (RFC 3339) dates the conditions that change, and decides which Instances have been ready for ``minReadySeconds``.
    Nothing else depends on it.

    The generation that it observes is the Workload's own; which Instances are up to date depends on the template's.
    The same input with another ``now`` gives the same status as before, so that it may be recomputed at any time.
    """
    desired = desired_of(workload)
    generation = int(workload["metadata"]["generation"])
    observed = [(instance, observed_of(instance)) for instance in instances]
    remaining = [(instance, state) for instance, state in observed if state.phase != TERMINATING]
    present_numbers = [state.replica for _, state in remaining if state.generation == desired.generation]
    numbers = range(desired.replicas) if desired.goes_by_number else counted(desired.replicas, present_numbers)
    current = [instance for instance, state in remaining if state.generation == desired.generation and state.replica in numbers]
    old = [instance for instance, state in observed if state.generation != desired.generation]
    updated = len(current)
    kept_old = [instance for instance in old if desired.ordered and not is_outdated(desired, observed_of(instance))]
    current = current + [instance for instance in kept_old if not _ending(instance)]
    old = [instance for instance in old if instance not in kept_old]
    has_min_ready = bool((workload.get("spec") or {}).get("minReadySeconds"))
    now_s = datetime.fromisoformat(now).timestamp() if has_min_ready else 0.0
    available = {
        state.name for instance, state in observed if (settled(workload, instance, now_s) if has_min_ready else state).available
    }

    def is_available(instance: Obj) -> bool:
        return instance["metadata"]["name"] in available

    verdicts = {
        "Placed": _placed_verdict(current, desired.replicas),
        "Available": _available_verdict(instances, current, desired.replicas, is_available),
        "Progressing": _progressing_verdict(workload, current, old, desired.replicas, is_available),
    }
    if desired.paused and verdicts["Progressing"].reason == ROLLING_OUT:
        meanwhile = (
            "no replica runs until it is resumed" if desired.ends else "running replicas keep running, and a new template waits"
        )
        verdicts["Progressing"] = _Verdict(None, PAUSED, f"it is paused: {meanwhile}")
    before = workload.get("status") or {}
    counts: dict[str, Any] = {}
    if desired.ends:
        work = tally(workload, instances)
        verdicts |= (_ended_conditions(work) if desired.is_over and work.wanted else {}) | _work_verdicts(work)
        if desired.every_node and not desired.is_over:  # only the home node knows whether a further node lacks a replica
            verdicts["Complete"] = replace(verdicts["Complete"], true=False, reason=NOT_ENDED)
        counts = {"active": work.active, "succeeded": work.succeeded, "failed": work.failed}
        if stopping := sum(state.phase == TERMINATING or (desired.is_over and not state.has_ended) for _, state in observed):
            counts["terminating"] = stopping
    elif has_min_ready:
        counts = {"availableReplicas": sum(map(is_available, instances))}
    if (workload.get("spec") or {}).get("trial") and (answer := trial_answer(current, desired.replicas)) is not None:
        counts["trial"] = answer
        verdicts["Placed"] = _trial_verdict(answer)
    return {
        **{key: value for key, value in before.items() if key not in ("conditions", *_COUNTS)},
        "observedGeneration": generation,
        "replicas": len(remaining),
        "readyReplicas": sum(state.ready for _, state in remaining),
        "updatedReplicas": updated,
        **counts,
        "conditions": _conditions(verdicts, before.get("conditions") or [], generation, now),
    }


def withheld_status(workload: Obj, now: str) -> dict[str, Any]:
    """Returns the status on a node that does not receive the replicas' status: no counts, and conditions that say so."""
    verdict = _Verdict(
        None, WITHHELD, "its status is known only to the namespace's home nodes, and to nodes whose operator may view it"
    )
    return _uncounted_status(workload, verdict, now)


def departed_status(workload: Obj, now: str) -> dict[str, Any]:
    """Returns the status of a workload that no node runs, because its organisation is no member."""
    message = "the organisation that owns its namespace was expelled from the cluster, or has left it"
    return _uncounted_status(workload, _Verdict(False, OWNER_DEPARTED, message), now)


def _uncounted_status(workload: Obj, verdict: _Verdict, now: str) -> dict[str, Any]:
    before = workload.get("status") or {}
    generation = int(workload["metadata"]["generation"])
    verdicts = dict.fromkeys(CONDITIONS, verdict)
    desired = desired_of(workload)
    if desired.is_over:
        work = tally(workload, [])
        verdicts |= _ended_conditions(work) | _work_verdicts(work)
    return {
        **{key: value for key, value in before.items() if key not in ("conditions", *_COUNTS)},
        "observedGeneration": generation,
        "conditions": _conditions(verdicts, before.get("conditions") or [], generation, now),
    }


_COUNTS = (
    *("observedGeneration", "replicas", "readyReplicas", "availableReplicas", "updatedReplicas"),
    *("active", "succeeded", "failed", "terminating", "trial"),
)


def _ending(instance: Obj) -> bool:
    return observed_of(instance).phase == TERMINATING


def _placed_verdict(current: list[Obj], replicas: int) -> _Verdict:
    if replicas == 0:
        return _Verdict(True, SCALED_TO_ZERO, "no replica is asked for")
    waiting = [instance for instance in current if not _is_placed(instance)]
    count = replicas - len(current) + len(waiting)
    if count == 0:
        return _Verdict(True, ALL_PLACED, f"all {replicas} replicas have a node")
    reason, why = _commonest_reason(waiting, PLACING if current else INSTANCES_MISSING)
    return _Verdict(False, reason, _sentence(f"{count} of {replicas} replicas have no node", why))


def _trial_verdict(answer: Obj) -> _Verdict:
    if answer["reason"] == FITS:
        return _Verdict(False, FITS, "all replicas would have a node, and a trial places none")
    return _Verdict(False, answer["reason"], answer["message"])


def _is_placed(instance: Obj) -> bool:
    status = instance.get("status") or {}
    return bool(status.get("placement") or status.get("peer") or status.get("node"))


def _available_verdict(instances: list[Obj], current: list[Obj], replicas: int, is_available: Callable[[Obj], bool]) -> _Verdict:
    """Counts every Instance that serves, old generations included, so that a rollout without an outage never shows False."""
    serving = sum(map(is_available, instances))
    if replicas and _count_succeeded(current) >= replicas:
        return _Verdict(True, ALL_SUCCEEDED, f"{replicas} replicas asked for, all have succeeded")
    if serving >= replicas:
        return _Verdict(True, ALL_AVAILABLE if replicas else SCALED_TO_ZERO, f"{replicas} replicas asked for, all available")
    waiting = [instance for instance in current if not is_available(instance)]
    reason, why = _commonest_reason(waiting, STARTING if current else INSTANCES_MISSING)
    return _Verdict(False, reason, _sentence(f"{serving} of {replicas} replicas are available", why))


def _work_verdicts(work: WorkTally) -> dict[str, _Verdict]:
    """Returns a Job's conditions for a workload that is to end: whether it is done, and whether it never will be."""
    progress = f"{work.succeeded} of {work.wanted} replicas have succeeded"
    reason = _completion_reason(work) if work.is_complete else NOT_ENDED
    failed = _Verdict(True, work.reason, f"{progress}, and {work.failed} failed permanently")
    return {
        "Complete": _Verdict(work.is_complete, reason, progress),
        "Failed": failed if work.failed else _Verdict(False, reason, progress),
    }


def _completion_reason(work: WorkTally) -> str:
    if work.succeeded < work.wanted:
        return SUCCESS_POLICY
    return ALL_SUCCEEDED if work.wanted else SCALED_TO_ZERO


def _ended_conditions(work: WorkTally) -> dict[str, _Verdict]:
    """Returns the conditions that the chain's record gives, whatever has become of the Instances."""
    if not work.failed:
        outcome = "all have succeeded" if work.succeeded >= work.wanted else "enough have succeeded"
        return dict.fromkeys(CONDITIONS, _Verdict(True, _completion_reason(work), f"{work.wanted} replicas asked for, {outcome}"))
    failed = _Verdict(False, REPLICA_FAILED, "a replica has failed permanently")
    return {"Placed": _Verdict(True, REPLICA_FAILED, "nothing is left to be placed"), "Available": failed, "Progressing": failed}


def _count_succeeded(current: list[Obj]) -> int:
    return sum(observed_of(instance).succeeded for instance in current)


def _progressing_verdict(
    workload: Obj, current: list[Obj], old: list[Obj], replicas: int, is_available: Callable[[Obj], bool]
) -> _Verdict:
    generation = workload["metadata"]["generation"]
    if failed := [instance for instance in current if observed_of(instance).failed]:
        return _Verdict(False, REPLICA_FAILED, _sentence("a replica has failed permanently", _commonest_reason(failed, "")[1]))
    done = sum(map(is_available, current))
    if workload["metadata"].get("deletionTimestamp"):
        return _Verdict(True, REMOVING, "the workload is being deleted")
    if done >= replicas and not old:
        return _Verdict(True, COMPLETE, f"generation {generation} is rolled out")
    return _Verdict(True, ROLLING_OUT, f"{done} of {replicas} replicas of generation {generation} are available")


def _commonest_reason(waiting: Iterable[Obj], default: str) -> tuple[str, str]:
    """Returns the reason that most of ``waiting`` give, and its message. A tie is decided alphabetically."""
    statuses = [instance.get("status") or {} for instance in waiting]
    reason_counts = Counter(str(status["reason"]) for status in statuses if status.get("reason"))
    if not reason_counts:
        return default, ""
    reason = min(reason_counts, key=lambda name: (-reason_counts[name], name))
    messages = sorted(str(status["message"]) for status in statuses if status.get("reason") == reason and status.get("message"))
    return reason, messages[0] if messages else ""


def _sentence(fact: str, why: str) -> str:
    return f"{fact}: {why}" if why else fact


def _conditions(verdicts: dict[str, _Verdict], before: list[StatusCondition], generation: int, now: str) -> list[StatusCondition]:
    own_conditions = [
        new_condition(kind, verdict.true, verdict.reason, verdict.message, before=before, now=now)
        | {"observedGeneration": generation}
        for kind, verdict in verdicts.items()
    ]
    return own_conditions + [entry for entry in before if entry["type"] not in (*verdicts, *OF_WORK)]
