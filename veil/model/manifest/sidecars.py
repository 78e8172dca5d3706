"""Finds containers that run beside the others: ``initContainers`` with ``restartPolicy: Always``, as in Kubernetes. Pure."""

from collections.abc import Callable, Mapping
from typing import Any

from veil.model.kube_rules.quantity import parse_bytes, parse_cpu

_PARSERS: Mapping[str, Callable[[Any], int]] = {"cpu": parse_cpu, "memory": parse_bytes}

SMALLER = "is ignored: it gets what all containers request together, which is less"
"""This starts the warning for an init container. The names that :func:`larger` returns follow it."""


def is_sidecar(init: Mapping[str, Any]) -> bool:
    """True if this one of the ``initContainers`` keeps running beside the containers."""
    return init.get("restartPolicy") == "Always"


def lasting(template: Mapping[str, Any]) -> list[Any]:
    """Returns the containers that run for as long as the Instance does: they share what it asks for, and can be reached."""
    inits = template.get("initContainers") or ()
    return [*(template.get("containers") or ()), *(init for init in inits if isinstance(init, Mapping) and is_sidecar(init))]


def differing_resources(init: Mapping[str, Any], template: Mapping[str, Any]) -> list[str]:
    """Returns the resources of which an init container gets another amount than its limit, or no fixed amount."""
    limits = (init.get("resources") or {}).get("limits") or {}
    names = []
    for name, value in _requested_resources(init).items():
        parse = _PARSERS.get(name)
        others = [_requested_resources(container).get(name) for container in lasting(template)]
        is_same = value in others if parse is None else None not in others and parse(value) == sum(map(parse, others))
        if not is_same and (name in limits or parse is None or None in others):
            names.append(name)
    return names


def _requested_resources(container: Mapping[str, Any]) -> dict[str, Any]:
    resources = container.get("resources") or {}
    return {**(resources.get("requests") or {}), **(resources.get("limits") or {})}


def larger(init: Mapping[str, Any], template: Mapping[str, Any]) -> list[str]:
    """Returns the resources of which an init container asks for more than it gets, which is what all lasting ones ask for."""
    names = []
    for name, value in _requested_resources(init).items():
        parse = _PARSERS.get(name)
        others = [_requested_resources(container).get(name) for container in lasting(template)]
        if parse is not None and None not in others and parse(value) > sum(map(parse, others)):
            names.append(name)
    return names
