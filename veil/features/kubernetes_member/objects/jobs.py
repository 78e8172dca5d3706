"""Sets how a Job retries failed work, as close as Kubernetes allows to what a node on a single machine does.

A machine restarts a container in its place. A Job does so only with the policy OnFailure, under which it knows no exit codes,
counts a drain as a failure, and deletes the pod with its log at the limit. So that policy serves only work that is tried without
end. For all other work each try is a pod of its own, with the policy Never.
"""

from collections.abc import Mapping
from typing import Any

from veil.base.types import Obj
from veil.host.agent.plan.spec import InstancePlan, RestartPolicy
from veil.model.manifest.features import exit_rules_of
from veil.model.manifest.job_policies import FailureAction, Rule

WITHOUT_END = 2**31 - 1
"""The largest backoffLimit that Kubernetes takes."""

EXIT_CODES = range(1, 256)
"""A container that fails has one of these."""


def tries_of(template: Mapping[str, Any], plan: InstancePlan) -> tuple[RestartPolicy, Obj]:
    """Returns the pod's restart policy, and the fields of the Job that say when to try again."""
    is_endless = plan.policy is RestartPolicy.ON_FAILURE and plan.restarts_max is None
    fields: Obj = {"backoffLimit": WITHOUT_END if is_endless else plan.restarts_max or 0, "podReplacementPolicy": "Failed"}
    if plan.deadline_s:
        fields["activeDeadlineSeconds"] = plan.deadline_s
    exit_rules = [job_rule for rule in exit_rules_of(template) if (job_rule := _exit_rule(rule))]
    if is_endless and not exit_rules:
        return RestartPolicy.ON_FAILURE, fields
    return RestartPolicy.NEVER, fields | {"podFailurePolicy": {"rules": [_drain_rule(plan), *exit_rules]}}


def _drain_rule(plan: InstancePlan) -> Obj:
    """Returns the rule by which a drain is no failure, unless the template says that it counts.

    It has to be the first rule, because a killed program has an exit code too.
    """
    template_action = next((rule.action for rule in plan.failure_rules if not rule.codes), FailureAction.IGNORE)
    action = FailureAction.IGNORE if template_action is FailureAction.IGNORE else FailureAction.COUNT
    return {"action": action.value, "onPodConditions": [{"type": "DisruptionTarget", "status": "True"}]}


def _exit_rule(rule: Rule) -> Obj:
    """Returns the Job's rule about exit codes; an empty one for a rule that no failure can meet."""
    codes = sorted(rule.codes.intersection(EXIT_CODES))
    if not codes and not rule.is_negated:
        return {}
    container = {"containerName": rule.container} if rule.container else {}
    on_exit_codes = {**container, "operator": "NotIn" if rule.is_negated else "In", "values": codes or [0]}
    return {"action": rule.action.value, "onExitCodes": on_exit_codes}
