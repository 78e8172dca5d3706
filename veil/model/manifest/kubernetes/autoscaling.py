"""Translates a HorizontalPodAutoscaler as Kubernetes writes it. Ours has the fields of ``autoscaling/v2``.

``autoscaling/v1`` knows one metric and no behaviour. What it cannot say travels in an annotation, so that a client which reads
and writes that version loses nothing.
"""

import json
from collections.abc import Iterator

from veil.base.types import Obj, metadata_of
from veil.model.kube_rules.selectors import dig
from veil.model.manifest import schemas
from veil.model.manifest.autoscalers import KIND, cpu_metric
from veil.model.manifest.schemas import API_VERSION, Schema
from veil.model.manifest.values.located import Path

V1 = "autoscaling/v1"
V2 = "autoscaling/v2"

REST = "veil.dev/autoscaling-v2"
"""This annotation of the form ``autoscaling/v1`` holds the metrics and the behaviour, as JSON."""

_PERCENT = "targetCPUUtilizationPercentage"
_OF_V2 = ("metrics", "behavior")
_KUBERNETES_REST = ("autoscaling.alpha.kubernetes.io/metrics", "autoscaling.alpha.kubernetes.io/behavior")


def ours(autoscaler: Obj) -> Obj:
    """Converts an ``autoscaling/v2`` object to our form."""
    return {**{name: value for name, value in autoscaler.items() if name != "status"}, "apiVersion": API_VERSION}


def to_kubernetes(autoscaler: Obj) -> Obj:
    """Returns our form as ``autoscaling/v2``, with the fields that its clients require."""
    return {**autoscaler, "apiVersion": V2, "status": {"desiredReplicas": 0, **(autoscaler.get("status") or {})}}


def ours_of_v1(autoscaler: Obj) -> Obj:
    """Converts an ``autoscaling/v1`` object to our form. What is malformed is left to the schema."""
    new = ours(autoscaler)
    if not isinstance(new.get("spec"), dict):
        return new
    rest: Obj = {}
    if isinstance(annotations := dig(new, ["metadata", "annotations"]), dict) and REST in annotations:
        rest = _parse_v2_fields(annotations[REST])
        new["metadata"] = {**new["metadata"], "annotations": {key: text for key, text in annotations.items() if key != REST}}
    spec = {**rest, **new["spec"]}
    percent = spec.pop(_PERCENT, None)
    metrics = spec.get("metrics", [])
    if isinstance(metrics, list) and percent != _cpu_percent(metrics):
        others = [metric for metric in metrics if _cpu_percent([metric]) is None]
        spec["metrics"] = others if percent is None else [cpu_metric(percent), *others]
    return {**new, "spec": spec}


def _parse_v2_fields(text: object) -> Obj:
    try:
        fields = json.loads(str(text))
    except ValueError, RecursionError:
        return {}
    return {name: fields[name] for name in _OF_V2 if name in fields} if isinstance(fields, dict) else {}


def _cpu_percent(metrics: object, part: str = "target") -> object:
    """Returns the percentage of CPU in the first metric that has one, or None."""
    cpu_metrics = (
        metric for metric in (metrics if isinstance(metrics, list) else ()) if dig(metric, ["resource", "name"]) == "cpu"
    )
    return next(
        (percent for metric in cpu_metrics if (percent := dig(metric, ["resource", part, "averageUtilization"])) is not None),
        None,
    )


def shown_as_v1(autoscaler: Obj) -> Obj:
    """Returns our form as ``autoscaling/v1``: the inverse of :func:`ours_of_v1`."""
    spec = dict(autoscaler.get("spec") or {})
    status = autoscaler.get("status") or {}
    metadata = metadata_of(autoscaler)
    rest = {name: spec.pop(name) for name in _OF_V2 if name in spec}
    if (percent := _cpu_percent(rest.get("metrics"))) is not None:
        spec[_PERCENT] = percent
    if rest and rest != {"metrics": [cpu_metric(percent)]}:
        metadata = {**metadata, "annotations": {**(metadata.get("annotations") or {}), REST: json.dumps(rest)}}
    kept = ("observedGeneration", "lastScaleTime", "currentReplicas", "desiredReplicas")
    counts: Obj = {"currentReplicas": 0, "desiredReplicas": 0} | {name: status[name] for name in kept if name in status}
    if (current := _cpu_percent(status.get("currentMetrics"), "current")) is not None:
        counts["currentCPUUtilizationPercentage"] = current
    return {**autoscaler, "apiVersion": V1, "metadata": metadata, "spec": spec, "status": counts}


def written_at_v1(path: Path) -> Path:
    """Returns where ``autoscaling/v1`` has what ours has at ``path``."""
    return ("spec", _PERCENT) if path[:3] == ("spec", "metrics", 0) else path


def ignored(autoscaler: Obj) -> Iterator[tuple[Path, str]]:
    """Yields the annotations in which Kubernetes exports what ``autoscaling/v1`` cannot say."""
    for name in _KUBERNETES_REST:
        if name in (autoscaler["metadata"].get("annotations") or {}):
            yield ("metadata", "annotations", name), f"has no effect: write the autoscaler as {V2}"


def schema_of_v1() -> Schema:
    """Returns the schema of ``autoscaling/v1``, for clients that ask which fields there are."""
    whole = schemas.schema(KIND)
    spec = whole["properties"]["spec"]
    fields = {name: field for name, field in spec["properties"].items() if name not in _OF_V2}
    fields[_PERCENT] = {
        "type": "integer",
        "minimum": 1,
        "description": "The average use of CPU to keep, in percent. Default: 80.",
    }
    replacements = {"apiVersion": {"type": "string", "description": V1}, "spec": {**spec, "properties": fields}}
    return {**whole, "properties": whole["properties"] | replacements}
