"""Finds the namespaces of organisations that were expelled from a founded cluster, or have left it.

Nodes run and place nothing of these. Their objects and their claims' data stay, for an owner that a majority names.
"""

from veil.base.types import ObjectId, namespace_object_id, namespace_of
from veil.cluster.chain.records import organisation_role
from veil.model.store.projection import Projection
from veil.model.wire.objects import KINDS


def owner_has_departed(projection: Projection, object_id: ObjectId) -> bool:
    """True if the object's namespace belongs to such an organisation's role, or to one of its accounts."""
    vacant = projection.vacant_roles()
    if not vacant or projection.council() is None:
        return False
    namespace = projection.object(KINDS["Namespace"], namespace_object_id(namespace_of(object_id)))
    if namespace is None:
        return False
    role = projection.owner_role(namespace.owner) or organisation_role(projection.organisation_of(namespace.owner))
    return role in map(organisation_role, vacant.get(role, ()))  # an organisation's id is its role's first holder
