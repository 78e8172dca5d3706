"""Decides at one look how many replicas a workload should have, and says why in Kubernetes' conditions."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from veil.base.types import Obj
from veil.features.autoscaling.rules.behavior import DOWN, UP, ScalingHistory, change_max, stabilised
from veil.features.autoscaling.rules.proposals import Requests, propose
from veil.features.autoscaling.rules.readings import ReplicaLoad
from veil.model.manifest.autoscalers import metrics_of

ABLE = "AbleToScale"
ACTIVE = "ScalingActive"
LIMITED = "ScalingLimited"


class ScalingVerdict(NamedTuple):
    """Holds one condition without its times; ``holds`` is None for Unknown."""

    holds: bool | None
    reason: str
    message: str


@dataclass(frozen=True, slots=True, kw_only=True)
class ScaledWorkload:
    """Holds what is known of the workload at one look."""

    replicas: int
    requests: Requests
    loads: Sequence[ReplicaLoad]
    waiting: int = 0
    """How many replicas have no node."""
    room: int | None = None
    """How many replicas the hourly limit lets the autoscaler add; None where it does not count them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ScalingDecision:
    """Holds the outcome of one look."""

    replicas: int
    verdicts: Mapping[str, ScalingVerdict]
    history: ScalingHistory
    """Includes this look. The caller adds the step, once it is written."""
    cause: str = ""
    """Says why the number changes."""
    current_metrics: Sequence[Obj] = ()


FOUND = ScalingVerdict(True, "SucceededGetScale", "the workload was found")
_READY = ScalingVerdict(True, "ReadyForNewScale", "no stabilisation window delays a change")
_UP_STABILISED = ScalingVerdict(True, "ScaleUpStabilized", "recent looks asked for fewer replicas, and the lowest number counts")
_DOWN_STABILISED = ScalingVerdict(
    True, "ScaleDownStabilized", "recent looks asked for more replicas, and the highest number counts"
)
_PAUSED = ScalingVerdict(False, "ScalingDisabled", "the workload has 0 replicas: scale it up to resume")
_UNLIMITED = ScalingVerdict(False, "DesiredWithinRange", "the desired number is within the acceptable range")
_TOO_FEW = ScalingVerdict(True, "TooFewReplicas", "the desired number is below minReplicas")
_TOO_MANY = ScalingVerdict(True, "TooManyReplicas", "the desired number is above maxReplicas")
_UP_LIMIT = ScalingVerdict(True, "ScaleUpLimit", "the desired number rises faster than behavior.scaleUp allows")
_DOWN_LIMIT = ScalingVerdict(True, "ScaleDownLimit", "the desired number falls faster than behavior.scaleDown allows")
_WAITING = ScalingVerdict(True, "ReplicasWait", "no replica is added while one has no node: `veil why` says what it waits for")
_HOURLY = ScalingVerdict(
    True,
    "HourlyLimit",
    "the hourly limit allows the namespace's autoscalers no more replicas now, and grows with time: "
    "a vote or an administrator can raise it with `veil policy set --replicas-per-hour`",
)


def decide(spec: Obj, workload: ScaledWorkload, history: ScalingHistory, now_s: float) -> ScalingDecision:
    """Returns what an autoscaler with a valid ``spec`` does now.

    The time before ``history`` began, and each look without figures, counts as having asked for the present number. So a
    workload shrinks only after a whole window of figures.
    """
    replicas = workload.replicas
    behavior = spec.get("behavior", {})
    unchanged = ScalingDecision(replicas=replicas, verdicts={ABLE: FOUND}, history=history.with_asked(replicas, now_s))
    if replicas == 0:
        return replace(unchanged, verdicts={ABLE: FOUND, ACTIVE: _PAUSED}, history=ScalingHistory())
    if replicas < spec.get("minReplicas", 1):
        return replace(unchanged, replicas=spec.get("minReplicas", 1), cause="the number was below minReplicas")
    if replicas > spec["maxReplicas"]:
        return replace(unchanged, replicas=spec["maxReplicas"], cause="the number was above maxReplicas")
    proposals = [propose(metric, behavior, replicas, workload.requests, workload.loads) for metric in metrics_of(spec)]
    unchanged = replace(unchanged, current_metrics=[proposal.current for proposal in proposals])
    asked, metric = max(
        ((proposal.replicas, proposal.words) for proposal in proposals if proposal.replicas is not None), default=(-1, "")
    )
    failed = next((proposal for proposal in proposals if proposal.replicas is None), None)
    if failed is not None and asked < replicas:
        return replace(
            unchanged, verdicts={ABLE: FOUND, ACTIVE: ScalingVerdict(False, f"FailedGet{failed.type}Metric", failed.words)}
        )
    history = history if history.asked else unchanged.history
    steady = stabilised(behavior, replicas, asked, history, now_s)
    wanted, limit_verdict = _apply_limits(spec, workload, steady, history, now_s)
    verdicts = {
        ABLE: _READY if steady == asked else _UP_STABILISED if asked > replicas else _DOWN_STABILISED,
        ACTIVE: ScalingVerdict(True, "ValidMetricFound", f"the number follows the use of {metric}"),
        LIMITED: limit_verdict,
    }
    cause = f"{metric} above target" if wanted > replicas else "all metrics below target"
    return replace(unchanged, replicas=wanted, verdicts=verdicts, history=history.with_asked(asked, now_s), cause=cause)


def _apply_limits(
    spec: Obj, workload: ScaledWorkload, steady: int, history: ScalingHistory, now_s: float
) -> tuple[int, ScalingVerdict]:
    """Returns the number nearest to ``steady`` that all limits allow, and the verdict of the narrowest limit."""
    replicas = workload.replicas
    behavior = spec.get("behavior", {})
    limits = [(steady, _UNLIMITED)]
    if steady < replicas:
        limits.append((spec.get("minReplicas", 1), _TOO_FEW))
        limits.append((replicas - change_max(behavior, DOWN, replicas, history, now_s), _DOWN_LIMIT))
        return max(limits, key=lambda limit: limit[0])
    limits.append((spec["maxReplicas"], _TOO_MANY))
    if workload.room is not None:
        limits.append((replicas + workload.room, _HOURLY))
    if workload.waiting:
        limits.append((replicas, _WAITING))
    limits.append((replicas + change_max(behavior, UP, replicas, history, now_s), _UP_LIMIT))
    return min(limits, key=lambda limit: limit[0])
