"""Plans which Instances to create and which to remove next, given what is there now.

One pass returns one step. Applied again and again, the plan comes to rest exactly when as many replicas as desired are left, all
of the desired (template) generation. :mod:`veil.model.rollout.surplus` chooses which ones go. Removals are meant to be done
before creations. A Workload that is being deleted is planned with ``replicas=0``.

An Instance is *gone* once its object is gone. One that is Terminating still counts for ``Recreate`` (which wants the old
one stopped first) but not for the surge of ``RollingUpdate``, as in Kubernetes: else one lost node could stop a rollout.

Instances that have ended stay as long as their Workload, for their logs. A paused Workload starts nothing new, except replicas
that the present template lacks while nothing else runs. A rollout also pauses while its strategy is unknown: a guess could start
a second writer beside the one that ``Recreate`` would have stopped.
"""

from collections.abc import Collection

from veil.model.rollout.ordered import ordered_plan
from veil.model.rollout.state import TERMINATING, Desired, Observed, RolloutStep
from veil.model.rollout.strategy import StrategyType
from veil.model.rollout.surplus import leaving, surplus_of


def next_step(desired: Desired, observed: Collection[Observed]) -> RolloutStep:
    """Returns the next step for any Workload, ordered or not."""
    return ordered_plan(desired, observed) if desired.ordered and not desired.ends else plan(desired, observed)


def is_steady(desired: Desired, observed: Collection[Observed]) -> bool:
    """True if no change of status can cause a step: the Instances are exactly the desired replicas, and are not to end."""
    wanted = [(desired.generation, replica) for replica in range(desired.replicas)]
    present = sorted((instance.generation, instance.replica) for instance in _alive(observed))
    is_work = desired.ends or desired.is_over or desired.parallelism is not None
    return not is_work and present == wanted and len(observed) == len(wanted)


def plan(desired: Desired, observed: Collection[Observed]) -> RolloutStep:
    """Returns the next step from ``observed`` towards ``desired``; an empty one when there is nothing to do now."""
    current = [instance for instance in observed if instance.generation == desired.generation]
    old = [instance for instance in observed if instance.generation != desired.generation]
    stops_first = desired.strategy.type is StrategyType.RECREATE and not desired.goes_by_number
    surplus = surplus_of(desired, _alive(current))
    replaced = [] if stops_first and desired.paused else leaving(desired, _alive(current))  # no successor would begin
    going = {*surplus, *replaced}
    keep = [
        instance
        for instance in current
        if instance not in going and (instance.replica < desired.replicas or instance.phase != TERMINATING)
    ]
    if desired.is_over or (desired.ends and desired.paused):
        idle = [instance for instance in _alive(keep) if not instance.has_ended]
        has_run_again = desired.is_over and bool(current)  # otherwise the old ones are the run that has ended
        return _removal_step(
            [*surplus, *idle, *(instance for instance in _alive(old) if has_run_again or not instance.has_ended)]
        )
    is_paused = desired.paused and (old or not (keep if desired.goes_by_number else current))
    if is_paused or (old and not desired.knows_strategy):
        by_template = (
            [instance for instance in _alive(observed) if instance.generation == generation]
            for generation in {instance.generation for instance in observed}
        )
        return _removal_step([instance for same_template in by_template for instance in surplus_of(desired, same_template)])
    if stops_first or sum(instance.is_placed for instance in _alive(keep)) >= desired.replicas:
        surplus += replaced
    if desired.strategy.type is StrategyType.RECREATE:
        removed_old = _alive(old)
        limit = 0 if old else desired.replicas
    else:
        removed_old = _replaceable(desired, _alive(keep), _alive(old))
        removed_old += [instance for instance in _blocking_ports(_alive(keep), _alive(old)) if instance not in removed_old]
        limit = desired.replicas + desired.strategy.max_surge - (len(_alive(old)) - len(removed_old))
    missing = sorted(set(range(desired.replicas)) - {instance.replica for instance in current})
    counted = [instance for instance in current if instance in keep or instance.is_placed] if stops_first else _alive(keep)
    room = max(0, min(limit - len(_alive(keep)), desired.replicas - len(counted)))
    if desired.parallelism is not None:
        active = sorted((instance for instance in _alive(keep) if not instance.has_ended), key=_highest_first)
        surplus += active[: max(0, len(active) - desired.parallelism)]
        room = 0 if any(instance.failed for instance in keep) else min(room, max(0, desired.parallelism - len(active)))
    return RolloutStep(
        create=tuple((desired.generation, replica) for replica in missing[:room]),
        remove=_removal_step([*surplus, *removed_old]).remove,
    )


def _removal_step(instances: Collection[Observed]) -> RolloutStep:
    return RolloutStep(remove=tuple(instance.name for instance in sorted(instances, key=_highest_first)))


def _alive(instances: Collection[Observed]) -> list[Observed]:
    return [instance for instance in instances if instance.phase != TERMINATING]


def _highest_first(instance: Observed) -> tuple[int, int]:
    return (-instance.replica, instance.generation)


def _blocking_ports(keep: list[Observed], old: list[Observed]) -> list[Observed]:
    """Returns the old Instances that hold the port for which a new one on the same node waits."""
    waiting_nodes = {instance.node for instance in keep if instance.waits_for_port} - {""}
    return [instance for instance in old if instance.node in waiting_nodes]


def _replaceable(desired: Desired, keep: list[Observed], old: list[Observed]) -> list[Observed]:
    """Returns the old Instances that can be spared, those that serve nothing first.

    The two bounds are those of Kubernetes' Deployment controller (``reconcileOldReplicaSets``): an old Instance that does not
    serve now may only have lost its last report, so it too stays until a new one is available or there are more than enough.
    """
    available_min = max(0, desired.replicas - desired.strategy.max_unavailable)
    available = sum(instance.available for instance in keep)
    removable_max = max(0, len(keep) + len(old) - available_min - (len(keep) - available))
    idle = sorted((instance for instance in old if not instance.available), key=_highest_first)[:removable_max]
    serving = _in_order_of_replacement(desired, keep, [instance for instance in old if instance.available])
    spare = max(0, available + len(serving) - available_min)
    return [*idle, *serving[: min(spare, removable_max - len(idle))]]


def _in_order_of_replacement(desired: Desired, new: list[Observed], old: list[Observed]) -> list[Observed]:
    """Sorts old Instances by when they go.

    Each leaves its place to the next new one. Anti-affinity forbids that on a node that has a new one already, so the old ones
    there go last. A DaemonSet's go first where the new one is ready, so that no node is left without one.
    """
    if desired.every_node:
        served = {instance.node for instance in new if instance.available}
        return sorted(old, key=lambda instance: (instance.node not in served, _highest_first(instance)))
    taken = {instance.node for instance in new}
    return sorted(old, key=lambda instance: (instance.node in taken, _highest_first(instance)))
