"""Stores the objects that the API serves, of every kind, in Kubernetes' shape.

A running node works from memory, and ``store.db`` is a copy for the next start: the chain and the next renewals can supply all of
it again. So a disk that cannot be written stops nothing, and the write is tried again with the next change. Watches have no
queues of their own, and read a window of recent events by resourceVersion: a slow reader costs nothing, and learns that it fell
behind.
"""

import asyncio
import builtins
import logging
import sqlite3
import uuid
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import msgspec

from veil.base.identity import DiskKey
from veil.base.secret_data import with_secret_data
from veil.base.types import Clock, Obj, Random, SystemClock, SystemRandom, metadata_of, rfc3339
from veil.errors import ConfigInvalid, NotFound, Refused
from veil.model.released.sealed_columns import seal_columns
from veil.model.store.database import open_cache
from veil.model.store.groups import GroupOf, Groups, Name
from veil.model.store.schema import STORE_SCHEMA, STORE_VERSION

WATCH_WINDOW_EVENTS = 4096
"""How many events of one kind a watcher can be behind."""

WATCH_WINDOW_S = 600.0
"""How long a watcher can be behind. Kubernetes keeps its history for five minutes. An event takes about 7 kB."""

WATCH_WINDOW_MIN_EVENTS = 32
"""This many events of a kind stay however old they are."""

RV_BLOCK = 10**9
"""How many resourceVersions are reserved in the journal at once: so many that a node whose disk is full does not run out."""

UNHURRIED_S = 1.0
"""How long a write that is in no hurry waits for others to share a transaction with."""

Key = tuple[str, str, str]

logger = logging.getLogger(__name__)


class Gone(Refused):
    """A watch starts from a resourceVersion whose later events have expired, or that this store never gave out."""


@dataclass(frozen=True, slots=True)
class WatchEvent:
    type: Literal["ADDED", "MODIFIED", "DELETED"]
    object: Obj
    rv: int
    before: Obj | None = None
    """The object as it was before the event."""

    @property
    def is_of_status(self) -> bool:
        """True if nothing but the object's status has changed."""
        before = self.before
        return self.type == "MODIFIED" and before is not None and _without_status(before) == _without_status(self.object)


def _without_status(obj: Obj) -> Obj:
    return obj | {"status": None, "metadata": obj["metadata"] | {"resourceVersion": ""}}


class _Window:
    """Holds the newest events of one kind, and wakes the watches that wait for the next one."""

    def __init__(self) -> None:
        self.events: deque[WatchEvent] = deque()
        self._added_s: deque[float] = deque()
        self.forgotten_rv = 0
        self.changed = asyncio.Event()

    def add(self, event: WatchEvent, now_s: float) -> None:
        self.events.append(event)
        self._added_s.append(now_s)
        while len(self.events) > (WATCH_WINDOW_MIN_EVENTS if now_s - self._added_s[0] > WATCH_WINDOW_S else WATCH_WINDOW_EVENTS):
            self.forgotten_rv = self.events.popleft().rv
            self._added_s.popleft()
        self.changed.set()
        self.changed = asyncio.Event()

    def after(self, rv: int) -> list[WatchEvent]:
        if rv < self.forgotten_rv:
            raise Gone(f"events after resourceVersion {rv} have expired", hint="list again, then watch from there")
        newer: list[WatchEvent] = []
        for event in reversed(self.events):
            if event.rv <= rv:
                break
            newer.append(event)
        newer.reverse()
        return newer


class ObjectStore:
    """Holds all objects of one node. Use it only from the event loop's thread; no call blocks for long.

    ``reserve_rv(count)`` gives the first of ``count`` resourceVersions that are given out only this once (the journal's
    counter): versions rise over restarts and when ``store.db`` is lost. ``path`` None keeps everything in memory.
    A file needs a ``key``, which seals each object: a Secret's value can appear in an object of any kind.
    """

    def __init__(
        self,
        path: Path | None,
        *,
        reserve_rv: Callable[[int], int],
        key: DiskKey | None = None,
        clock: Clock | None = None,
        random: Random | None = None,
    ) -> None:
        assert key is not None or path is None, "objects reach a file only sealed"
        self._key = key
        self._reserve_rv = reserve_rv
        self._clock = clock or SystemClock()
        self._random = random or SystemRandom()
        self._database = open_cache(path, STORE_SCHEMA, STORE_VERSION)
        self._objects: dict[str, dict[Name, Obj]] = {}
        self._orders: dict[str, builtins.list[Name]] = {}
        """The sorted names of each kind, until an object comes or goes."""
        self._groups: dict[str, dict[GroupOf, Groups]] = {}
        self._windows: dict[str, _Window] = {}
        self._any_change = asyncio.Event()
        self._subscribers: dict[str, builtins.list[Callable[[WatchEvent], None]]] = {}
        self._dirty: set[Key] = set()
        self.unwritten_kinds: set[str] = set()
        """Objects of these kinds never reach the disk."""
        self._later: asyncio.TimerHandle | None = None
        self._batches = 0
        self._behind = False
        self._load()
        self._rv = reserve_rv(RV_BLOCK)
        self._opened_rv = self._rv
        self._reserved_end = self._rv + RV_BLOCK

    def _load(self) -> None:
        if self._key is None:
            return
        seal_columns(self._database, self._key, {"api_objects": "object"})
        for kind, namespace, name, data in self._database.execute("SELECT kind, namespace, name, object FROM api_objects"):
            objects = self._objects.setdefault(kind, {})
            try:
                objects[namespace, name] = with_secret_data(msgspec.json.decode(self._key.open(data)))
            except ConfigInvalid:
                self._dirty.add((kind, namespace, name))
        if self._dirty:
            logger.warning("peer.key does not open %d objects in store.db, so the node reads them again", len(self._dirty))

    def close(self) -> None:
        if self._later is not None:
            self._later.cancel()
        self._flush()
        self._database.close()

    @property
    def resource_version(self) -> int:
        """Returns the resourceVersion of the newest change, up to which a list is current."""
        return self._rv

    def _next_rv(self) -> int:
        """Raises what ``reserve_rv`` raises, so a write calls it before it changes anything."""
        if self._rv + 1 >= self._reserved_end:
            first = self._reserve_rv(RV_BLOCK)
            assert first > self._rv, "resourceVersions go back"
            self._rv = first
            self._reserved_end = first + RV_BLOCK
        else:
            self._rv += 1
        return self._rv

    # reading

    def get(self, kind: str, namespace: str, name: str) -> Obj:
        """Returns the object. Raises NotFound."""
        obj = self._objects.get(kind, {}).get((namespace, name))
        if obj is None:
            where = f" in namespace {namespace}" if namespace else ""
            raise NotFound(f"there is no {kind} {name}{where}", hint=f"`veil get {kind.lower()}` lists what there is")
        return obj

    def find(self, kind: str, namespace: str, name: str) -> Obj | None:
        """Returns the object, or None if there is none."""
        return self._objects.get(kind, {}).get((namespace, name))

    def list(self, kind: str, namespace: str | None = None) -> builtins.list[Obj]:
        """Returns the objects of ``kind``, sorted by namespace and name. With ``namespace`` None, those of all namespaces."""
        if namespace is not None:
            return self.grouped(kind, _namespace_of).of(namespace)
        objects = self._objects.get(kind, {})
        if kind not in self._orders:
            self._orders[kind] = sorted(objects)
        return [*map(objects.__getitem__, self._orders[kind])]

    def namespaces(self, kind: str) -> builtins.list[str]:
        """Returns the namespaces that have objects of ``kind``."""
        return [str(namespace) for namespace, _ in self.grouped(kind, _namespace_of).samples()]

    def grouped(self, kind: str, group_of: GroupOf) -> Groups:
        """Returns the objects of ``kind`` in groups.

        The store keeps them for good, so pass a module-level function as ``group_of``.
        """
        groups = self._groups.setdefault(kind, {})
        if group_of not in groups:
            groups[group_of] = Groups(self._objects.setdefault(kind, {}), group_of)
        return groups[group_of]

    def count(self, kind: str) -> int:
        """Returns the number of objects of ``kind``, in all namespaces."""
        return len(self._objects.get(kind, ()))

    def watch(self, kind: str, since_rv: int, *also: str) -> AsyncIterator[WatchEvent]:
        """Yields every change of ``kind``, and of the kinds ``also``, after ``since_rv``, in order, without end.

        Raises Gone, at once or (for a reader that falls behind by WATCH_WINDOW_EVENTS or WATCH_WINDOW_S) later.
        """
        if not self._opened_rv <= since_rv <= self._rv:
            raise Gone(
                f"resourceVersion {since_rv} is outside of what this node knows ({self._opened_rv} to {self._rv})",
                hint="list again, then watch from there",
            )
        window = self._window(kind)
        window.after(since_rv)
        return self._watch_several([window, *map(self._window, also)], since_rv) if also else self._watch(window, since_rv)

    def subscribe(self, kind: str, callback: Callable[[WatchEvent], None]) -> None:
        """Calls ``callback`` with every change of ``kind`` from now on. It must be quick, and neither raise nor write."""
        self._subscribers.setdefault(kind, []).append(callback)

    async def _watch(self, window: _Window, rv: int) -> AsyncIterator[WatchEvent]:
        while True:
            changed = window.changed
            events = window.after(rv)
            if not events:
                await changed.wait()
            for event in events:
                rv = event.rv
                yield event

    async def _watch_several(self, windows: builtins.list[_Window], rv: int) -> AsyncIterator[WatchEvent]:
        while True:
            events = sorted((event for window in windows for event in window.after(rv)), key=lambda event: event.rv)
            if not events:
                await self._any_change.wait()
            for event in events:
                rv = event.rv
                yield event

    # writing

    def put(self, obj: Obj) -> Obj:
        """Inserts or replaces an object, and returns it as it is stored.

        Sets metadata.resourceVersion, and uid and creationTimestamp when they are missing (a replacement keeps them).
        Nothing happens, and no watcher is told, when nothing but the resourceVersion differs.
        """
        new = with_secret_data(msgspec.json.decode(msgspec.json.encode(obj)))
        metadata = metadata_of(new)
        key = (new["kind"], metadata.get("namespace", ""), metadata["name"])
        old = self._objects.get(key[0], {}).get(key[1:])
        old_metadata = old["metadata"] if old else {}
        metadata["uid"] = metadata.get("uid") or old_metadata.get("uid") or self._new_uid()
        metadata["creationTimestamp"] = metadata.get("creationTimestamp") or old_metadata.get("creationTimestamp") or self._now()
        metadata["resourceVersion"] = old_metadata.get("resourceVersion", "")
        if new == old:
            return old
        rv = self._next_rv()
        metadata["resourceVersion"] = str(rv)
        self._objects.setdefault(key[0], {})[key[1:]] = new
        self._changed(key, WatchEvent("MODIFIED" if old else "ADDED", new, rv, old))
        return new

    def delete(self, kind: str, namespace: str, name: str) -> Obj | None:
        """Deletes an object, and returns it as it was, with the resourceVersion of its deletion; None if there is none."""
        old = self.find(kind, namespace, name)
        if old is None:
            return None
        rv = self._next_rv()
        del self._objects[kind][namespace, name]
        last = old | {"metadata": old["metadata"] | {"resourceVersion": str(rv)}}
        self._changed((kind, namespace, name), WatchEvent("DELETED", last, rv, old))
        return last

    @contextmanager
    def batch(self, *, hurried: bool = True) -> Iterator[None]:
        """Sends the block's writes to disk together at its end. Readers and watchers see each of them at once.

        Unless ``hurried``, they go with the next hurried write, or after UNHURRIED_S. That is for what the node makes again after
        a crash, such as statuses, and never for what a client is told was written.
        """
        began_rv = self._rv
        self._batches += 1
        try:
            yield
        finally:
            self._batches -= 1
            if hurried and (self._rv != began_rv or self._behind):
                self._flush()
            elif not hurried and self._dirty and self._later is None:
                self._later = asyncio.get_running_loop().call_later(UNHURRIED_S, self._flush_late)

    def _changed(self, key: Key, event: WatchEvent) -> None:
        if event.type != "MODIFIED":
            self._orders.pop(key[0], None)
        for groups in self._groups.get(key[0], {}).values():
            groups.changed(key[1:])
        if self._key is not None and key[0] not in self.unwritten_kinds:
            self._dirty.add(key)
        self._flush()
        self._window(key[0]).add(event, self._clock.now_s())
        self._any_change.set()
        self._any_change = asyncio.Event()
        for callback in self._subscribers.get(key[0], ()):
            callback(event)

    def _window(self, kind: str) -> _Window:
        if kind not in self._windows:
            self._windows[kind] = _Window()
        return self._windows[kind]

    def _flush_late(self) -> None:
        self._later = None
        self._flush()

    def _flush(self) -> None:
        if self._batches or not self._dirty or self._key is None:
            return
        gone = [key for key in self._dirty if key[1:] not in self._objects[key[0]]]
        rows = [
            (*key, self._key.seal(msgspec.json.encode(self._objects[key[0]][key[1:]]))) for key in self._dirty.difference(gone)
        ]
        database = self._database
        try:
            database.execute("BEGIN IMMEDIATE")
            database.executemany("DELETE FROM api_objects WHERE kind=? AND namespace=? AND name=?", gone)
            database.executemany("INSERT OR REPLACE INTO api_objects VALUES (?, ?, ?, ?)", rows)
            database.execute("COMMIT")
        except sqlite3.OperationalError as error:
            if database.in_transaction:
                database.execute("ROLLBACK")
            if not self._behind:
                logger.warning("store.db cannot be written, so the node continues from memory: %s", error)
            self._behind = True
            return
        self._dirty.clear()
        self._behind = False

    def _now(self) -> str:
        return rfc3339(self._clock.now_s())

    def _new_uid(self) -> str:
        return str(uuid.UUID(bytes=self._random.bytes(16), version=4))


def _namespace_of(obj: Obj) -> str:
    return str(obj["metadata"].get("namespace", ""))
