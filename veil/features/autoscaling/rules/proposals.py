"""Computes how many replicas one metric asks for, as ``replica_calculator.go`` of Kubernetes does.

Replicas without figures are counted against the change: as idle when the others ask for more, as fully used when they ask for
fewer.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from math import ceil

from veil.base.types import Obj
from veil.features.autoscaling.rules.readings import ReplicaLoad
from veil.model.kube_rules.quantity import format_bytes, format_cpu
from veil.model.manifest.autoscalers import FIELDS, MEASURED, PARSERS, tolerance_milli

Requests = Mapping[str, Mapping[str, int]]
"""Holds what a node reserves, by container and resource."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricProposal:
    """Holds what one metric asks for; ``replicas`` is None if it has no figures."""

    replicas: int | None
    words: str
    """Names the metric, or says why it has no figures."""
    type: str
    current: Obj = field(default_factory=lambda: {"type": ""})
    """This is the metric's entry in ``status.currentMetrics``."""


def propose(metric: Obj, behavior: Obj, replicas: int, requests: Requests, loads: Sequence[ReplicaLoad]) -> MetricProposal:
    """Returns what a valid ``metric`` asks of a workload that has ``replicas`` now."""
    kind = metric["type"]
    source = metric[FIELDS[kind]]
    if fault := _fault(kind, source, requests):
        return MetricProposal(replicas=None, type=kind, words=fault)
    resource = source["name"]
    containers = _containers(source, requests)
    target = source["target"]
    running = [
        load.use.get(resource, {}) for load in loads if not load.is_pending and not (load.is_warming and resource == "cpu")
    ]
    used = [sum(use[name] for name in containers) for use in running if use.keys() >= set(containers)]
    if not used:
        return MetricProposal(replicas=None, type=kind, words=f"no ready replica has figures for {resource} yet")
    average = sum(used) // len(used)
    current: Obj = {"averageValue": format_cpu(average) if resource == "cpu" else format_bytes(average // 1024 * 1024)}
    if target["type"] == "Utilization":
        request = sum(requests[name][resource] for name in containers)
        wanted = Fraction(request * target["averageUtilization"], 100)
        full = max(wanted, Fraction(request))
        current["averageUtilization"] = 100 * sum(used) // (request * len(used))
    else:
        wanted = Fraction(PARSERS[resource](target["averageValue"]))
        full = wanted
    shares = [amount / wanted for amount in used]
    count = _count(replicas, shares, [full / wanted] * (len(running) - len(used)), len(loads) - len(running), behavior)
    identity = {name: source[name] for name in ("name", "container") if name in source}
    description = f"{resource} of container {source['container']}" if "container" in source else resource
    return MetricProposal(
        replicas=count, type=kind, words=description, current={"type": kind, FIELDS[kind]: {**identity, "current": current}}
    )


def _containers(source: Obj, requests: Requests) -> list[str]:
    return [source["container"]] if "container" in source else list(requests)


def _fault(kind: str, source: Obj, requests: Requests) -> str:
    """Returns why the metric can never have figures, whatever the replicas do; empty if it can have them."""
    if kind not in MEASURED:
        return f"Veil does not measure {kind} metrics: remove it, and use a Resource metric for cpu or memory"
    for name in _containers(source, requests):
        if name not in requests:
            return f"the workload has no container {name}: name one of {', '.join(requests)}"
        if source["target"]["type"] == "Utilization" and not requests[name].get(source["name"]):
            return f"missing request for {source['name']} in container {name}: set resources.requests, or use AverageValue"
    return ""


def _count(replicas: int, shares: list[Fraction], missing: list[Fraction], unready: int, behavior: Obj) -> int:
    """Returns how many replicas the metric asks for.

    ``shares`` has each known use as a share of its target. ``missing`` has the same for the replicas without figures, as if they
    were fully used.
    """
    measured = sum(shares, Fraction()) / len(shares)
    assumed = [Fraction(0)] * (len(missing) + unready) if measured > 1 else missing if measured < 1 else []
    total = sum([*shares, *assumed], Fraction())
    ratio = total / (len(shares) + len(assumed))
    tolerance = Fraction(tolerance_milli(behavior.get("scaleUp" if ratio > 1 else "scaleDown", {})), 1000)
    if abs(ratio - 1) <= tolerance or (ratio > 1) != (measured > 1):
        return replicas
    return max(replicas, ceil(total)) if ratio > 1 else min(replicas, ceil(total))
