"""Knows the lists of Kubernetes' types whose items have an identity, by which a merge patch finds its part."""

from typing import Any

from veil.manifest.values.located import Path

MERGE_KEYS = {
    "containers": "name",
    "initContainers": "name",
    "env": "name",
    "volumes": "name",
    "imagePullSecrets": "name",
    "volumeMounts": "mountPath",
    "volumeDevices": "devicePath",
    "hostAliases": "ip",
    "topologySpreadConstraints": "topologyKey",
}
"""Holds the field that tells an item from its neighbours, by the field that has the list. Ports are :func:`merge_key`'s own."""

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
        return MERGE_KEYS.get(field, "")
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
