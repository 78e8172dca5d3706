"""Stores the objects that home nodes have certified in a state channel (:mod:`veil.cluster.channel`) and that the chain lacks.

An object here overrides the chain's only while the chain has no generation of it that is as high. A reorg undoes nothing here:
the rows are compared with the chain again.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace

from veil.base.types import Address, ObjectId, namespace_object_id, namespace_of
from veil.model.store.rows import ObjectRow
from veil.model.wire.objects import KINDS

Key = tuple[int, ObjectId]

NAMESPACE = KINDS["Namespace"]


class Ahead:
    """Holds the rows that are ahead of the chain, in memory only. The caller of :meth:`put` has to store them."""

    def __init__(self) -> None:
        self._rows: dict[Key, ObjectRow] = {}
        self.shown: dict[Key, ObjectRow | None] = {}
        """The rows that override the chain's; None for an object that is deleted here."""

    def __bool__(self) -> bool:
        """True if :meth:`look` has anything to do, which it may have even after the last row is gone."""
        return bool(self._rows or self.shown)

    def put(self, rows: Iterable[ObjectRow], gone: Iterable[Key]) -> None:
        """Adds newer rows, and forgets the objects ``gone``. A row without an envelope stands for a deleted object."""
        for key in gone:
            self._rows.pop(key, None)
        self._rows |= {(row.kind, row.object_id): row for row in rows}

    def generation(self, key: Key) -> int:
        """Returns the last generation that an object had here; 0 for none."""
        row = self._rows.get(key)
        return row.generation if row else 0

    def look(
        self,
        touched: Collection[Key] | None,
        anchored: Mapping[Key, ObjectRow],
        ended: Callable[[Key], int],
        owner_in: Callable[[ObjectRow], Address],
        life_block: Callable[[bytes], int],
    ) -> Collection[Key]:
        """Decides for the objects ``touched`` (None: all) whether their rows override the chain's. Returns the keys it checked.

        ``ended`` gives the last generation of an object that the chain has deleted. A row from before its namespace's
        ``life_block`` was left by an earlier namespace of that name.
        """
        keys = list(self._rows | self.shown) if touched is None else touched
        for key in keys:
            row = self._rows.get(key)
            if row is None or row.template_block < life_block(row.object_id):
                self.shown.pop(key, None)
            elif _is_newer(row, anchored[key]) if key in anchored else row.generation > ended(key):
                self.shown[key] = self._as_shown(row, anchored, owner_in)
            else:
                self.shown.pop(key, None)
        return keys

    def _as_shown(
        self, row: ObjectRow, anchored: Mapping[Key, ObjectRow], owner_in: Callable[[ObjectRow], Address]
    ) -> ObjectRow | None:
        """Returns the row with its owner; None if the object is deleted, or its Namespace is not on the chain.

        The owner is the one on the chain. For an object that the chain lacks, ``owner_in`` derives it from the Namespace.
        """
        namespace = anchored.get((NAMESPACE, namespace_object_id(namespace_of(row.object_id))))
        if not row.envelope or namespace is None:
            return None
        before = anchored.get((row.kind, row.object_id))
        return replace(row, owner=before.owner if before else owner_in(namespace))


def _is_newer(row: ObjectRow, anchored: ObjectRow) -> bool:
    """True if ``row`` overrides the chain's. A deletion here yields to a later write on the chain, whatever the generations."""
    return row.generation > anchored.generation and (bool(row.envelope) or row.block >= anchored.block)
