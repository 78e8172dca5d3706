"""Keeps the names of containers out of the sealed resources, which a node reads before it accepts or declines a replica. Pure.

A container is often called after its workload.
"""

from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from veil.model.wire.objects import Resources


def by_position(resources: Resources, template: Mapping[str, Any]) -> Resources:
    """Returns ``resources`` with each container's position in ``template`` in place of its name."""
    return _rename_containers(resources, {name: position for position, name in _names(template).items()})


def by_name(resources: Resources, template: Mapping[str, Any]) -> Resources:
    """Reverses :func:`by_position`. Names stay as they are, and so do positions that a malformed template lacks."""
    try:
        return _rename_containers(resources, _names(template)) if "#0" in resources.containers else resources
    except KeyError, TypeError:
        return resources


def _names(template: Mapping[str, Any]) -> dict[str, str]:
    containers = (*template["containers"], *template.get("initContainers", ()))
    return {f"#{position}": str(container["name"]) for position, container in enumerate(containers)}


def _rename_containers(resources: Resources, names: Mapping[str, str]) -> Resources:
    return replace(
        resources,
        containers={names[name]: figures for name, figures in resources.containers.items()},
        written={names[name]: written for name, written in resources.written.items()},
    )
