"""Slows changes down as ``spec.behavior`` says: by stabilisation windows, and by policies for each period."""

from dataclasses import dataclass, replace
from fractions import Fraction
from math import ceil, inf

from veil.base.types import Obj

UP = "scaleUp"
DOWN = "scaleDown"

DEFAULTS: dict[str, Obj] = {
    UP: {
        "stabilizationWindowSeconds": 0,
        "selectPolicy": "Max",
        "policies": [{"type": "Pods", "value": 4, "periodSeconds": 15}, {"type": "Percent", "value": 100, "periodSeconds": 15}],
    },
    DOWN: {
        "stabilizationWindowSeconds": 300,
        "selectPolicy": "Max",
        "policies": [{"type": "Percent", "value": 100, "periodSeconds": 15}],
    },
}
"""These are Kubernetes' defaults."""

REMEMBERED_S = 3600.0
"""How long the history keeps an entry: the longest window or period that the schema allows."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ScalingHistory:
    """Holds what the acting node remembers of one autoscaler, each entry with its time."""

    asked: tuple[tuple[float, int], ...] = ()
    """How many replicas the metrics asked for at each look."""
    steps: tuple[tuple[float, int], ...] = ()
    """By how many replicas the number changed at each step."""
    unknown_step_s: float = -inf
    """When the number was last changed before this history began.

    Its size is unknown, so no policy allows another change within its period.
    """

    def with_asked(self, replicas: int, now_s: float) -> ScalingHistory:
        """Returns the history after a look at which the metrics asked for ``replicas``."""
        return replace(self, asked=(*_within(self.asked, REMEMBERED_S, now_s), (now_s, replicas)))

    def with_step(self, change: int, now_s: float) -> ScalingHistory:
        """Returns the history after a change."""
        return replace(self, steps=(*_within(self.steps, REMEMBERED_S, now_s), (now_s, change)))


def _within(entries: tuple[tuple[float, int], ...], span_s: float, now_s: float) -> list[tuple[float, int]]:
    return [(at_s, value) for at_s, value in entries if at_s > now_s - span_s]


def _rules(behavior: Obj, direction: str) -> Obj:
    return {**DEFAULTS[direction], **behavior.get(direction, {})}


def stabilised(behavior: Obj, replicas: int, asked: int, history: ScalingHistory, now_s: float) -> int:
    """Returns the number that moves from ``replicas`` towards ``asked`` only as far as every look in the window agrees."""
    window_s = _rules(behavior, UP if asked > replicas else DOWN)["stabilizationWindowSeconds"]
    recent = [asked, *(value for _, value in _within(history.asked, window_s, now_s))]
    return max(replicas, min(recent)) if asked > replicas else min(replicas, max(recent))


def change_max(behavior: Obj, direction: str, replicas: int, history: ScalingHistory, now_s: float) -> int:
    """Returns by how many replicas the policies let the number move in ``direction`` now."""
    rules = _rules(behavior, direction)
    if rules["selectPolicy"] == "Disabled":
        return 0
    allowed = [_allowed(policy, 1 if direction == UP else -1, replicas, history, now_s) for policy in rules["policies"]]
    return max(allowed) if rules["selectPolicy"] == "Max" else min(allowed)


def _allowed(policy: Obj, sign: int, replicas: int, history: ScalingHistory, now_s: float) -> int:
    if history.unknown_step_s > now_s - policy["periodSeconds"]:
        return 0
    moved = sum(change for _, change in _within(history.steps, policy["periodSeconds"], now_s))
    period_limit: int = policy["value"] if policy["type"] == "Pods" else ceil(Fraction((replicas - moved) * policy["value"], 100))
    return max(0, period_limit - sign * moved)
