"""Says whether what this node holds of a namespace belongs to a deleted one of the same name (:mod:`.store.name_reuse`).

A *life* lasts from a namespace's creation to its deletion. Generations cannot tell lives apart: in a state channel their writer
chooses them. So the journal notes each life in which this node reserves, and the node holds replicas of one life at a time.
"""

from collections.abc import Iterable

from veil.base.types import ObjectId, ReplicaKey, namespace_of
from veil.secrecy.placement.ports import ClusterView, CounterTable

ENTERED = "entered:"


class EnteredLives:
    """Remembers the lives of namespaces in which this node has reserved."""

    def __init__(self, view: ClusterView, counters: CounterTable) -> None:
        self._view = view
        self._counters = counters

    def is_outlived(self, object_id: ObjectId) -> bool:
        """True if all that this node holds in the object's namespace is of an earlier life."""
        life = self._view.life(object_id)
        return bool(life) and not self._counters.value(_counter_name(object_id, life))

    def may_enter(self, object_id: ObjectId, held: Iterable[ReplicaKey]) -> bool:
        """True unless a replica of an earlier life is still ``held``."""
        return not self.is_outlived(object_id) or all(key.namespace_id != namespace_of(object_id) for key in held)

    def enter(self, object_id: ObjectId) -> None:
        """Notes that this node reserves in the present life. Raises StorageUnavailable."""
        if self.is_outlived(object_id):
            self._counters.raise_to(_counter_name(object_id, self._view.life(object_id)), 1)


def _counter_name(object_id: ObjectId, life: bytes) -> str:
    return ENTERED + (namespace_of(object_id) + life).hex()
