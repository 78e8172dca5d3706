"""Checks the rules of a HorizontalPodAutoscaler that its schema cannot express, and says which workload it scales. Pure.

Metrics that Veil cannot measure are accepted with a warning: charts add an autoscaler as soon as the API serves the kind, and
such a chart has to stay installable.
"""

from collections.abc import Iterable, Iterator

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.quantity import parse_bytes, parse_cpu
from veil.model.kube_rules.selectors import dig
from veil.model.manifest.ending import is_to_end
from veil.model.manifest.kubernetes import deployments, statefulsets
from veil.model.manifest.values.located import Path

KIND = "HorizontalPodAutoscaler"

FIELDS = {
    "Resource": "resource",
    "ContainerResource": "containerResource",
    "Pods": "pods",
    "Object": "object",
    "External": "external",
}
"""Maps each type of metric to the field that describes it."""

MEASURED = ("Resource", "ContainerResource")
PARSERS = {"cpu": parse_cpu, "memory": parse_bytes}

TOLERANCE = "0.1"
"""Usage within this share of its target causes no scaling. It is Kubernetes' default."""

_TARGET_FIELDS = {"Utilization": "averageUtilization", "AverageValue": "averageValue"}


def cpu_metric(percent: object) -> Obj:
    """Returns the metric that keeps the use of CPU at ``percent``."""
    return {"type": "Resource", "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": percent}}}


def metrics_of(spec: Obj) -> list[Obj]:
    """Returns the metrics of a valid spec; Kubernetes' default where it lists none."""
    return spec.get("metrics") or [cpu_metric(80)]


def tolerance_milli(rules: Obj) -> int:
    """Returns the tolerance of one direction in thousandths. Raises InvalidInput."""
    return parse_cpu(rules.get("tolerance", TOLERANCE))


def target_name(autoscaler: Obj) -> str:
    """Returns the name of the workload that it scales; empty where this node cannot read that."""
    name = dig(autoscaler, ["spec", "scaleTargetRef", "name"])
    return name if isinstance(name, str) else ""


def scales(autoscaler: Obj, workload: Obj) -> bool:
    """True if ``autoscaler`` names ``workload`` of its namespace, and the number of its replicas is free to change."""
    if target_name(autoscaler) != workload["metadata"]["name"] or is_to_end(workload.get("spec") or {}):
        return False
    kind = dig(autoscaler, ["spec", "scaleTargetRef", "kind"])
    is_deployment = kind in ("Deployment", "Workload") and deployments.holds(workload)
    return is_deployment or (kind in ("StatefulSet", "Workload") and statefulsets.holds(workload))


def scaling(autoscalers: Iterable[Obj], workload: Obj) -> list[str]:
    """Returns the names of those of a namespace's ``autoscalers`` that scale ``workload``."""
    return [autoscaler["metadata"]["name"] for autoscaler in autoscalers if scales(autoscaler, workload)]


def broken(autoscaler: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the rules that an autoscaler breaks although its schema allows it."""
    spec = autoscaler["spec"]
    if spec["maxReplicas"] < spec.get("minReplicas", 1):
        yield ("spec", "maxReplicas"), "is below minReplicas: raise it, or lower minReplicas"
    for index, metric in enumerate(spec.get("metrics", ())):
        here = ("spec", "metrics", index)
        field = FIELDS[metric["type"]]
        if metric.keys() != {"type", field}:
            yield here, f"the type {metric['type']} needs the field {field}, and no other"
        elif metric["type"] in MEASURED:
            yield from _broken_target(metric[field], (*here, field, "target"))
    for direction, rules in spec.get("behavior", {}).items():
        try:
            tolerance_milli(rules)
        except InvalidInput:
            yield ("spec", "behavior", direction, "tolerance"), "must be a share such as 0.05, with at most three decimals"


def _broken_target(source: Obj, path: Path) -> Iterator[tuple[Path, str]]:
    target = source["target"]
    field = _TARGET_FIELDS[target["type"]]
    if target.keys() != {"type", field}:
        yield path, f"the type {target['type']} needs the field {field}, and no other"
    elif field == "averageValue":
        try:
            if not PARSERS[source["name"]](target[field]):
                yield (*path, field), "must be more than 0"
        except InvalidInput as error:
            yield (*path, field), error.message


def remarks(autoscaler: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the fields of a valid autoscaler that do less than its author may think."""
    spec = autoscaler["spec"]
    tolerance = tolerance_milli(spec.get("behavior", {}).get("scaleUp", {}))
    for index, metric in enumerate(spec.get("metrics", ())):
        here = ("spec", "metrics", index)
        field = FIELDS[metric["type"]]
        if metric["type"] not in MEASURED:
            yield here, "is not measured, so the workload never shrinks: remove it, and use a Resource metric for cpu or memory"
        elif metric[field]["target"].get("averageUtilization", 0) * (1000 + tolerance) >= 100 * 1000:
            where = (*here, field, "target", "averageUtilization")
            yield where, "is too high for the workload to grow, as a container gets at most 100 %: choose 80 or less"
