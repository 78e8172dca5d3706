"""Finds the fields of Kubernetes' kinds that kustomize changes: pods, and what names other objects."""

from collections.abc import Iterator, Mapping
from typing import Any

from veil.model.manifest.schemas import API_VERSION
from veil.model.manifest.values.located import Path

PODS: Mapping[str, str] = {
    "Pod": "spec",
    "CronJob": "spec/jobTemplate/spec/template/spec",
    **dict.fromkeys(
        ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet", "ReplicationController", "Job"), "spec/template/spec"
    ),
}
"""Holds where each kind has the fields of its pods."""

VEIL_PODS: Mapping[str, str] = {"Workload": "spec/template", "CronJob": "spec/workload/spec/template"}
"""Holds where Veil's own kinds have the fields of their pods."""


def pod_of(value: dict[str, Any]) -> str:
    """Returns where an object has the fields of its pods; empty for one that has none."""
    return (VEIL_PODS if value.get("apiVersion") == API_VERSION else PODS).get(value["kind"], "")


def matching_paths(value: Any, path: str) -> Iterator[Path]:
    """Yields each place in ``value`` that ``path`` means, with the fields of all items where there is a list on the way."""
    steps = path.split("/", 2) if path.startswith("metadata/annotations/") else path.split("/")
    yield from _paths_below(value, tuple(steps), ())


def _paths_below(value: Any, rest: tuple[str, ...], path: Path) -> Iterator[Path]:
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from _paths_below(item, rest, (*path, index))
    elif not rest:
        yield path
    elif isinstance(value, dict) and value.get(rest[0]) is not None:
        yield from _paths_below(value[rest[0]], rest[1:], (*path, rest[0]))


def at(value: Any, path: Path) -> Any:
    """Returns what is at a path that :func:`matching_paths` gave."""
    for step in path:
        value = value[step]
    return value
