"""Chooses which Instances of one template go when there are more than the Workload asks for. Pure.

The order is Kubernetes' (``ActivePodsWithRanks``): without a node, not running, not ready, more restarts. Among equals the
highest number goes, which scaling up made last.

So an Instance can stay although its number is not below the count. No node can be given that number again
(:mod:`veil.secrecy.placement.rules.numbers`): when it loses or has to leave its node, one with a free lower number follows it.
"""

from collections.abc import Collection, Iterable

from veil.model.rollout.state import RUNNING, Desired, Observed


def surplus_of(desired: Desired, alive: Collection[Observed]) -> list[Observed]:
    """Returns those of ``alive`` that are too many, except those that :func:`leaving` returns.

    An Instance of which nothing is known yet is not judged: a new coordinator makes one for each number before their reports
    come. A DaemonSet loses only Instances without a node. Its count can fall while the replica of the node that left still looks
    healthy.
    """
    above = [instance for instance in alive if instance.replica >= desired.replicas]
    if desired.goes_by_number or not desired.replicas:
        return above
    unplaceable = [instance for instance in above if not instance.is_placed]
    left_out = {*unplaceable, *leaving(desired, above)}
    judged = [instance for instance in alive if instance not in left_out and (instance.is_placed or instance.is_heard)]
    worst = sorted(judged, key=_best_first)[desired.replicas :]
    return unplaceable + [instance for instance in worst if not (desired.every_node and instance.is_placed)]


def leaving(desired: Desired, alive: Collection[Observed]) -> list[Observed]:
    """Returns the Instances that have to leave their nodes, and whose numbers cannot be placed elsewhere."""
    if desired.goes_by_number or not desired.replicas:
        return []
    return [
        instance for instance in alive if instance.replica >= desired.replicas and instance.is_placed and instance.has_to_leave
    ]


def counted(replicas: int, numbers: Iterable[int]) -> set[int]:
    """Returns those of the existing ``numbers`` that count as the ``replicas``: the lowest. Any others are about to go."""
    return set(sorted(set(numbers))[:replicas])


def _best_first(instance: Observed) -> tuple[bool, bool, bool, int, int]:
    return (
        not instance.is_placed,
        not instance.available and instance.phase != RUNNING,
        not instance.available,
        instance.restarts,
        instance.replica,
    )
