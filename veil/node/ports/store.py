"""A feature reads and writes objects through these views, in which a Secret has no data and a GitSource no credentials.

No other stored object has a copy of either: a Workload and its Revisions only name their Secrets, whose contents join the
template when it is sealed. So the views hand all other objects on as they are, without copying them.
"""

import builtins
from collections.abc import AsyncIterator, Awaitable, Callable, Collection
from contextlib import AbstractContextManager
from typing import Protocol

from veil.api.extension import SECRET_KINDS
from veil.api.kubernetes.as_written import LAST_APPLIED
from veil.base.types import Obj
from veil.model.manifest.validation.credentials import masked
from veil.model.store.groups import GroupOf, Groups
from veil.model.store.objects import ObjectStore, WatchEvent
from veil.secrecy.objects.canonical import Admitted

_PUBLIC_FIELDS = ("type", "immutable")
"""A feature sees only these fields of a Secret's spec."""

Apply = Callable[[Admitted, Obj | None], Awaitable[Obj]]
"""Writes an object to the chain. It gets the wanted object and the stored one, and returns what to store."""


class NotGranted(ValueError):
    """A feature uses what the node has not granted to it. That is a mistake in the code, and no user can mend it."""


class FeatureStore:
    """Offers the methods of :class:`ObjectStore`, and shows objects of the ``hidden`` kinds without their secrets.

    A change of only those secrets looks like no change of the spec. Writing or grouping those kinds raises NotGranted: an object
    that was written back would lose what the view left out.
    """

    def __init__(self, store: ObjectStore, hidden: Collection[str] = SECRET_KINDS) -> None:
        self._store = store
        self._hidden = hidden

    @property
    def resource_version(self) -> int:
        return self._store.resource_version

    def get(self, kind: str, namespace: str, name: str) -> Obj:
        obj = self._store.get(kind, namespace, name)
        return _without_secrets(obj) if kind in self._hidden else obj

    def find(self, kind: str, namespace: str, name: str) -> Obj | None:
        obj = self._store.find(kind, namespace, name)
        return _without_secrets(obj) if obj is not None and kind in self._hidden else obj

    def list(self, kind: str, namespace: str | None = None) -> builtins.list[Obj]:
        objects = self._store.list(kind, namespace)
        return [_without_secrets(obj) for obj in objects] if kind in self._hidden else objects

    def namespaces(self, kind: str) -> builtins.list[str]:
        return self._store.namespaces(kind)

    def grouped(self, kind: str, group_of: GroupOf) -> Groups:
        _refuse_hidden(kind, self._hidden)
        return self._store.grouped(kind, group_of)

    def watch(self, kind: str, since_rv: int) -> AsyncIterator[WatchEvent]:
        events = self._store.watch(kind, since_rv)
        return (_event_without_secrets(event) async for event in events) if kind in self._hidden else events

    def subscribe(self, kind: str, callback: Callable[[WatchEvent], None]) -> None:
        if kind in self._hidden:
            self._store.subscribe(kind, lambda event: callback(_event_without_secrets(event)))
        else:
            self._store.subscribe(kind, callback)

    def put(self, obj: Obj) -> Obj:
        _refuse_hidden(obj["kind"], self._hidden)
        return self._store.put(obj)

    def delete(self, kind: str, namespace: str, name: str) -> Obj | None:
        _refuse_hidden(kind, self._hidden)
        return self._store.delete(kind, namespace, name)

    def batch(self, *, hurried: bool = True) -> AbstractContextManager[None]:
        return self._store.batch(hurried=hurried)

    def keep_off_disk(self, kind: str) -> None:
        """Keeps the objects of ``kind`` in memory only."""
        _refuse_hidden(kind, self._hidden)
        self._store.unwritten_kinds.add(kind)


class _Writer(Protocol):
    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj: ...

    async def delete(self, obj: Obj) -> bool: ...


class FeatureWriter:
    """Writes objects to the chain as :class:`veil.api.ports.ObjectWriter` does. Raises NotGranted for SECRET_KINDS."""

    def __init__(self, writer: _Writer) -> None:
        self._writer = writer

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        _refuse_hidden(wanted.parts.kind, SECRET_KINDS)
        return await self._writer.apply(wanted, live)

    async def delete(self, obj: Obj) -> bool:
        _refuse_hidden(obj["kind"], SECRET_KINDS)
        return await self._writer.delete(obj)


def _refuse_hidden(kind: str, hidden: Collection[str]) -> None:
    if kind in hidden:
        raise NotGranted(f"a feature needs a grant to write or group objects of the kind {kind}")


def _without_secrets(obj: Obj) -> Obj:
    """Returns a Secret or a GitSource without its secrets, and without the copy of them that ``kubectl apply`` leaves."""
    metadata = dict(obj["metadata"])
    if LAST_APPLIED in (annotations := metadata.get("annotations") or {}):
        metadata["annotations"] = {name: value for name, value in annotations.items() if name != LAST_APPLIED}
    if obj["kind"] == "GitSource":
        return masked(obj) | {"metadata": metadata}
    spec = obj.get("spec") or {}
    return obj | {"metadata": metadata, "spec": {name: spec[name] for name in _PUBLIC_FIELDS if name in spec}}


def _event_without_secrets(event: WatchEvent) -> WatchEvent:
    before = _without_secrets(event.before) if event.before is not None else None
    return WatchEvent(event.type, _without_secrets(event.object), event.rv, before)
