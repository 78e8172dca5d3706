"""Says which parts of an object's status are stored on the chain, for the home node that acts next."""

from veil.base.types import Obj
from veil.model.manifest import git_sources, steering
from veil.model.manifest.ending import RECORD
from veil.model.manifest.steering import BY_CLAIMS, OF_CLAIMS, PLACES, RESTORING

RECORDED = {
    "GitSource": git_sources.RECORDED,
    "Workload": (RECORD, PLACES, RESTORING, BY_CLAIMS),
    "PersistentVolumeClaim": OF_CLAIMS,
}
"""Maps each kind to the fields of its status that are stored on the chain."""


def record_of(obj: Obj) -> Obj:
    """Returns the anchored part of an object's status; empty for other kinds, and while there is nothing to record."""
    if obj.get("kind") in ("Workload", "PersistentVolumeClaim"):
        return steering.record_of(obj)
    status = obj.get("status") if obj.get("kind") in RECORDED else None
    return {name: status[name] for name in RECORDED["GitSource"] if name in status} if status else {}
