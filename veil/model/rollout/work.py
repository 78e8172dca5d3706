"""Counts the replicas of work that is to end, as for a Kubernetes Job: what is done, and whether anything is left to do.

Once the chain records that the work has ended, that record counts instead of the Instances' reports: their nodes may have left.
"""

from collections import Counter
from typing import NamedTuple

from veil.base.types import Obj
from veil.model.manifest.ending import ended
from veil.model.manifest.job_policies import is_met
from veil.model.manifest.kubernetes.jobs import is_job
from veil.model.rollout.instance import desired_of, observed_of
from veil.model.rollout.state import TERMINATING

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
    desired = desired_of({**workload, "metadata": {**workload["metadata"], "deletionTimestamp": None}})
    record = ended(workload)
    reports = [(observed_of(instance), instance.get("status") or {}) for instance in instances]
    # a finished Job that was changed has the Instances of an earlier generation
    generation = max((state.generation for state, _ in reports), default=0) if desired.is_over else desired.generation
    current = [
        (state, status) for state, status in reports if state.generation == generation and state.replica < desired.replicas
    ]
    succeeded = sum(state.succeeded for state, _ in current)
    policy = ((workload.get("spec") or {}).get("template") or {}).get("successPolicy")
    reasons = Counter(str(status.get("reason") or REPLICA_FAILED) for state, status in current if state.failed)
    if desired.is_over and record is not None:
        if record.reason == ALL_SUCCEEDED:
            return WorkTally(desired.replicas, 0, succeeded if policy else desired.replicas, 0, is_enough=bool(policy))
        return WorkTally(desired.replicas, 0, min(succeeded, desired.replicas - 1), max(1, reasons.total()), record.reason)
    active = sum(not state.has_ended and state.phase != TERMINATING for state, _ in current)
    reason = min(reasons, key=lambda name: (-reasons[name], name)) if reasons else ""
    is_enough = is_met(policy, [state.replica for state, _ in current if state.succeeded])
    return WorkTally(desired.replicas, active, succeeded, reasons.total(), reason, is_enough)


def result(workload: Obj, instances: list[Obj]) -> str:
    """Returns how the work has ended, as a condition's reason; empty while something is left to do, or may be.

    A Job ends with its first failed replica, and the record then stops the others.
    """
    desired = desired_of(workload)
    work = tally(workload, instances)
    if not desired.ends or not desired.replicas:
        return ""
    if work.is_enough:
        return ALL_SUCCEEDED  # nodes of earlier releases know no other reason for a success
    if work.active and not is_job(workload["spec"]):
        return ""
    if work.failed and (desired.parallelism is not None or work.failed + work.succeeded >= work.wanted):
        return work.reason
    return ALL_SUCCEEDED if work.is_complete else ""
