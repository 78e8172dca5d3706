"""Says whether a stored object is healthy: a workload once it is rolled out, a Job once it has succeeded. Pure.

Other kinds are healthy at once. A claim gets its node only with its first pod, so waiting for it would never end.
"""

from typing import NamedTuple

from veil.manifest.ending import is_to_end
from veil.rollout.status import COMPLETE, PAUSED
from veil.types import Obj


class Unhealthy(NamedTuple):
    """Says what an object lacks, and whether waiting cannot help."""

    why: str
    has_failed: bool = False


def ailment_of(obj: Obj) -> Unhealthy | None:
    """Returns None for a healthy object."""
    if obj["kind"] not in ("Workload", "GitSource"):
        return None
    generation = obj["metadata"].get("generation", 0)
    listed = (obj.get("status") or {}).get("conditions") or ()
    conditions = {entry["type"]: entry for entry in listed if entry.get("observedGeneration", 0) >= generation}

    def field(kind: str, name: str) -> str:
        return str(conditions.get(kind, {}).get(name, ""))

    if obj["kind"] == "GitSource":
        is_healthy, why = field("Ready", "status") == "True", field("Ready", "reason")
    elif field("Failed", "status") == "True":
        return Unhealthy(f"{field('Failed', 'reason')}: {field('Failed', 'message')}", has_failed=True)
    else:
        ends = is_to_end(obj["spec"])
        is_healthy = field("Complete", "status") == "True" if ends else field("Progressing", "reason") in (COMPLETE, PAUSED)
        why = field("Available" if field("Available", "status") == "False" else "Complete" if ends else "Progressing", "message")
    return None if is_healthy else Unhealthy(why or "it has no status yet")
