"""Indexes the objects of one kind by a key, so that a look-up need not scan them all."""

from collections.abc import Callable, Hashable, Iterable, Mapping

from veil.base.types import Obj

Name = tuple[str, str]
"""An object's namespace and name."""

GroupOf = Callable[[Obj], Hashable]
"""Returns the group of an object, by that object alone; None for no group."""


class Groups:
    """Sorts ``objects``, which its store changes, by ``group_of``. It does so when it is asked, so no write fails for it."""

    def __init__(self, objects: Mapping[Name, Obj], group_of: GroupOf) -> None:
        self._objects = objects
        self._group_of = group_of
        self._members: dict[Hashable, set[Name]] = {}
        self._groups: dict[Name, Hashable] = {}
        self._changed = set(objects)

    def changed(self, name: Name) -> None:
        """Notes that an object was written or deleted."""
        if name in self._objects or name in self._groups:
            self._changed.add(name)
        else:
            self._changed.discard(name)

    def of(self, group: Hashable) -> list[Obj]:
        """Returns the objects of a group, by namespace and name."""
        self._sort()
        return [self._objects[name] for name in sorted(self._members.get(group, ()))]

    def samples(self) -> Iterable[tuple[Hashable, Obj]]:
        """Returns each group with any one of its objects."""
        self._sort()
        return [(group, self._objects[next(iter(names))]) for group, names in self._members.items()]

    def _sort(self) -> None:
        for name in self._changed:
            group = self._group_of(self._objects[name]) if name in self._objects else None
            if (before := self._groups.pop(name, None)) is not None:
                self._members[before].remove(name)
                if not self._members[before]:
                    del self._members[before]
            if group is not None:
                self._groups[name] = group
                self._members.setdefault(group, set()).add(name)
        self._changed.clear()
