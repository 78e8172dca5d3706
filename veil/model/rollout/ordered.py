"""Plans ordered replicas, which start, stop and are replaced one after the other, by their number. Pure.

Each pass returns at most one thing to do, unless all may start at once. A replica exists until nothing of it runs. So the plan
never asks for two Instances of one number, and only one at a time uses what belongs to that number.
https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/
"""

from collections.abc import Collection

from veil.model.rollout.state import TERMINATING, Desired, Observed, RolloutStep


def ordered_plan(desired: Desired, observed: Collection[Observed]) -> RolloutStep:
    """Returns the next step.

    Surplus replicas stop first, the highest first. Then missing ones start, the lowest first, each once all below it are ready.
    Then those of an old template stop, the highest first.
    """
    by_replica: dict[int, list[Observed]] = {replica: [] for replica in range(desired.replicas)}
    for instance in observed:
        if instance.replica in by_replica:
            by_replica[instance.replica].append(instance)
    too_many = [instance for instance in observed if instance.replica >= desired.replicas]
    if desired.parallel:
        surplus = tuple(instance.name for instance in too_many if instance.phase != TERMINATING)
        missing = (
            ()
            if desired.paused
            else tuple((desired.generation, replica) for replica, instances in by_replica.items() if not instances)
        )
        if surplus or missing:
            return RolloutStep(create=missing, remove=surplus)
    elif too_many:
        return _end_highest(too_many)
    for replica, instances in by_replica.items():
        if not instances:
            return RolloutStep() if desired.paused else RolloutStep(create=((desired.generation, replica),))
        if len(instances) > 1:
            return _end_highest([instance for instance in instances if instance != _twin_to_keep(desired, instances)])
        (instance,) = instances
        if instance.phase == TERMINATING:
            return RolloutStep()
        if not instance.available:
            may_go = is_outdated(desired, instance) and not desired.paused  # otherwise it would hold its successor up
            return RolloutStep(remove=(instance.name,)) if may_go else RolloutStep()
    return (
        RolloutStep() if desired.paused else _end_highest([instance for instance in observed if is_outdated(desired, instance)])
    )


def is_outdated(desired: Desired, one: Observed) -> bool:
    """True if another template is to replace the Instance.

    An Instance below the partition keeps its old template, but only on its node. It gets the new one if it loses that node.
    """
    return one.generation != desired.generation and (one.replica >= desired.partition or not one.node)


def _twin_to_keep(desired: Desired, twins: Collection[Observed]) -> Observed:
    """Returns which of several Instances of one number stays: an old one that the partition keeps, or else the newest.

    A coordinator that has just started may ask for a replica again before it has heard of the one that the partition keeps.
    """
    kept_by_partition = [twin for twin in twins if twin.generation != desired.generation and not is_outdated(desired, twin)]
    return kept_by_partition[0] if kept_by_partition else max(twins, key=lambda twin: twin.generation)


def _end_highest(instances: Collection[Observed]) -> RolloutStep:
    """Returns the step that ends the highest replica; an empty one while another replica ends."""
    if not instances or any(instance.phase == TERMINATING for instance in instances):
        return RolloutStep()
    return RolloutStep(remove=(max(instances, key=lambda instance: (instance.replica, -instance.generation)).name,))
