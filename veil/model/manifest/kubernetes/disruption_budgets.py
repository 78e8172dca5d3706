"""Translates and checks a PodDisruptionBudget. Ours has the fields of ``policy/v1``."""

import re
from collections.abc import Iterator

from veil.base.types import Obj
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.values.located import Path

KIND = "PodDisruptionBudget"
VERSION = "policy/v1"

_PERCENTAGE = re.compile(r"(100|[0-9]{1,2})%")
_COUNTS = ("currentHealthy", "desiredHealthy", "disruptionsAllowed", "expectedPods")


def ours(budget: Obj) -> Obj:
    """Converts Kubernetes' form to ours."""
    return {**{name: value for name, value in budget.items() if name != "status"}, "apiVersion": API_VERSION}


def to_kubernetes(budget: Obj) -> Obj:
    """Returns our form as Kubernetes', with the fields that its clients require."""
    return {**budget, "apiVersion": VERSION, "status": dict.fromkeys(_COUNTS, 0) | (budget.get("status") or {})}


def is_unshared(stored: Obj) -> bool:
    """True for a budget that a release before 0.9.0 stored, unchecked and on one node. Its next write puts it on the chain."""
    return (stored.get("kind"), stored.get("apiVersion")) == (KIND, VERSION)


def broken(spec: Obj) -> Iterator[tuple[Path, str]]:
    """Yields each rule that a budget breaks beyond its schema."""
    if "minAvailable" in spec and "maxUnavailable" in spec:
        yield ("spec", "maxUnavailable"), "not allowed together with minAvailable"
    for name in ("minAvailable", "maxUnavailable"):
        if isinstance(spec.get(name), str) and not _PERCENTAGE.fullmatch(spec[name]):
            yield ("spec", name), "must be a number without quotes, or a percentage up to 100%"
    for index, expression in enumerate(spec.get("selector", {}).get("matchExpressions", ())):
        if (expression["operator"] in ("In", "NotIn")) != bool(expression.get("values")):
            yield ("spec", "selector", "matchExpressions", index), "In and NotIn need values, and other operators have none"
