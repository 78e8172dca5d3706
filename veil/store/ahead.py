"""Stores the objects that home nodes have certified in a state channel (:mod:`veil.channel`) and that the chain lacks.

An object counts as it is here only while the chain has no generation of it that is as high. Nothing is undone by a reorg: it is
looked at anew what the chain has.
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import replace

from veil.store.rows import ObjectRow
from veil.types import Address, ObjectId, namespace_object_id, namespace_of
from veil.wire.objects import KINDS

Key = tuple[int, ObjectId]

NAMESPACE = KINDS["Namespace"]


class Ahead:
    """In memory: whoever gives these rows keeps them."""

    def __init__(self) -> None:
        self._rows: dict[Key, ObjectRow] = {}
        self.shown: dict[Key, ObjectRow | None] = {}
        """In place of what the chain says; None for an object that is deleted here."""

    def __bool__(self) -> bool:
        """Whether there is anything to look at: also after the last row went."""
        return bool(self._rows or self.shown)

    def put(self, rows: Iterable[ObjectRow], gone: Iterable[Key]) -> None:
        """Newer rows, one without an envelope for an object that is deleted; forget those ``gone``."""
        for key in gone:
            self._rows.pop(key, None)
        self._rows |= {(row.kind, row.object_id): row for row in rows}

    def generation(self, key: Key) -> int:
        """The last that an object had here; 0 for none."""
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
        """Finds out what counts of the objects ``touched`` (None: of all), and returns those that it looked at.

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
        """An object is whose the chain says; one that it does not know gets the ``owner_in`` its Namespace."""
        space = anchored.get((NAMESPACE, namespace_object_id(namespace_of(row.object_id))))
        if not row.envelope or space is None:
            return None
        before = anchored.get((row.kind, row.object_id))
        return replace(row, owner=before.owner if before else owner_in(space))


def _is_newer(row: ObjectRow, anchored: ObjectRow) -> bool:
    """Whether ``row`` counts. An object that was deleted here and written on the chain since is there, whatever its number."""
    return row.generation > anchored.generation and (bool(row.envelope) or row.block >= anchored.block)
