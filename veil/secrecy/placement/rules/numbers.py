"""Says which replicas may keep running although their number is beyond the workload's replica count.

Scaling down keeps the replicas that fare best (:mod:`veil.model.rollout.surplus`). Only numbers below the count are ever placed,
so such a replica runs for as long as it keeps its node, and one with a lower number follows it.

The coordinator reports ``ScaledDown`` when such a replica loses or has to leave its node, and opens no round while enough
replicas have a node.
"""

from veil.base.types import ReplicaKey
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload
from veil.secrecy.placement.rules.groups import is_group


def is_above(workload: AnchoredWorkload, key: ReplicaKey) -> bool:
    """True if the replica has the present template, and its number is not below the replica count, so it cannot be placed."""
    return key[:2] == (workload.object_id, workload.generation) and key.replica >= workload.envelope.replicas


def may_stay_above(workload: AnchoredWorkload) -> bool:
    """True if the workload may keep replicas with numbers beyond its count: it wants replicas, and does not go by number."""
    envelope = workload.envelope
    steering = workload.envelope.steering
    by_number = steering.ordered or steering.parallelism is not None or is_group(envelope)
    return envelope.replicas > 0 and not by_number
