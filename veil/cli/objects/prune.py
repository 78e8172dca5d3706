"""Finds what `veil apply --prune` removes: objects that it applied before, and that the manifests do not have any more."""

from collections.abc import Iterable, Iterator

from veil.client.blocking import BlockingClient
from veil.client.kinds import DISRUPTION_BUDGETS, ROLES, Obj, Resource, of_object
from veil.errors import Forbidden, NotFound
from veil.manifest.schemas import ANCHORED_KINDS, API_VERSION, identity_of

_WRITTEN = (of_object({"apiVersion": API_VERSION, "kind": kind}) for kind in reversed(ANCHORED_KINDS))
SEARCHED = tuple(resource for resource in _WRITTEN if resource.namespaced)
"""The kinds that users write, dependants first. Namespaces themselves stay: everything in them would go, too."""


def left_over(client: BlockingClient, applied: Iterable[Obj], *, labels: str, manager: str) -> Iterator[tuple[Resource, Obj]]:
    """Yields what ``manager`` applied in the namespaces of ``applied`` and has these ``labels``, dependants first.

    Only ``labels`` select ClusterRoles and their bindings, which are in no namespace.
    """
    described = set(map(identity_of, applied))
    namespaces = sorted({place for _, place, _ in described if place})
    for namespace in [*namespaces, ""] if labels and described else namespaces:
        for resource in (*SEARCHED, *reversed(ROLES)):
            if resource.namespaced != bool(namespace):
                continue
            for obj in _listed(client, resource, namespace, labels):
                managers = {entry["manager"] for entry in obj["metadata"].get("managedFields") or ()}
                if manager in managers and identity_of(obj) not in described:
                    yield resource, obj


def _listed(client: BlockingClient, resource: Resource, namespace: str, labels: str) -> list[Obj]:
    """A node of an earlier release has no objects of a kind that it does not serve. An editor has applied no roles."""
    try:
        return list(client.list(resource, namespace, labels=labels)["items"])
    except NotFound:
        return []
    except Forbidden:
        if resource not in (*ROLES, DISRUPTION_BUDGETS):  # a role from before 0.9.0 names no budgets of ours
            raise
        return []
