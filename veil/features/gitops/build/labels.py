"""Finds where kustomize writes labels and annotations besides an object's own: to its pods, and to what selects pods."""

from collections.abc import Iterator, Mapping
from typing import Any

from veil.features.gitops.build.fields import PODS, matching_paths
from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.values.located import Path

_TEMPLATES: Mapping[str, tuple[str, ...]] = {
    kind: (pod.removesuffix("/spec"),) for kind, pod in PODS.items() if pod.endswith("/template/spec")
} | {"CronJob": ("spec/jobTemplate", "spec/jobTemplate/spec/template")}
"""Holds templates of each kind, whose metadata is made where it is missing."""

_CLAIMS = "spec/volumeClaimTemplates"

_SELECTORS: Mapping[str, tuple[str, ...]] = {
    "Service": ("spec/selector",),
    "ReplicationController": ("spec/selector",),
    **dict.fromkeys(("Deployment", "ReplicaSet", "DaemonSet", "StatefulSet"), ("spec/selector/matchLabels",)),
}
"""Holds selectors that are made where they are missing."""

_TERMS = tuple(
    f"spec/template/spec/affinity/{kind}/{term}/matchLabels"
    for kind in ("podAffinity", "podAntiAffinity")
    for term in (
        "preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector",
        "requiredDuringSchedulingIgnoredDuringExecution/labelSelector",
    )
)
_SPREAD = "spec/template/spec/topologySpreadConstraints/labelSelector/matchLabels"

_SELECTORS_IF_THERE: Mapping[str, tuple[str, ...]] = {
    **dict.fromkeys(("Deployment", "StatefulSet"), (*_TERMS, _SPREAD)),
    "Job": ("spec/selector/matchLabels",),
    "CronJob": ("spec/jobTemplate/spec/selector/matchLabels",),
    "PodDisruptionBudget": ("spec/selector/matchLabels",),
    "NetworkPolicy": (
        "spec/podSelector/matchLabels",
        "spec/ingress/from/podSelector/matchLabels",
        "spec/egress/to/podSelector/matchLabels",
    ),
}


def templates(value: dict[str, Any], part: str) -> Iterator[Path]:
    """Yields where the pods of an object have ``part`` (labels or annotations). A Workload has none: its pods get its own."""
    if value.get("apiVersion") == API_VERSION:
        return
    for template in _TEMPLATES.get(value["kind"], ()):
        yield (*template.split("/"), "metadata", part)
    if value["kind"] == "StatefulSet" and part == "labels":
        for claim in matching_paths(value, _CLAIMS):
            yield (*claim, "metadata", part)


def selectors(value: dict[str, Any]) -> Iterator[Path]:
    """Yields where an object of Kubernetes says by labels which pods it means."""
    if value.get("apiVersion") == API_VERSION:
        return
    for path in _SELECTORS.get(value["kind"], ()):
        yield tuple(path.split("/"))
    for path in _SELECTORS_IF_THERE.get(value["kind"], ()):
        yield from matching_paths(value, path)
