"""Finds what `veil apply --prune` removes: objects that it applied before, and that the manifests do not have any more."""

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from veil.client.blocking import BlockingClient
    from veil.client.kinds import Obj, Resource


def left_over(
    client: "BlockingClient", applied: "Iterable[Obj]", *, labels: str, manager: str
) -> "Iterator[tuple[Resource, Obj]]":
    """Yields what ``manager`` applied in the namespaces of ``applied`` and has these ``labels``, dependants first.

    Namespaces themselves stay: everything in them would go, too.
    """
    from veil.client.kinds import CONFIGMAPS, CRONJOBS, GITSOURCES, SECRETS, WORKLOADS

    described = {(obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"]) for obj in applied}
    for namespace in sorted({place for _, place, _ in described if place}):
        for resource in (GITSOURCES, CRONJOBS, WORKLOADS, SECRETS, CONFIGMAPS):
            for obj in client.list(resource, namespace, labels=labels)["items"]:
                managers = {entry["manager"] for entry in obj["metadata"].get("managedFields") or ()}
                if manager in managers and (resource.kind, namespace, obj["metadata"]["name"]) not in described:
                    yield resource, obj
