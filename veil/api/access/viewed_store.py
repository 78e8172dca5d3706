"""Hides from people and tools the Instances and events of namespaces that this node may not view.

A coordinator stores other organisations' Instances for its controllers. All other listeners read the store through this module,
so no view, table or metric can show one. What the node hosts for others is stored apart (:mod:`veil.api.guests`).
"""

import builtins
from collections.abc import AsyncIterator, Callable, Hashable
from dataclasses import dataclass
from typing import Any, cast

from veil.base.types import Obj
from veil.errors import NotFound
from veil.model.store.groups import GroupOf, Groups
from veil.model.store.objects import Key, ObjectStore, WatchEvent
from veil.secrecy.access.table import Content, content_of

_KINDS = frozenset({"Instance", "Event"})


def viewed_store(store: ObjectStore, may_view: Callable[[str], bool]) -> ObjectStore:
    """Returns ``store`` with the Instances and events of only those namespaces for which ``may_view`` is true."""
    return cast(ObjectStore, _ViewedStore(store, may_view))


class _ViewedStore:
    """Filters the store's reads, and passes all else on."""

    def __init__(self, store: ObjectStore, may_view: Callable[[str], bool]) -> None:
        self._store = store
        self._may_view = may_view

    def __getattr__(self, name: str) -> Any:
        return getattr(self._store, name)

    def _shows(self, obj: Obj) -> bool:
        return obj["kind"] not in _KINDS or self._may_view(_key(obj)[1]) or content_of(obj) is Content.NODE

    def get(self, kind: str, namespace: str, name: str) -> Obj:
        if not self._shows(obj := self._store.get(kind, namespace, name)):
            raise NotFound.of_object(kind, name)
        return obj

    def find(self, kind: str, namespace: str, name: str) -> Obj | None:
        obj = self._store.find(kind, namespace, name)
        return obj if obj is not None and self._shows(obj) else None

    def list(self, kind: str, namespace: str | None = None) -> builtins.list[Obj]:
        objects = self._store.list(kind, namespace)
        return [*filter(self._shows, objects)] if kind in _KINDS else objects

    def namespaces(self, kind: str) -> builtins.list[str]:
        return [namespace for namespace in self._store.namespaces(kind) if self.list(kind, namespace)]

    def count(self, kind: str) -> int:
        return len(self.list(kind))

    def grouped(self, kind: str, group_of: GroupOf) -> _ViewedGroups:
        return _ViewedGroups(self._store.grouped(kind, group_of), self._shows)

    def watch(self, kind: str, since_rv: int, *also: str) -> AsyncIterator[WatchEvent]:
        events = self._store.watch(kind, since_rv, *also)
        filtered = _KINDS & {kind, *also}
        return (
            self._watch(events, {_key(obj): obj for filtered_kind in filtered for obj in self.list(filtered_kind)})
            if filtered
            else events
        )

    async def _watch(self, events: AsyncIterator[WatchEvent], last_shown: dict[Key, Obj]) -> AsyncIterator[WatchEvent]:
        """Once the right to view an object has ended, its next change is reported as its deletion, in its last shown state."""
        async for event in events:
            last = last_shown.pop(_key(event.object), None)
            if self._shows(event.object):
                if event.type != "DELETED":
                    last_shown[_key(event.object)] = event.object
                yield event
            elif last is not None:
                metadata = last["metadata"] | {"resourceVersion": str(event.rv)}
                yield WatchEvent("DELETED", last | {"metadata": metadata}, event.rv, last)


@dataclass(frozen=True, slots=True)
class _ViewedGroups:
    groups: Groups
    shows: Callable[[Obj], bool]

    def of(self, group: Hashable) -> list[Obj]:
        return [*filter(self.shows, self.groups.of(group))]


def _key(obj: Obj) -> Key:
    return obj["kind"], obj["metadata"].get("namespace", ""), obj["metadata"]["name"]
