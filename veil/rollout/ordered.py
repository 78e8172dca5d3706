"""Replicas that are known by their number begin, end and are replaced one after the other. Pure.

Each pass says at most one thing to do, unless all may begin at once. A replica is there until nothing of it runs, so two of one
number are never asked for, and whatever belongs to that number has one user.
https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/
"""

from collections.abc import Collection

from veil.rollout.state import TERMINATING, Desired, Observed, RolloutStep


def ordered_plan(desired: Desired, observed: Collection[Observed]) -> RolloutStep:
    """Returns the next step. A replica too many ends, the highest first. One that is missing begins, the lowest first, once all
    below it are ready. Then those of an old template end, the highest first."""
    there = {replica: [one for one in observed if one.replica == replica] for replica in range(desired.replicas)}
    too_many = [one for one in observed if one.replica >= desired.replicas]
    if desired.parallel:
        surplus = tuple(one.name for one in too_many if one.phase != TERMINATING)
        missing = () if desired.paused else tuple((desired.generation, replica) for replica, here in there.items() if not here)
        if surplus or missing:
            return RolloutStep(create=missing, remove=surplus)
    elif too_many:
        return _end_highest(too_many)
    for replica, here in there.items():
        if not here:
            return RolloutStep() if desired.paused else RolloutStep(create=((desired.generation, replica),))
        if len(here) > 1:
            return _end_highest([one for one in here if one != _rightful(desired, here)])
        (one,) = here
        if one.phase == TERMINATING:
            return RolloutStep()
        if not one.available:
            may_go = is_outdated(desired, one) and not desired.paused  # otherwise it would hold its successor up
            return RolloutStep(remove=(one.name,)) if may_go else RolloutStep()
    return RolloutStep() if desired.paused else _end_highest([one for one in observed if is_outdated(desired, one)])


def is_outdated(desired: Desired, one: Observed) -> bool:
    """True if another template is to replace the Instance. One that is left with an old one has that on its node alone, and gets
    the new one where it loses the node."""
    return one.generation != desired.generation and (one.replica >= desired.partition or not one.node)


def _rightful(desired: Desired, twins: Collection[Observed]) -> Observed:
    """A coordinator that has only just begun may ask for a replica anew before it has heard of the one that is left as it is."""
    left = [one for one in twins if one.generation != desired.generation and not is_outdated(desired, one)]
    return left[0] if left else max(twins, key=lambda one: one.generation)


def _end_highest(instances: Collection[Observed]) -> RolloutStep:
    """Returns the step that ends the highest replica; an empty one while another replica ends."""
    if not instances or any(one.phase == TERMINATING for one in instances):
        return RolloutStep()
    return RolloutStep(remove=(max(instances, key=lambda one: (one.replica, -one.generation)).name,))
