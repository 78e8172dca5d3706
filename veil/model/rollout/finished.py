"""Decides whether a change runs finished work again. Pure.

Each template generation is new work, and a Job's limits and policies are part of its template. So a write that changes a finished
Job takes the record of its end along to the new generation, where nodes of every release find it. Only a change of what its pods
run, which Kubernetes refuses, asks for another run.
"""

from datetime import datetime

from veil.base.types import Obj
from veil.errors import Forbidden
from veil.model.manifest.ending import WorkOutcome, ended
from veil.model.manifest.kubernetes.jobs import OF_TEMPLATE, is_job
from veil.model.manifest.values.conditions import conditions_of
from veil.model.manifest.values.container_resources import as_reserved
from veil.model.manifest.withheld import spec_without, withheld_from
from veil.model.rollout.instance import desired_of
from veil.model.rollout.work import ALL_SUCCEEDED

RUN_AGAIN = "delete it and apply it again"


def outcome_of(workload: Obj) -> WorkOutcome | None:
    """Returns how the present template has ended, or None. A Job's conditions show the end a moment before the chain does."""
    desired = desired_of(workload)
    if desired.is_over:
        return ended(workload)
    if not desired.replicas or not is_job(workload["spec"]):
        return None
    conditions = conditions_of(workload)
    generation = workload["metadata"]["generation"]
    true_conditions = {
        condition["type"]: condition
        for condition in conditions
        if condition["status"] == "True" and condition.get("observedGeneration") == generation
    }
    if (end := true_conditions.get("Complete") or true_conditions.get("Failed")) is None:
        return None
    reason = ALL_SUCCEEDED if end["type"] == "Complete" else end["reason"]
    at_s = int(datetime.fromisoformat(end["lastTransitionTime"]).timestamp())
    return WorkOutcome(desired.generation, desired.replicas, reason, at_s)


def lasting_outcome(live: Obj, spec: Obj) -> WorkOutcome | None:
    """Returns the outcome that holds when ``live`` gets ``spec``; None unless it is a finished Job whose pods stay the same.

    Where this node cannot read the pods, they count as the same. Raises Forbidden for more completions, which would be reported
    as done. Completions that only follow the parallelism are accepted, as in Kubernetes.
    """
    if not is_job(spec) or (outcome := outcome_of(live)) is None:
        return None
    if _has_other_pods(live, spec):
        return None
    if outcome.replicas < spec["replicas"] != spec["parallelism"]:
        raise Forbidden(
            f"Job {live['metadata']['name']} has finished, so its completions cannot grow from {outcome.replicas}",
            hint=f"{RUN_AGAIN}, or give the new work another name",
        )
    return outcome._replace(replicas=max(outcome.replicas, spec["replicas"]))


def runs_again(live: Obj, spec: Obj) -> bool:
    """True if ``spec`` starts another run of a finished Job."""
    return is_job(spec) and outcome_of(live) is not None and _has_other_pods(live, spec)


def _has_other_pods(live: Obj, spec: Obj) -> bool:
    unread = withheld_from(live)
    return "template" not in unread and (
        not is_job(live["spec"]) or _pods(live["spec"]) != _pods(spec_without(unread, {"spec": spec}))
    )


def _pods(spec: Obj) -> Obj:
    """Returns what the pods run, and when a user last asked to restart them.

    Labels are left out, because charts change them with every version.
    """
    template = {name: value for name, value in as_reserved(spec["template"]).items() if name not in OF_TEMPLATE}
    annotations = (template.get("metadata") or {}).get("annotations") or {}
    return template | {"metadata": {name: value for name, value in annotations.items() if name.endswith("/restartedAt")}}
