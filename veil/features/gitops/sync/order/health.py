"""Says whether a stored object is healthy: a workload once it is rolled out, a Job once it has succeeded. Pure.

Other kinds are healthy at once. A claim gets its node only with its first pod, so waiting for it would never end.
"""

from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.values.conditions import StatusCondition, find_condition
from veil.model.rollout.status import COMPLETE, PAUSED

NO_STATUS = "it has no status yet"


class Unhealthy(NamedTuple):
    """Says what an object lacks, and whether waiting cannot help."""

    why: str
    has_failed: bool = False


def health_problem(obj: Obj) -> Unhealthy | None:
    """Returns why an object is not healthy; None if it is."""
    if obj["kind"] == "Workload":
        return _workload_problem(obj)
    if obj["kind"] == "GitSource":
        ready = _current_condition(obj, "Ready")
        return None if ready.get("status") == "True" else Unhealthy(ready.get("reason") or NO_STATUS)
    return None


def _workload_problem(workload: Obj) -> Unhealthy | None:
    failed = _current_condition(workload, "Failed")
    if failed.get("status") == "True":
        return Unhealthy(f"{failed.get('reason', '')}: {failed.get('message', '')}", has_failed=True)
    if is_to_end(workload["spec"]):
        progress = _current_condition(workload, "Complete")
        is_healthy = progress.get("status") == "True"
    else:
        progress = _current_condition(workload, "Progressing")
        is_healthy = progress.get("reason") in (COMPLETE, PAUSED)
    if is_healthy:
        return None
    available = _current_condition(workload, "Available")
    cause = available if available.get("status") == "False" else progress
    return Unhealthy(cause.get("message") or NO_STATUS)


def _current_condition(obj: Obj, kind: str) -> StatusCondition:
    """Returns the condition of this type; empty if it describes an earlier generation of the object."""
    condition = find_condition(obj, kind)
    is_current = condition.get("observedGeneration", 0) >= obj["metadata"].get("generation", 0)
    return condition if is_current else StatusCondition()
