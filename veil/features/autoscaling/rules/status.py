"""Writes an autoscaler's status, and says which of its changes are worth an Event."""

from collections.abc import Iterator, Mapping

from veil.base.types import Obj, rfc3339
from veil.errors import VeilError
from veil.features.autoscaling.rules.decision import ABLE, ACTIVE, ScalingDecision, ScalingVerdict
from veil.model.manifest.values.conditions import conditions_of, new_condition

RESCALED = "SucceededRescale"


def rescaled(decision: ScalingDecision) -> ScalingVerdict:
    """Returns ``AbleToScale`` after the number was written."""
    return ScalingVerdict(True, RESCALED, f"New size: {decision.replicas}; reason: {decision.cause}")


def not_rescaled(error: VeilError) -> ScalingVerdict:
    """Returns ``AbleToScale`` after the write has failed."""
    return ScalingVerdict(False, "FailedUpdateScale", f"{error.message}: {error.hint}" if error.hint else error.message)


def status_of(autoscaler: Obj, verdicts: Mapping[str, ScalingVerdict], fields: Obj, now_s: float) -> Obj:
    """Returns the status with these conditions and ``fields``.

    It keeps only the times of the previous one: old figures would mislead.
    """
    before = autoscaler.get("status") or {}
    now = rfc3339(now_s)
    old_conditions = conditions_of(autoscaler)
    conditions = [
        new_condition(kind, verdict.holds, verdict.reason, verdict.message, before=old_conditions, now=now)
        for kind, verdict in verdicts.items()
    ]
    kept = {"lastScaleTime": before["lastScaleTime"]} if "lastScaleTime" in before else {}
    return {"observedGeneration": autoscaler["metadata"].get("generation", 0), **kept, **fields, "conditions": conditions}


def news(before: Obj, after: Obj) -> Iterator[tuple[str, str, bool]]:
    """Yields reason and message of each Event between two statuses, and whether it is normal or a warning (True for normal)."""
    known = {(old_condition.get("reason"), old_condition.get("message")) for old_condition in before.get("conditions", ())}
    for condition in after.get("conditions", ()):
        reason = condition.get("reason", "")
        message = condition.get("message", "")
        if (reason, message) in known:
            continue
        if reason == RESCALED:
            yield "SuccessfulRescale", message, True
        elif condition["type"] in (ABLE, ACTIVE) and condition["status"] == "False":
            yield reason, message, False
