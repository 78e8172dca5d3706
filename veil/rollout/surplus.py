"""Chooses which Instances of one template go when there are more than the Workload asks for. Pure.

The order is Kubernetes' (``ActivePodsWithRanks``): without a node, not running, not ready, more restarts. Among equals the
highest number goes, which scaling up made last.

So an Instance can stay although its number is not below the count. No node can be given that number again
(:mod:`veil.placement.rules.numbers`): when it loses or has to leave its node, one with a free lower number follows it.
"""

from collections.abc import Collection, Iterable

from veil.rollout.state import RUNNING, Desired, Observed


def surplus_of(desired: Desired, alive: Collection[Observed]) -> list[Observed]:
    """Returns those of ``alive`` that are too many, but for those that :func:`leaving` returns.

    An Instance of which nothing is known yet is not judged: a new coordinator makes one for each number before it hears them.
    A DaemonSet loses only Instances without a node. Its count can fall while the replica of the node that left still looks well.
    """
    above = [one for one in alive if one.replica >= desired.replicas]
    if desired.goes_by_number or not desired.replicas:
        return above
    unplaceable = [one for one in above if not one.is_placed]
    left_out = {*unplaceable, *leaving(desired, above)}
    judged = [one for one in alive if one not in left_out and (one.is_placed or one.is_heard)]
    worst = sorted(judged, key=_best_first)[desired.replicas :]
    return unplaceable + [one for one in worst if not (desired.every_node and one.is_placed)]


def leaving(desired: Desired, alive: Collection[Observed]) -> list[Observed]:
    """Returns the Instances that have to leave their nodes, and whose numbers cannot be placed elsewhere."""
    if desired.goes_by_number or not desired.replicas:
        return []
    return [one for one in alive if one.replica >= desired.replicas and one.is_placed and one.has_to_leave]


def counted(replicas: int, numbers: Iterable[int]) -> set[int]:
    """Returns which of the ``numbers`` that are there stand for the ``replicas``, while others are still about to go."""
    return set(sorted(set(numbers))[:replicas])


def _best_first(one: Observed) -> tuple[bool, bool, bool, int, int]:
    return not one.is_placed, not one.available and one.phase != RUNNING, not one.available, one.restarts, one.replica
