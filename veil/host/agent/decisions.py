"""Decides what to do next for one Instance, from what is desired, what the runtime has, what is remembered, and the time. Pure.

The agent carries the actions out in order and then asks again, until there is nothing left to do now. Every action may be
repeated: after a crash between two of them the next agent sees what is there and goes on.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum

from veil.host.agent.backoff import History, Trouble, due_s
from veil.host.agent.plan.keys import LABEL_SPEC, LABEL_VALUES, grace_of, is_added
from veil.host.agent.plan.probes import ContainerHealth
from veil.host.agent.plan.spec import GRACE_DEFAULT_S, InstancePlan, Planned, RestartPolicy
from veil.host.runtime.ports import Container, ContainerState
from veil.model.manifest.job_policies import FailureAction, forgives_nodes, verdict

ENDED = (ContainerState.EXITED, ContainerState.UNKNOWN)


class Verb(StrEnum):
    REMOVE = "remove"
    """Stop within the grace period, then delete."""
    STOP = "stop"
    """Stop within the grace period: it is to be started again."""
    CREATE = "create"
    START = "start"
    """The first start of a container."""
    RESTART = "restart"
    """A later start of a container, which counts as a restart."""


_STARTS = (Verb.START, Verb.RESTART)


@dataclass(frozen=True, slots=True, kw_only=True)
class Action:
    """One step for one container. ``container`` is its name in the template (empty if the template does not know it)."""

    verb: Verb
    id: str
    container: str = ""
    grace_s: int = 0
    ended_s: float = 0.0
    """RESTART: when the run before ended, 0 = unknown."""
    gives_back: bool = False
    """REMOVE: True if the removed container's run does not count as one of its tries."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """What to do now, and when to look again even if nothing happens: ``wake_s``, in Unix seconds; None = no need."""

    actions: tuple[Action, ...] = ()
    wake_s: float | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Observation:
    """What the agent knows of an Instance at one moment, besides its containers. The mappings go by container name."""

    now_s: float
    histories: Mapping[str, History] = field(default_factory=dict)
    troubles: Mapping[str, Trouble] = field(default_factory=dict)
    healths: Mapping[str, ContainerHealth] = field(default_factory=dict)
    began_s: float = 0.0
    """When the time towards the Instance's deadline began, if it has one."""


def decide(plan: InstancePlan, actual: Collection[Container], seen: Observation) -> Decision:
    """Returns the next actions, and when to look again."""
    histories = seen.histories
    healths = seen.healths
    began_s = seen.began_s
    now_s = seen.now_s
    by_id = {container.id: container for container in actual}
    sidecars_last = (*(planned for planned in plan.everything if not planned.sidecar), *reversed(plan.sidecars))
    ephemeral_stops = [Action(verb=Verb.STOP, id=added.id) for added in actual if is_added(added.labels) and is_running(added)]
    if is_late(plan, by_id, histories, healths, began_s=began_s, now_s=now_s):
        running = [planned for planned in sidecars_last if is_running(by_id.get(planned.spec.id))]
        return Decision(actions=(*(_stop(planned, plan.grace_s) for planned in running), *ephemeral_stops))
    known = {planned.spec.id for planned in plan.everything}
    actions = [_remove(container) for container in actual if container.id not in known and not is_added(container.labels)]
    if has_ended(plan, by_id, histories, healths):
        running = [planned for planned in sidecars_last if planned.sidecar and is_running(by_id.get(planned.spec.id))]
        return Decision(actions=(*actions, *(_stop(planned, plan.grace_s) for planned in running), *ephemeral_stops))
    end_s = began_s + plan.deadline_s if plan.deadline_s else 0.0
    wakes = [end_s] if end_s > now_s else []
    is_held = False  # True while an earlier container has not finished its postStart hook
    for planned in next_containers(plan, by_id, histories, healths):
        if is_held and not is_running(by_id.get(planned.spec.id)):
            continue
        is_held = is_held or (is_running(by_id.get(planned.spec.id)) and not healths.get(planned.name, ContainerHealth()).begun)
        trouble = seen.troubles.get(planned.name)
        if trouble is not None and trouble.holds(now_s):
            wakes.append(trouble.until_s)
            continue
        health = healths.get(planned.name, ContainerHealth())
        history = histories.get(planned.name, History())
        step = _container(plan, planned, by_id.get(planned.spec.id), history, health, now_s)
        if isinstance(step, float):
            wakes.append(step)
        else:
            actions += step
            is_held = is_held or (planned.post_start is not None and any(action.verb in _STARTS for action in step))
    return Decision(actions=tuple(actions), wake_s=min(wakes, default=None))


def before_start(plan: InstancePlan, actual: Collection[Container], now_s: float) -> Decision:
    """Returns the actions for an Instance that must not run yet: all but the start.

    A container that has run already belongs to another binding, and is removed.
    """
    ready = [container for container in actual if container.state is ContainerState.CREATED]
    removals = [_remove(container) for container in actual if container not in ready]
    decision = decide(plan, ready, Observation(now_s=now_s))
    return Decision(actions=(*removals, *(action for action in decision.actions if action.verb is not Verb.START)))


def is_running(container: Container | None) -> bool:
    return container is not None and container.state is ContainerState.RUNNING


def next_containers(
    plan: InstancePlan, there: Mapping[str, Container], histories: Mapping[str, History], healths: Mapping[str, ContainerHealth]
) -> tuple[Planned, ...]:
    """Returns the containers whose turn it is: the first init container that has not succeeded, else all that stay.

    The sidecars before it run beside it, and each has started before the next is made.

    Once a main container has been created, the init containers are over for good, whatever has become of their records.
    """
    if any(planned.spec.id in there or histories.get(planned.name, History()).started for planned in plan.containers):
        return plan.lasting
    for init in plan.inits:
        known = there.get(init.spec.id), histories.get(init.name, History()), ContainerHealth()
        if not init.sidecar and final(plan, init, *known) and not _has_succeeded(known[0]):
            return (init,)
    sidecars: list[Planned] = []
    for init in plan.inits:
        container = there.get(init.spec.id)
        if init.sidecar:
            sidecars.append(init)
            if not is_running(container) or not healths.get(init.name, ContainerHealth()).started:
                return tuple(sidecars)
        elif not _has_succeeded(container) or histories.get(init.name, History()).interrupted:
            return (*sidecars, init)
    return plan.lasting


def _has_succeeded(container: Container | None) -> bool:
    return container is not None and container.state is ContainerState.EXITED and container.exit_code == 0


def has_ended(
    plan: InstancePlan, there: Mapping[str, Container], histories: Mapping[str, History], healths: Mapping[str, ContainerHealth]
) -> bool:
    """True if all containers but the sidecars have ended for good, so that the sidecars may end."""
    others = [other for other in next_containers(plan, there, histories, healths) if not other.sidecar]
    return bool(others) and all(
        final(
            plan,
            other,
            there.get(other.spec.id),
            histories.get(other.name, History()),
            healths.get(other.name, ContainerHealth()),
        )
        for other in others
    )


def policy_of(plan: InstancePlan, planned: Planned) -> RestartPolicy:
    """Returns the restart policy of one container.

    An init container is to succeed once, so Always means for it that it is tried until it does. A sidecar is always restarted.
    """
    if planned.sidecar:
        return RestartPolicy.ALWAYS
    return RestartPolicy.ON_FAILURE if planned.init and plan.policy is RestartPolicy.ALWAYS else plan.policy


def final(plan: InstancePlan, planned: Planned, container: Container | None, history: History, health: ContainerHealth) -> bool:
    """True if the container has ended for good. One that was started and is no longer there has ended, in an unknown way."""
    if plan.is_ending:
        return history.started and not is_running(container)
    policy = policy_of(plan, planned)
    if policy is RestartPolicy.ALWAYS or not (history.started if container is None else container.state in ENDED):
        return False
    if history.interrupted:  # its owner may rely on a single run
        return policy is RestartPolicy.NEVER and not _has_tries(plan, planned, history)
    succeeded = container is not None and container.exit_code == 0 and health.failed is None
    policy_says = verdict_on(plan, planned, container)
    return (
        succeeded
        or policy_says is FailureAction.FAIL
        or (policy_says is FailureAction.COUNT and not _has_tries(plan, planned, history))
    )


def verdict_on(plan: InstancePlan, planned: Planned, container: Container | None) -> FailureAction:
    """Returns what the podFailurePolicy says of how a container ended. The end of one that is gone is unknown, and counts."""
    code = container.exit_code if container is not None else None
    return verdict(plan.failure_rules, planned.name, code) if code else FailureAction.COUNT


def may_try_again(plan: InstancePlan, planned: Planned, history: History) -> bool:
    """True if a container starts once more after its node has ended it."""
    return not plan.once and (_has_tries(plan, planned, history) or forgives_nodes(plan.failure_rules))


def _has_tries(plan: InstancePlan, planned: Planned, history: History) -> bool:
    """True if a container that has failed is started once more."""
    if planned.sidecar:
        return True
    if plan.policy is RestartPolicy.ALWAYS or plan.restarts_max is None:
        return plan.policy is not RestartPolicy.NEVER
    return history.count < plan.restarts_max


def is_late(
    plan: InstancePlan,
    there: Mapping[str, Container],
    histories: Mapping[str, History],
    healths: Mapping[str, ContainerHealth],
    *,
    began_s: float,
    now_s: float,
) -> bool:
    """True if the Instance's deadline passed before it had ended by itself. What ended in time stays as it ended."""
    end_s = began_s + plan.deadline_s
    if not plan.deadline_s or not began_s or now_s < end_s:
        return False
    current = [planned for planned in next_containers(plan, there, histories, healths) if not planned.sidecar]
    for planned in current or plan.containers:
        container = there.get(planned.spec.id)
        known = histories.get(planned.name, History()), healths.get(planned.name, ContainerHealth())
        if not final(plan, planned, container, *known) or (container is not None and container.finished_s >= end_s):
            return True
    return False


def _container(
    plan: InstancePlan, planned: Planned, container: Container | None, history: History, health: ContainerHealth, now_s: float
) -> list[Action] | float:
    """Returns the actions for one container, or the time at which there will be some."""
    is_over = final(plan, planned, container, history, health)
    if container is not None and not is_over and container.labels.get(LABEL_SPEC) != planned.digest:
        return [_remove(container), _action_on(Verb.CREATE, planned), _action_on(Verb.START, planned)]
    has_old_values = container is not None and container.labels.get(LABEL_VALUES) != planned.spec.labels.get(LABEL_VALUES)
    if container is not None and container.state is ContainerState.CREATED:
        recreation = [_remove(container), _action_on(Verb.CREATE, planned)] if has_old_values else []
        return [*recreation, _action_on(Verb.START, planned)]
    if container is not None and container.state is ContainerState.RUNNING:
        if health.failed is None:
            return []
        return [_stop(planned, plan.grace_s if health.grace_s is None else health.grace_s)]
    if is_over:
        return []
    if container is None and not history.started:
        return [_action_on(Verb.CREATE, planned), _action_on(Verb.START, planned)]
    if history.interrupted:
        return _restart(planned, container, history, now_s, fresh=True, ignored=False)
    ignored = verdict_on(plan, planned, container) is FailureAction.IGNORE
    fresh = ignored or has_old_values or plan.once or plan.policy is RestartPolicy.NEVER
    return _restart(planned, container, history, now_s, fresh=fresh, ignored=ignored)


def _restart(
    planned: Planned, container: Container | None, history: History, now_s: float, *, fresh: bool, ignored: bool
) -> list[Action] | float:
    """Returns the actions of a restart, or when it is due.

    ``fresh``: without the files that the last try left in the container. ``ignored``: that try does not count.
    """
    ended_s = container.finished_s if container is not None else 0.0
    due = due_s(history, ended_s=ended_s, now_s=now_s)
    if due > now_s:
        return due
    restart = Action(verb=Verb.RESTART, id=planned.spec.id, container=planned.name, ended_s=ended_s)
    if container is not None and container.state is ContainerState.EXITED and not fresh:
        return [restart]
    removals = [replace(_remove(container), container=planned.name, gives_back=ignored)] if container is not None else []
    return [*removals, _action_on(Verb.CREATE, planned), restart]


def _action_on(verb: Verb, planned: Planned) -> Action:
    return Action(verb=verb, id=planned.spec.id, container=planned.name)


def _stop(planned: Planned, grace_s: int) -> Action:
    return Action(verb=Verb.STOP, id=planned.spec.id, container=planned.name, grace_s=grace_s)


def _remove(container: Container) -> Action:
    return Action(verb=Verb.REMOVE, id=container.id, grace_s=grace_of(container.labels, GRACE_DEFAULT_S))
