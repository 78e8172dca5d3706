"""Holds the JSON Schemas of every kind: the one source of validation, defaults, OpenAPI and ``veil explain``."""

import json
import re
from functools import cache
from pathlib import Path
from typing import Any

from veil.base import presence
from veil.base.types import Obj
from veil.errors import NotFound

API_VERSION = "veil.dev/v1alpha1"

DEFAULT_NAMESPACE = "default"

_FILES = {
    "Workload": "workload.json",
    "Namespace": "namespace.json",
    "Node": "node.json",
    "Instance": "instance.json",
    "GitSource": "gitsource.json",
    "ConfigMap": "configmap.json",
    "Secret": "secret.json",
    "PersistentVolumeClaim": "persistentvolumeclaim.json",
    "CronJob": "cronjob.json",
    "Service": "service.json",
    "Ingress": "ingress.json",
    "NetworkPolicy": "networkpolicy.json",
    "HorizontalPodAutoscaler": "horizontalpodautoscaler.json",
    "PodDisruptionBudget": "poddisruptionbudget.json",
}

KINDS = tuple(_FILES)
"""These kinds of objects have a schema."""

APPLIED_TOGETHER = (
    ("Namespace",),
    ("ConfigMap", "Secret", "PersistentVolumeClaim", "Service", "Ingress", "NetworkPolicy", "HorizontalPodAutoscaler"),
    ("Workload", "CronJob", "PodDisruptionBudget"),
    ("GitSource",),
)
"""Groups the kinds in the order in which they are applied. Within a group, no kind needs another's objects.

An autoscaler comes before its workload, so that a manifest which drops ``replicas`` for it keeps the number.
"""

ANCHORED_KINDS = tuple(kind for together in APPLIED_TOGETHER for kind in together)
"""Users write these kinds, and the chain holds them. They are in the order in which they are applied."""

ROLE_KINDS = ("ClusterRole", "Role", "ClusterRoleBinding", "RoleBinding")
"""An organisation keeps these kinds off the chain. No schema validates them."""

APPLIED_KINDS = (*ANCHORED_KINDS, *ROLE_KINDS)
"""`veil apply` accepts these kinds, and applies them in this order."""

HOMES_KINDS = (
    *("ConfigMap", "Secret", "PersistentVolumeClaim", "Service", "Ingress", "NetworkPolicy"),
    *("HorizontalPodAutoscaler", "PodDisruptionBudget", "CronJob", "GitSource"),
)
"""The whole spec of these kinds is sealed to the namespace's home nodes."""

DEFAULT_STRATEGY = {"type": "RollingUpdate", "maxUnavailable": 0, "maxSurge": 1}
"""A Workload has this strategy by its schema's defaults."""

_FILES |= {"Committee": "committee.json", "KeyPlan": "keyplan.json", "Kustomization": "kustomization.json"}

FILE_KINDS = tuple(kind for kind in _FILES if kind not in KINDS)
"""Commands read files of these kinds. They are not objects of a cluster."""

Schema = dict[str, Any]


def schema_dir() -> Path:
    """Returns where the schemas are: inside the installed package, or beside it in a checkout."""
    package = Path(__file__).resolve().parents[2]
    inside = package / "schemas"
    return inside if presence.is_dir(inside) else package.parent / "schemas"


@cache
def schema(kind: str) -> Schema:
    """Returns the schema of ``kind`` with every ``$ref`` resolved. Callers share it, and must not change it. Raises NotFound."""
    if kind not in _FILES:
        raise NotFound(f"there is no kind {kind}", hint=f"known kinds are {', '.join(KINDS)}")
    resolved: Schema = _resolve({key: value for key, value in _file(_FILES[kind]).items() if key != "$defs"})
    return resolved


def has_field(part: Schema, name: str) -> bool:
    """True if the schema of an object names this field, or has a pattern for it."""
    return name in part.get("properties", {}) or any(re.fullmatch(text, name) for text in part.get("patternProperties", ()))


def is_namespaced(kind: str) -> bool:
    """True if objects of ``kind`` live in a namespace. Raises NotFound."""
    if kind in ROLE_KINDS:
        return not kind.startswith("Cluster")
    return bool(schema(kind)["x-veil-scope"] == "Namespaced")


def identity_of(obj: Obj) -> tuple[str, str, str]:
    """Returns an object's kind, namespace (empty for kinds that have none) and name."""
    namespace = obj["metadata"].get("namespace", DEFAULT_NAMESPACE) if is_namespaced(obj["kind"]) else ""
    return obj["kind"], namespace, obj["metadata"]["name"]


@cache
def _file(name: str) -> Schema:
    content: Schema = json.loads((schema_dir() / name).read_text())
    return content


def _resolve(part: Any) -> Any:
    if isinstance(part, list):
        return [_resolve(item) for item in part]
    if not isinstance(part, dict):
        return part
    here = {key: _resolve(value) for key, value in part.items() if key != "$ref"}
    return _merge(definition(part["$ref"]), here) if "$ref" in part else here


@cache
def definition(reference: str) -> Schema:
    """Returns what a ``$ref`` names, resolved. All places that name it share its parts."""
    name, _, pointer = reference.partition("#/")
    target: Any = _file(name)
    for step in pointer.split("/"):
        target = target[step]
    resolved: Schema = _resolve(target)
    return resolved


def _merge(base: Schema, over: Schema) -> Schema:
    """Returns ``over``'s keywords beside ``base``'s, deeply; ``over`` wins."""
    merged = dict(base)
    for key, value in over.items():
        both = isinstance(value, dict) and isinstance(merged.get(key), dict)
        merged[key] = _merge(merged[key], value) if both else value
    return merged
