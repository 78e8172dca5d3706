"""Defines the finalizer of a GitSource: with ``deletionPolicy: Delete`` a source stays until what was applied from it is gone.

The registry has it as a bit of the object, and every node shows it by name. The controller of a home node takes it away when it
is done. A person who takes it away ends the deletion at once, and what was applied stays.
"""

from veil.base.types import Obj, metadata_of
from veil.errors import Forbidden
from veil.model.manifest.finalizers.sync_state import SyncState, conditions
from veil.model.manifest.withheld import withheld_from

FINALIZER = "veil.dev/applied-objects"

BEING_DELETED = "BeingDeleted"
_MESSAGE = "it is being deleted: a home node first removes the objects that were applied from it"


def is_held(spec: object) -> bool:
    """True if a GitSource with this spec waits for its objects when it is deleted."""
    return isinstance(spec, dict) and spec.get("deletionPolicy") == "Delete"


def check_orphaning(source: Obj) -> None:
    """Raises Forbidden if the source's deletion may remove what was applied from it."""
    if is_held(source.get("spec")) or withheld_from(source):
        raise Forbidden(
            f"GitSource {source['metadata']['name']} may remove what was applied from it, so nothing was deleted",
            hint="set its spec.deletionPolicy to Orphan on a home node, and delete it without --cascade=orphan",
        )


def with_finalizer(source: Obj) -> Obj:
    """Returns the source with the finalizer that its spec asks for; once it is being deleted, with those that it has."""
    metadata = metadata_of(source)
    if metadata.get("deletionTimestamp"):
        return source
    before = metadata.get("finalizers") or []
    finalizers = [finalizer for finalizer in before if finalizer != FINALIZER] + [FINALIZER] * is_held(source.get("spec"))
    if set(finalizers) == set(before):
        return source
    rest = {key: value for key, value in metadata.items() if key != "finalizers"}
    return {**source, "metadata": rest | ({"finalizers": finalizers} if finalizers else {})}


def terminating(source: Obj, now: str) -> Obj:
    """Returns the source as it is shown while its finalizer delays its deletion. ``now`` is the default for that time."""
    metadata = metadata_of(source)
    status = source.get("status") or {}
    if metadata.get("deletionTimestamp") and FINALIZER in (metadata.get("finalizers") or ()):
        return source
    finalizers = list(dict.fromkeys([*(metadata.get("finalizers") or ()), FINALIZER]))
    marks = {
        "deletionTimestamp": metadata.get("deletionTimestamp", now),
        "deletionGracePeriodSeconds": 0,
        "finalizers": finalizers,
    }
    state = SyncState(False, BEING_DELETED, _MESSAGE)
    new_conditions = conditions(status.get("conditions") or (), state, generation=metadata.get("generation", 0), now=now)
    return {**source, "metadata": {**metadata, **marks}, "status": {**status, "conditions": new_conditions}}
