"""Plans which Instances to create and which to remove next, given what is there now.

One pass says one next step; applied again and again to what it led to, it comes to rest exactly when as many replicas as desired
are left, all of the desired (template) generation. :mod:`veil.rollout.surplus` says which. Removals are meant to be done before
creations. A Workload that is being deleted is planned with ``replicas=0``.

An Instance is *gone* once its object is gone. One that is Terminating still is there for ``Recreate`` (which wants the old
one stopped first) and not there for the surge of ``RollingUpdate``, as in Kubernetes: else one lost node could stop a rollout.

Instances that have ended stay as long as their Workload, for their logs. Of a paused Workload nothing new is begun, but for
replicas that the present template lacks while nothing else runs. A rollout also pauses while its strategy is unknown: a guess
could start a second writer beside the one that ``Recreate`` would have stopped.
"""

from collections.abc import Collection

from veil.rollout.ordered import ordered_plan
from veil.rollout.state import TERMINATING, Desired, Observed, RolloutStep
from veil.rollout.strategy import StrategyType
from veil.rollout.surplus import leaving, surplus_of


def next_step(desired: Desired, observed: Collection[Observed]) -> RolloutStep:
    """Returns the next step for any Workload, ordered or not."""
    return ordered_plan(desired, observed) if desired.ordered and not desired.ends else plan(desired, observed)


def is_steady(desired: Desired, observed: Collection[Observed]) -> bool:
    """True if there is no next step, however these Instances fare: they are exactly the replicas, and are not to end."""
    wanted = [(desired.generation, replica) for replica in range(desired.replicas)]
    there = sorted((one.generation, one.replica) for one in _alive(observed))
    is_work = desired.ends or desired.is_over or desired.parallelism is not None
    return not is_work and there == wanted and len(observed) == len(wanted)


def plan(desired: Desired, observed: Collection[Observed]) -> RolloutStep:
    """Returns the next step from ``observed`` towards ``desired``; an empty one when there is nothing to do now."""
    current = [one for one in observed if one.generation == desired.generation]
    old = [one for one in observed if one.generation != desired.generation]
    stops_first = desired.strategy.type is StrategyType.RECREATE and not desired.goes_by_number
    surplus = surplus_of(desired, _alive(current))
    replaced = [] if stops_first and desired.paused else leaving(desired, _alive(current))  # no successor would begin
    going = {*surplus, *replaced}
    keep = [one for one in current if one not in going and (one.replica < desired.replicas or one.phase != TERMINATING)]
    if desired.is_over or (desired.ends and desired.paused):
        idle = [one for one in _alive(keep) if not one.has_ended]
        has_run_again = desired.is_over and bool(current)  # otherwise the old ones are the run that has ended
        return _removal([*surplus, *idle, *(one for one in _alive(old) if has_run_again or not one.has_ended)])
    is_paused = desired.paused and (old or not (keep if desired.goes_by_number else current))
    if is_paused or (old and not desired.knows_strategy):
        templates = ([one for one in _alive(observed) if one.generation == of] for of in {one.generation for one in observed})
        return _removal([one for alike in templates for one in surplus_of(desired, alike)])
    if stops_first or sum(one.is_placed for one in _alive(keep)) >= desired.replicas:
        surplus += replaced
    if desired.strategy.type is StrategyType.RECREATE:
        removed_old = _alive(old)
        limit = 0 if old else desired.replicas
    else:
        removed_old = _replaceable(desired, _alive(keep), _alive(old))
        removed_old += [one for one in _in_the_way(_alive(keep), _alive(old)) if one not in removed_old]
        limit = desired.replicas + desired.strategy.max_surge - (len(_alive(old)) - len(removed_old))
    missing = sorted(set(range(desired.replicas)) - {one.replica for one in current})
    there = [one for one in current if one in keep or one.is_placed] if stops_first else _alive(keep)
    room = max(0, min(limit - len(_alive(keep)), desired.replicas - len(there)))
    if desired.parallelism is not None:
        active = sorted((one for one in _alive(keep) if not one.has_ended), key=_highest_first)
        surplus += active[: max(0, len(active) - desired.parallelism)]
        room = 0 if any(one.failed for one in keep) else min(room, max(0, desired.parallelism - len(active)))
    return RolloutStep(
        create=tuple((desired.generation, replica) for replica in missing[:room]),
        remove=_removal([*surplus, *removed_old]).remove,
    )


def _removal(instances: Collection[Observed]) -> RolloutStep:
    return RolloutStep(remove=tuple(one.name for one in sorted(instances, key=_highest_first)))


def _alive(instances: Collection[Observed]) -> list[Observed]:
    return [one for one in instances if one.phase != TERMINATING]


def _highest_first(one: Observed) -> tuple[int, int]:
    return (-one.replica, one.generation)


def _in_the_way(keep: list[Observed], old: list[Observed]) -> list[Observed]:
    """Returns the old Instances that hold the port for which a new one on the same node waits."""
    waiting = {one.node for one in keep if one.waits_for_port} - {""}
    return [one for one in old if one.node in waiting]


def _replaceable(desired: Desired, keep: list[Observed], old: list[Observed]) -> list[Observed]:
    """Returns the old Instances that can be spared, those that serve nothing first.

    The two bounds are those of Kubernetes' Deployment controller (``reconcileOldReplicaSets``): one that does not serve now may
    only have lost its last report, so it too stays until a new one is available or there are more than enough.
    """
    floor = max(0, desired.replicas - desired.strategy.max_unavailable)
    available = sum(one.available for one in keep)
    most = max(0, len(keep) + len(old) - floor - (len(keep) - available))
    idle = sorted((one for one in old if not one.available), key=_highest_first)[:most]
    serving = sorted((one for one in old if one.available), key=_highest_first)
    spare = max(0, available + len(serving) - floor)
    return [*idle, *serving[: min(spare, most - len(idle))]]
