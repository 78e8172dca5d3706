"""Finds what the shells' completion offers (:mod:`veil.cli.completion`): kinds, and the names that the node has."""

from typing import TYPE_CHECKING

import click

from veil.client.command_line.connection import NodeConnection
from veil.errors import VeilError

if TYPE_CHECKING:
    from veil.client.kinds import Resource


def objects(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
    """Completes ``KIND NAME…`` and ``KIND/NAME…``."""
    from veil.client.kinds import RESOURCES, find

    typed = context.params.get(parameter.name or "") or ()
    kind, slash, start = incomplete.rpartition("/")
    try:
        if slash:
            return [f"{kind}/{name}" for name in _names(context, find(kind)) if name.startswith(start)]
        if typed and "/" not in typed[0]:
            return [name for name in _names(context, find(typed[0])) if name.startswith(incomplete) and name not in typed]
    except VeilError:
        return []
    return sorted({resource.plural for resource in RESOURCES if resource.plural.startswith(incomplete)})


def instances(context: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
    """Completes ``INSTANCE`` and ``workload/NAME``."""
    from veil.client.kinds import INSTANCES

    if "/" in incomplete:
        return objects(context, parameter, incomplete)
    try:
        return [name for name in _names(context, INSTANCES) if name.startswith(incomplete)]
    except VeilError:
        return []


def _names(context: click.Context, resource: Resource) -> list[str]:
    """Returns the names of the node's objects of one kind. Raises VeilError."""
    global_options = context.find_root().params
    connection = NodeConnection(global_options.get("kubeconfig"), global_options.get("context") or "")
    namespace = connection.namespace(context.params.get("namespace") or "") if resource.namespaced else ""
    with connection.client() as client:
        return [item["metadata"]["name"] for item in client.list(resource, namespace)["items"]]
