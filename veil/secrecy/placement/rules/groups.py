"""Says which workloads are placed as a group, and how many replicas a group has."""

from veil.base.types import ObjectId
from veil.model.wire.objects import Envelope
from veil.secrecy.placement.ports import ClusterView
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload, find_workload


def is_group(envelope: Envelope) -> bool:
    """True if winners hold their places until all replicas have one."""
    return envelope.together or envelope.trial


def group_size(envelope: Envelope) -> int:
    """Returns how many replicas are to run at once."""
    parallelism = envelope.steering.parallelism
    return min(envelope.replicas, parallelism) if parallelism and not envelope.trial else envelope.replicas


def places_with(workload: AnchoredWorkload, replica: int) -> tuple[object, ...]:
    """Returns where the data is that decides whether the replica can start: in a group, that of all replicas."""
    steering = workload.envelope.steering
    return (steering.places, steering.places_in_annex) if is_group(workload.envelope) else (steering.place(replica),)


def is_trial(view: ClusterView, object_id: ObjectId) -> bool:
    """True if the workload is a trial, which only counts places and is never bound."""
    workload = find_workload(view, object_id)
    return workload is not None and workload.envelope.trial
