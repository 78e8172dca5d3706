"""Says which workloads run to completion, as a Kubernetes Job does, and what is kept of their outcome.

The record is in the workload's public part on the chain. Without it the outcome would be lost once the node that did the work has
left, and the next coordinator would have it done again.
"""

from datetime import datetime
from typing import Any, NamedTuple

from veil.base.types import Obj, rfc3339
from veil.model.manifest.job_policies import forgives_nodes, rules_of

RECORD = "ended"
"""This field of a Workload's status has the record."""


class WorkOutcome(NamedTuple):
    """Records how work ended; ``generation`` is that of the template, ``reason`` a condition's."""

    generation: int
    replicas: int
    reason: str
    at_s: int

    def to_status(self) -> Obj:
        """Returns the record as a status has it."""
        return {"generation": self.generation, "replicas": self.replicas, "reason": self.reason, "at": rfc3339(self.at_s)}

    def covers(self, generation: int, replicas: int) -> bool:
        """True if nothing is left to do for so many replicas of that template."""
        return self.generation == generation and replicas <= self.replicas


def ends(template: Obj) -> bool:
    """True if the template's containers are to end by themselves, or with their node."""
    return bool(template.get("restartPolicy", "Always") != "Always" or template.get("once"))


def is_to_end(spec: Obj) -> bool:
    """True if a Workload's instances are to end by themselves.

    Where this node cannot read the template, a ``parallelism`` in the spec shows that it is a Job.
    """
    return ends(spec["template"]) if spec.get("template") else "parallelism" in spec


def has_one_try(spec: Obj) -> bool:
    """True for a single Pod that has ``once`` or never restarts, and for a Job with no second try, also after a lost node."""
    template = spec.get("template") or {}
    if template.get("once"):
        return True
    is_final = template.get("restartPolicy") == "Never" and not template.get("backoffLimit")
    return "parallelism" in spec and is_final and not forgives_nodes(rules_of(template))


def ended(workload: Obj) -> WorkOutcome | None:
    """Returns what the workload's status says of how it ended."""
    record: Any = (workload.get("status") or {}).get(RECORD)
    try:
        at_s = int(datetime.fromisoformat(record["at"]).timestamp())
        return WorkOutcome(int(record["generation"]), int(record["replicas"]), str(record["reason"]), at_s)
    except KeyError, TypeError, ValueError:
        return None
