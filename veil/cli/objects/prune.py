"""Finds what `veil apply --prune` removes: objects that it applied before, and that the manifests lack."""

from collections.abc import Iterable, Iterator

from veil.client.blocking import BlockingClient
from veil.client.kinds import DISRUPTION_BUDGETS, ROLES, Obj, Resource, of_object
from veil.errors import Forbidden, NotFound
from veil.model.manifest.schemas import ANCHORED_KINDS, API_VERSION, identity_of

_WRITTEN = (of_object({"apiVersion": API_VERSION, "kind": kind}) for kind in reversed(ANCHORED_KINDS))
SEARCHED = tuple(resource for resource in _WRITTEN if resource.namespaced)
"""The kinds that users write, dependants first. Namespaces themselves stay: everything in them would go, too."""


def left_over(client: BlockingClient, applied: Iterable[Obj], *, labels: str, manager: str) -> Iterator[tuple[Resource, Obj]]:
    """Yields the objects with these ``labels`` that ``manager`` applied earlier and that ``applied`` lacks, dependants first.

    It searches the namespaces of ``applied``. ClusterRoles and their bindings have none, so only ``labels`` select them.
    """
    identities = set(map(identity_of, applied))
    namespaces = sorted({object_namespace for _, object_namespace, _ in identities if object_namespace})
    for namespace in [*namespaces, ""] if labels and identities else namespaces:
        for resource in (*SEARCHED, *reversed(ROLES)):
            if resource.namespaced != bool(namespace):
                continue
            for obj in _listed(client, resource, namespace, labels):
                managers = {entry["manager"] for entry in obj["metadata"].get("managedFields") or ()}
                if manager in managers and identity_of(obj) not in identities:
                    yield resource, obj


def _listed(client: BlockingClient, resource: Resource, namespace: str, labels: str) -> list[Obj]:
    """Returns the objects of a kind; none if an older node lacks the kind, or if the user may not list roles or budgets.

    Such a user, an editor for example, has applied none.
    """
    try:
        return list(client.list(resource, namespace, labels=labels)["items"])
    except NotFound:
        return []
    except Forbidden:
        if resource not in (*ROLES, DISRUPTION_BUDGETS):  # a role from before 0.9.0 names no budgets of ours
            raise
        return []
