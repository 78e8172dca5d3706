"""Decides which replicas get their DNS names before they run. Pure.

The replicas of a Job or a group, its *ranks*, look for each other as they start, and many programs give up when a name does not
exist. A connection to such a name waits for the replica, as one to a service does. Other replicas get their names when they are
ready: databases tell by a missing name that they are the first.
"""

from collections.abc import Callable, Iterable

from veil.base.types import Obj
from veil.model.manifest.ending import is_to_end

EARLY_NAMES_MAX = 1024
"""How many such names a namespace has on one node. Each takes an address, and applying a Job costs its owner nothing."""


def ranks_of(spec: Obj) -> int:
    """Returns how many replicas of a Workload, from number 0 on, have their names at once. The public part of it suffices."""
    if not (spec.get("together") or is_to_end(spec)):
        return 0
    replicas = int(spec.get("replicas", 1))
    return min(replicas, int(spec.get("parallelism", replicas)))


def early_names(behind: Iterable[tuple[str, str]], spec_of: Callable[[str], Obj]) -> dict[tuple[str, str], int]:
    """Returns how many ranks are named early, for each pair of a service and a workload ``behind`` it in one namespace."""
    counts = {}
    left = EARLY_NAMES_MAX
    for service, workload in behind:
        ranks = min(left, ranks_of(spec_of(workload)))
        counts[service, workload] = ranks
        left -= ranks
    return counts
