"""Knows the lists of Kubernetes' types whose items have an identity, by which a merge patch finds its part."""

from typing import Any

from veil.kube_rules.strategic import MERGE_KEYS
from veil.manifest.values.located import Path

_REPLACED = ("schedulingGates", "resourceClaims", "conditions", "ownerReferences")
"""The API merges these lists. Veil's own build replaces them, so that a folder gives the same objects in every release."""

_BESIDE = {
    "containerPort": ("protocol", "TCP"),
    "port": ("protocol", "TCP"),
    "topologyKey": ("whenUnsatisfiable", "DoNotSchedule"),
}
"""Holds keys that two items may share: the field that tells them apart then, and what it is when it is left out."""


def merge_key(path: Path) -> str:
    """Returns the key of the list at ``path`` of an object; empty for one that is replaced as a whole."""
    field = str(path[-1]) if path else ""
    if field != "ports":
        return MERGE_KEYS[field][0] if field in MERGE_KEYS and field not in _REPLACED else ""
    if path == ("spec", "ports"):
        return "port"
    return "containerPort" if path[-3:-2] in (("containers",), ("initContainers",)) else ""


def identity(path: Path, item: Any) -> tuple[str | int, ...] | None:
    """Returns what tells an item of the list at ``path`` from the others; None where only its place does."""
    key = merge_key(path)
    own = item.get(key) if key and isinstance(item, dict) else None
    if not isinstance(own, (str, int)):
        return None
    name, otherwise = _BESIDE.get(key, ("", ""))
    return (key, own, str(item.get(name) or otherwise)) if name else (key, own)
