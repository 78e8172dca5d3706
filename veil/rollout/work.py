"""Counts the replicas of work that is to end, as for a Kubernetes Job: what is done, and whether anything is left to do.

Once the chain has it that the work has ended, that counts, and not what is still heard of Instances: their nodes may have left.
"""

from collections import Counter
from typing import NamedTuple

from veil.manifest.ending import ended
from veil.manifest.job_policies import is_met
from veil.manifest.kubernetes.jobs import is_job
from veil.rollout.instance import desired_of, observed_of
from veil.rollout.state import TERMINATING
from veil.types import Obj

ALL_SUCCEEDED = "AllSucceeded"
REPLICA_FAILED = "ReplicaFailed"
SUCCESS_POLICY = "SuccessPolicy"


class WorkTally(NamedTuple):
    """Counts the replicas of the newest template."""

    wanted: int
    active: int
    succeeded: int
    failed: int
    reason: str = ""
    """Says why the failed replicas failed."""
    is_enough: bool = False
    """True if the replicas that ended well satisfy the successPolicy."""

    @property
    def is_complete(self) -> bool:
        return self.is_enough or self.succeeded >= self.wanted


def tally(workload: Obj, instances: list[Obj]) -> WorkTally:
    """Returns the tally over all ``instances`` of ``workload``. A deletion completes no work."""
    desired, record = desired_of({**workload, "metadata": {**workload["metadata"], "deletionTimestamp": None}}), ended(workload)
    seen = [(observed_of(one), one.get("status") or {}) for one in instances]
    # a finished Job that was changed has the Instances of an earlier generation
    generation = max((one.generation for one, _ in seen), default=0) if desired.is_over else desired.generation
    current = [(one, status) for one, status in seen if one.generation == generation and one.replica < desired.replicas]
    succeeded = sum(one.succeeded for one, _ in current)
    policy = ((workload.get("spec") or {}).get("template") or {}).get("successPolicy")
    reasons = Counter(str(status.get("reason") or REPLICA_FAILED) for one, status in current if one.failed)
    if desired.is_over and record is not None:
        if record.reason == ALL_SUCCEEDED:
            return WorkTally(desired.replicas, 0, succeeded if policy else desired.replicas, 0, is_enough=bool(policy))
        return WorkTally(desired.replicas, 0, min(succeeded, desired.replicas - 1), max(1, reasons.total()), record.reason)
    active = sum(not one.has_ended and one.phase != TERMINATING for one, _ in current)
    reason = min(reasons, key=lambda name: (-reasons[name], name)) if reasons else ""
    is_enough = is_met(policy, [one.replica for one, _ in current if one.succeeded])
    return WorkTally(desired.replicas, active, succeeded, reasons.total(), reason, is_enough)


def result(workload: Obj, instances: list[Obj]) -> str:
    """Returns how the work has ended, as a condition's reason; empty while something is left to do, or may be.

    A Job ends with its first failed replica, and the record then stops the others.
    """
    desired, found = desired_of(workload), tally(workload, instances)
    if not desired.ends or not desired.replicas:
        return ""
    if found.is_enough:
        return ALL_SUCCEEDED  # nodes of earlier releases know no other word for a good end
    if found.active and not is_job(workload["spec"]):
        return ""
    if found.failed and (desired.parallelism is not None or found.failed + found.succeeded >= found.wanted):
        return found.reason
    return ALL_SUCCEEDED if found.is_complete else ""
