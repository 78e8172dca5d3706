"""Reads and replaces the requests and limits of a template's containers. Pure.

A node reserves one figure for each resource. What the author wrote is kept beside it, in the author's spelling, and always as
text: that is how Kubernetes' clients read a quantity.
"""

from collections.abc import Callable, Mapping
from typing import Any

from veil.base.types import Obj
from veil.errors import InvalidInput
from veil.model.kube_rules.quantity import format_bytes, format_cpu, parse_bytes, parse_count, parse_cpu
from veil.model.manifest.sidecars import lasting
from veil.model.manifest.values.gpus import is_gpu

_PARSERS: Mapping[str, Callable[[Any], int]] = {"cpu": parse_cpu, "memory": parse_bytes, "ephemeral-storage": parse_bytes}

_SIDES = ("requests", "limits")
_LISTS = ("containers", "initContainers")

RESERVED_ONLY = "veil.dev/reserved-only"
"""A node puts this annotation on a Workload that is stored without its author's requests and limits.

Nodes before 0.8.0 store it so. Its requests then show what is reserved.
"""

ByContainer = dict[str, dict[str, dict[str, str]]]
"""Maps the name of each container to its ``resources``."""


def parse_figure(resource: str, value: Any) -> int:
    """Returns a quantity of that resource as a number. Raises InvalidInput, and KeyError for an unknown resource."""
    return parse_count(value) if is_gpu(resource) else _PARSERS[resource](value)


def _format_figure(resource: str, figure: int) -> str:
    return str(figure) if is_gpu(resource) else format_cpu(figure) if resource == "cpu" else format_bytes(figure)


def reservation_of(resources: Mapping[str, Any]) -> dict[str, Any]:
    """Returns what a node sets aside for a container with these ``resources``, and gives it: the limit, else the request."""
    return {**(resources.get("requests") or {}), **(resources.get("limits") or {})}


def amounts(resources: Mapping[str, Any]) -> dict[str, dict[str, int]]:
    """Returns ``resources`` as numbers. Raises InvalidInput for anything but requests and limits of known resources."""
    try:
        numbers = {
            side: {name: parse_figure(name, value) for name, value in figures.items()} for side, figures in resources.items()
        }
    except (AttributeError, KeyError) as error:
        raise InvalidInput(f"resources are quantities of {', '.join(_PARSERS)} and GPUs") from error
    if numbers.keys() - set(_SIDES):
        raise InvalidInput(f"resources are {' and '.join(_SIDES)}")
    return {side: figures for side, figures in numbers.items() if figures}


def as_requests(figures: Mapping[str, int]) -> dict[str, dict[str, str]]:
    """Returns ``resources`` that request these figures, each in its shortest form."""
    requests = {name: _format_figure(name, figure) for name, figure in figures.items() if figure}
    return {"requests": requests} if requests else {}


def as_text(resources: Mapping[str, Any]) -> dict[str, dict[str, str]]:
    """Returns valid ``resources`` as they are stored."""
    return {side: {name: str(value) for name, value in figures.items()} for side, figures in resources.items() if figures}


def written_in(template: Obj) -> ByContainer:
    """Returns the requests and limits of each container and init container of a valid template."""
    return {container["name"]: as_text(container.get("resources", {})) for container in _all_containers(template)}


def reserved_in(template: Obj) -> ByContainer:
    """Returns what a node reserves for each container of a valid template, as requests."""
    reserved = {
        container["name"]: as_requests(reservation_of(amounts(container.get("resources", {})))) for container in lasting(template)
    }
    return {container["name"]: reserved.get(container["name"], {}) for container in _all_containers(template)}


def with_resources(template: Obj, resources: ByContainer) -> Obj:
    """Returns ``template`` with these resources in place of its own. A container that is not named has none."""

    def changed(container: Obj) -> Obj:
        rest = {name: value for name, value in container.items() if name != "resources"}
        return rest | ({"resources": own} if (own := resources.get(container["name"])) else {})

    return template | {kind: [changed(entry) for entry in template[kind]] for kind in _LISTS if kind in template}


def as_reserved(template: Obj) -> Obj:
    """Returns a valid template with what is reserved as its requests: two that run the same are then equal."""
    return with_resources(template, reserved_in(template))


def is_reserved_only(workload: Obj) -> bool:
    """True if the Workload is stored without its author's requests and limits."""
    return RESERVED_ONLY in (workload["metadata"].get("annotations") or {})


def _all_containers(template: Obj) -> list[Obj]:
    return [container for kind in _LISTS for container in template.get(kind) or ()]
