"""Says whether what this node holds of a namespace belongs to a deleted one of the same name (:mod:`veil.store.name_reuse`).

Generations cannot tell: in a state channel they are their writer's word. So the journal notes each life in which this node
reserves, and the node holds replicas of one life at a time.
"""

from collections.abc import Iterable

from veil.placement.ports import ClusterView, CounterTable
from veil.types import ObjectId, ReplicaKey, namespace_of

ENTERED = "entered:"


class EnteredLives:
    """Remembers the lives of namespaces in which this node has reserved."""

    def __init__(self, view: ClusterView, counters: CounterTable) -> None:
        self._view = view
        self._counters = counters

    def is_outlived(self, of: ObjectId) -> bool:
        """True if all that this node holds in the object's namespace is of an earlier life."""
        life = self._view.life(of)
        return bool(life) and not self._counters.value(_name(of, life))

    def may_enter(self, of: ObjectId, held: Iterable[ReplicaKey]) -> bool:
        """True unless a replica of an earlier life is still ``held``."""
        return not self.is_outlived(of) or all(key.namespace_id != namespace_of(of) for key in held)

    def enter(self, of: ObjectId) -> None:
        """Notes that this node reserves in the present life. Raises StorageUnavailable."""
        if self.is_outlived(of):
            self._counters.raise_to(_name(of, self._view.life(of)), 1)


def _name(of: ObjectId, life: bytes) -> str:
    return ENTERED + (namespace_of(of) + life).hex()
