"""Reads which GPUs a template asks for: the vendor in the name of a resource, and ``gpuModel`` and ``gpuMemory``. Pure."""

from collections.abc import Mapping
from typing import Any

from veil.base.types import Obj
from veil.model.kube_rules.quantity import parse_count
from veil.model.manifest.sidecars import lasting
from veil.model.wire.needs import NVIDIA, GpuWish

SUFFIX = "/gpu"

FIELDS = {"gpuModel": "model", "gpuMemory": "memory"}
"""These fields of a template are sealed with its resources, under these names of a GpuWish."""


def is_gpu(resource: str) -> bool:
    """True for a name such as ``amd.com/gpu``."""
    return resource.endswith(SUFFIX)


def vendors_of(template: Mapping[str, Any]) -> list[str]:
    """Returns the vendors of which a valid template requests a GPU, sorted."""
    sides = [side or {} for container in lasting(template) for side in (container.get("resources") or {}).values()]
    names = {name for side in sides for name, count in side.items() if is_gpu(name) and parse_count(count)}
    return sorted(name.removesuffix(SUFFIX) for name in names)


def wish_of(template: Mapping[str, Any]) -> GpuWish:
    """Returns the wish of a valid template. Without a GPU it is the default."""
    fields = {name: template[field] for field, name in FIELDS.items() if field in template}
    return GpuWish(vendor=next(iter(vendors_of(template)), NVIDIA), **fields)


def without_wish(template: Obj) -> Obj:
    return {field: value for field, value in template.items() if field not in FIELDS}


def with_wish(template: Obj, wish: GpuWish) -> Obj:
    """Reverses :func:`without_wish`."""
    return without_wish(template) | {field: getattr(wish, name) for field, name in FIELDS.items() if getattr(wish, name)}
