"""Computes a Workload's status from its Instances. The conditions are what a user reads and what ``veil wait`` waits for.

Reasons are stable identifiers. A reason that came with an Instance (from the placement round or from the node that runs it)
is shown as it is; among several, the one that keeps the most replicas back is shown.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any

from veil.manifest.values.conditions import StatusCondition, new_condition
from veil.rollout.instance import desired_of, observed_of, settled
from veil.rollout.ordered import is_outdated
from veil.rollout.state import TERMINATING
from veil.rollout.surplus import counted
from veil.rollout.trial import FITS, trial_answer
from veil.rollout.work import ALL_SUCCEEDED, REPLICA_FAILED, SUCCESS_POLICY, WorkTally, tally
from veil.types import Obj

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
    """Returns the whole status of ``workload``. ``now`` (RFC 3339) dates the conditions that change, and says who has been ready
    for ``minReadySeconds``; nothing else depends on it.

    The generation that it observes is the Workload's own; which Instances are up to date is a matter of the template's.
    The same input with another ``now`` gives the same status as before, so that it may be recomputed at any time.
    """
    desired, generation = desired_of(workload), int(workload["metadata"]["generation"])
    observed = [(one, observed_of(one)) for one in instances]
    lasting = [(one, seen) for one, seen in observed if seen.phase != TERMINATING]
    there = [seen.replica for _, seen in lasting if seen.generation == desired.generation]
    numbers = range(desired.replicas) if desired.goes_by_number else counted(desired.replicas, there)
    current = [one for one, seen in lasting if seen.generation == desired.generation and seen.replica in numbers]
    old = [one for one, seen in observed if seen.generation != desired.generation]
    updated, left = len(current), [one for one in old if desired.ordered and not is_outdated(desired, observed_of(one))]
    current, old = current + [one for one in left if not _ending(one)], [one for one in old if one not in left]
    waits = bool((workload.get("spec") or {}).get("minReadySeconds"))
    now_s = datetime.fromisoformat(now).timestamp() if waits else 0.0
    available = {seen.name for one, seen in observed if (settled(workload, one, now_s) if waits else seen).available}

    def is_available(one: Obj) -> bool:
        return one["metadata"]["name"] in available

    verdicts = {
        "Placed": _placed(current, desired.replicas),
        "Available": _available(instances, current, desired.replicas, is_available),
        "Progressing": _progressing(workload, current, old, desired.replicas, is_available),
    }
    if desired.paused and verdicts["Progressing"].reason == ROLLING_OUT:
        meanwhile = (
            "no replica runs until it is resumed" if desired.ends else "running replicas keep running, and a new template waits"
        )
        verdicts["Progressing"] = _Verdict(None, PAUSED, f"it is paused: {meanwhile}")
    before = workload.get("status") or {}
    counts: dict[str, Any] = {}
    if desired.ends:
        found = tally(workload, instances)
        verdicts |= (_over(found) if desired.is_over and found.wanted else {}) | _of_work(found)
        if desired.every_node and not desired.is_over:  # only the home node knows whether a further node lacks a replica
            verdicts["Complete"] = replace(verdicts["Complete"], true=False, reason=NOT_ENDED)
        counts = {"active": found.active, "succeeded": found.succeeded, "failed": found.failed}
        if stopping := sum(seen.phase == TERMINATING or (desired.is_over and not seen.has_ended) for _, seen in observed):
            counts["terminating"] = stopping
    elif waits:
        counts = {"availableReplicas": sum(map(is_available, instances))}
    if (workload.get("spec") or {}).get("trial") and (answer := trial_answer(current, desired.replicas)) is not None:
        counts["trial"] = answer
        verdicts["Placed"] = _of_trial(answer)
    return {
        **{key: value for key, value in before.items() if key not in ("conditions", *_COUNTS)},
        "observedGeneration": generation,
        "replicas": len(lasting),
        "readyReplicas": sum(seen.ready for _, seen in lasting),
        "updatedReplicas": updated,
        **counts,
        "conditions": _conditions(verdicts, before.get("conditions") or [], generation, now),
    }


def withheld_status(workload: Obj, now: str) -> dict[str, Any]:
    """Returns the status on a node that is not told how the replicas fare: no counts, and conditions that say so."""
    verdict = _Verdict(
        None, WITHHELD, "its status is known only to the namespace's home nodes, and to nodes whose operator may view it"
    )
    return _uncounted_status(workload, verdict, now)


def departed_status(workload: Obj, now: str) -> dict[str, Any]:
    """Returns the status of a workload that no node runs, because its organisation is no member."""
    message = "the organisation that owns its namespace was expelled from the cluster, or has left it"
    return _uncounted_status(workload, _Verdict(False, OWNER_DEPARTED, message), now)


def _uncounted_status(workload: Obj, verdict: _Verdict, now: str) -> dict[str, Any]:
    before, generation = workload.get("status") or {}, int(workload["metadata"]["generation"])
    verdicts, desired = dict.fromkeys(CONDITIONS, verdict), desired_of(workload)
    if desired.is_over:
        found = tally(workload, [])
        verdicts |= _over(found) | _of_work(found)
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


def _placed(current: list[Obj], replicas: int) -> _Verdict:
    if replicas == 0:
        return _Verdict(True, SCALED_TO_ZERO, "no replica is asked for")
    waiting = [one for one in current if not _is_placed(one)]
    count = replicas - len(current) + len(waiting)
    if count == 0:
        return _Verdict(True, ALL_PLACED, f"all {replicas} replicas have a node")
    reason, why = _worst(waiting, PLACING if current else INSTANCES_MISSING)
    return _Verdict(False, reason, _sentence(f"{count} of {replicas} replicas have no node", why))


def _of_trial(answer: Obj) -> _Verdict:
    if answer["reason"] == FITS:
        return _Verdict(False, FITS, "all replicas would have a node, and a trial places none")
    return _Verdict(False, answer["reason"], answer["message"])


def _is_placed(instance: Obj) -> bool:
    status = instance.get("status") or {}
    return bool(status.get("placement") or status.get("peer") or status.get("node"))


def _available(instances: list[Obj], current: list[Obj], replicas: int, is_available: Callable[[Obj], bool]) -> _Verdict:
    """Available counts whatever serves, old generations included: a rollout that keeps its promise never shows False."""
    serving = sum(map(is_available, instances))
    if replicas and _succeeded(current) >= replicas:
        return _Verdict(True, ALL_SUCCEEDED, f"{replicas} replicas asked for, all have succeeded")
    if serving >= replicas:
        return _Verdict(True, ALL_AVAILABLE if replicas else SCALED_TO_ZERO, f"{replicas} replicas asked for, all available")
    waiting = [one for one in current if not is_available(one)]
    reason, why = _worst(waiting, STARTING if current else INSTANCES_MISSING)
    return _Verdict(False, reason, _sentence(f"{serving} of {replicas} replicas are available", why))


def _of_work(found: WorkTally) -> dict[str, _Verdict]:
    """Returns a Job's conditions for a workload that is to end: whether it is done, and whether it never will be."""
    said = f"{found.succeeded} of {found.wanted} replicas have succeeded"
    done = _done(found) if found.is_complete else NOT_ENDED
    failed = _Verdict(True, found.reason, f"{said}, and {found.failed} failed permanently")
    return {
        "Complete": _Verdict(found.is_complete, done, said),
        "Failed": failed if found.failed else _Verdict(False, done, said),
    }


def _done(found: WorkTally) -> str:
    if found.succeeded < found.wanted:
        return SUCCESS_POLICY
    return ALL_SUCCEEDED if found.wanted else SCALED_TO_ZERO


def _over(found: WorkTally) -> dict[str, _Verdict]:
    """Returns the conditions that the chain's record gives, whatever has become of the Instances."""
    if not found.failed:
        well = "all have succeeded" if found.succeeded >= found.wanted else "enough have succeeded"
        return dict.fromkeys(CONDITIONS, _Verdict(True, _done(found), f"{found.wanted} replicas asked for, {well}"))
    failed = _Verdict(False, REPLICA_FAILED, "a replica has failed permanently")
    return {"Placed": _Verdict(True, REPLICA_FAILED, "nothing is left to be placed"), "Available": failed, "Progressing": failed}


def _succeeded(current: list[Obj]) -> int:
    return sum(observed_of(one).succeeded for one in current)


def _progressing(
    workload: Obj, current: list[Obj], old: list[Obj], replicas: int, is_available: Callable[[Obj], bool]
) -> _Verdict:
    generation = workload["metadata"]["generation"]
    if failed := [one for one in current if observed_of(one).failed]:
        return _Verdict(False, REPLICA_FAILED, _sentence("a replica has failed permanently", _worst(failed, "")[1]))
    done = sum(map(is_available, current))
    if workload["metadata"].get("deletionTimestamp"):
        return _Verdict(True, REMOVING, "the workload is being deleted")
    if done >= replicas and not old:
        return _Verdict(True, COMPLETE, f"generation {generation} is rolled out")
    return _Verdict(True, ROLLING_OUT, f"{done} of {replicas} replicas of generation {generation} are available")


def _worst(waiting: Iterable[Obj], default: str) -> tuple[str, str]:
    """Returns the reason that most of ``waiting`` give, and its message. Ties go to the alphabet."""
    told = [one.get("status") or {} for one in waiting]
    counted = Counter(str(status["reason"]) for status in told if status.get("reason"))
    if not counted:
        return default, ""
    reason = min(counted, key=lambda name: (-counted[name], name))
    messages = sorted(str(status["message"]) for status in told if status.get("reason") == reason and status.get("message"))
    return reason, messages[0] if messages else ""


def _sentence(fact: str, why: str) -> str:
    return f"{fact}: {why}" if why else fact


def _conditions(verdicts: dict[str, _Verdict], before: list[StatusCondition], generation: int, now: str) -> list[StatusCondition]:
    written = [
        new_condition(kind, one.true, one.reason, one.message, before=before, now=now) | {"observedGeneration": generation}
        for kind, one in verdicts.items()
    ]
    return written + [entry for entry in before if entry["type"] not in (*verdicts, *OF_WORK)]
