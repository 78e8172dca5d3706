"""Rounds the figures of a manifest up to whole bytes and millicores, as Kubernetes does with ``1.2Gi`` and ``0.0625``. Pure.

It happens before a manifest is stored, because nodes before 0.9.0 read no such fractions.
"""

from typing import Any

from veil.model.kube_rules.quantity import in_whole_bytes, in_whole_millicores

_RESOURCES = ("memory", "ephemeral-storage", "storage")
_SIZES = {"requests": _RESOURCES, "limits": _RESOURCES, "emptyDir": ("sizeLimit",), "claim": ("size",)}
"""Maps each field that holds sizes to the names of those sizes."""

_HOLDERS = {"spec", "template", "jobTemplate", "workload", "containers", "initContainers", "resources", "volumes"}
_HOLDERS |= {"volumeClaimTemplates", "ephemeral", "volumeClaimTemplate", *_SIZES}
"""Only these fields lead to a size. Others may hold a user's own data, such as a chart's values."""

_DEPTH_MAX = 16
"""No size lies deeper, and a body that is not validated yet may be nested without end."""


def with_whole_figures(value: Any, holder: str = "", depth: int = 0) -> Any:
    """Returns an object of any form with its figures rounded. What is malformed stays, for validation to name."""
    if depth > _DEPTH_MAX or not isinstance(value, dict | list):
        return value
    if isinstance(value, list):
        return [with_whole_figures(item, holder, depth + 1) for item in value]
    rounded = dict(value)
    for name, field in value.items():
        if name in _HOLDERS:
            rounded[name] = with_whole_figures(field, name, depth + 1)
        elif name in _SIZES.get(holder, ()) and isinstance(field, str | float):
            rounded[name] = in_whole_bytes(field)
        elif name == "cpu" and holder in ("requests", "limits") and isinstance(field, str | float):
            rounded[name] = in_whole_millicores(field)
    return rounded
