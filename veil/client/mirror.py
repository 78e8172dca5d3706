"""A mirror keeps the objects of one kind in memory, by one list and then a watch."""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Mapping
from typing import Protocol

from veil.base.concurrency.loops import Backoff
from veil.base.types import Obj
from veil.client.answers import Change
from veil.client.blocking import WATCH_QUIET_MAX_S
from veil.client.kinds import Resource
from veil.errors import Conflict, VeilError

log = logging.getLogger(__name__)

RETRY_MAX_S = 5.0
"""How long a mirror may still be behind after the API server is back."""

WATCH_S = WATCH_QUIET_MAX_S * 2 / 3
"""The server ends a watch before the client would take its silence for a failure: a quiet kind gets no bookmarks."""


class Watchable(Protocol):
    """Lists and watches objects."""

    async def list(self, resource: Resource, *, labels: str = "") -> Obj:
        """Returns the list document: ``items``, and the ``metadata.resourceVersion`` to watch from."""
        ...

    def watch(self, resource: Resource, *, since: str, labels: str = "") -> AsyncIterator[Change]:
        """Yields changes and bookmarks until the server ends the watch. Raises Conflict when ``since`` is too old."""
        ...


class Mirror:
    """Holds the objects of ``resource`` that the selector ``labels`` chooses. It is a moment behind every write.

    ``key`` is the field of their metadata by which it holds them.
    """

    def __init__(self, source: Watchable, resource: Resource, labels: str = "", *, key: str = "name") -> None:
        self._source = source
        self._key = key
        self._resource = resource
        self._labels = labels
        self._objects: dict[str, Obj] = {}
        self._on_change: list[Callable[[Obj], None]] = []
        self._on_state: list[Callable[[], None]] = []
        self.is_current = False
        """True while the mirror follows the API server. Otherwise the absence of an object means nothing."""
        self.problem: VeilError | None = None
        """Why it does not follow."""

    @property
    def objects(self) -> Mapping[str, Obj]:
        return self._objects

    def subscribe(self, on_change: Callable[[Obj], None], on_state: Callable[[], None] = lambda: None) -> None:
        """Calls ``on_change`` after an object came, changed or went, and ``on_state`` after :attr:`is_current` changed."""
        self._on_change.append(on_change)
        self._on_state.append(on_state)

    async def run(self) -> None:
        """Follows the API server until it is cancelled."""
        backoff = Backoff(most_s=RETRY_MAX_S)
        while True:
            try:
                since = await self._list()
                while True:
                    since = await self._watch(since)
                    backoff.reset()
            except Conflict:
                log.debug("the watch of %s is too old", self._resource.plural)
            except VeilError as error:
                if self.problem is None:
                    log.warning("the cluster's %s cannot be read: %s", self._resource.plural, error.__cause__ or error)
                self._set_state(error)
            await asyncio.sleep(backoff.failed())

    async def _list(self) -> str:
        found = await self._source.list(self._resource, labels=self._labels)
        before = self._objects
        self._objects = {obj["metadata"][self._key]: obj for obj in found["items"]}
        for name, obj in (before | self._objects).items():
            if before.get(name) != self._objects.get(name):
                self._tell(obj)
        self._set_state(None)
        return str(found["metadata"]["resourceVersion"])

    async def _watch(self, since: str) -> str:
        async for change in self._source.watch(self._resource, since=since, labels=self._labels):
            metadata = change.object["metadata"]
            since = metadata["resourceVersion"]
            if change.type == "BOOKMARK":
                continue
            if change.type == "DELETED":
                self._objects.pop(metadata[self._key], None)
            else:
                self._objects[metadata[self._key]] = change.object
            self._tell(change.object)
        return since

    def _tell(self, obj: Obj) -> None:
        for on_change in self._on_change:
            on_change(obj)

    def _set_state(self, problem: VeilError | None) -> None:
        was_current = self.is_current
        self.is_current = problem is None
        self.problem = problem
        if was_current != self.is_current:
            for on_state in self._on_state:
                on_state()
