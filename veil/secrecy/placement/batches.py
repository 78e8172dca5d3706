"""Batches the messages for one receiver while a request to it is under way: a request costs far more than a message.

The first item can go at once, so that an idle node loses no time. The busier both ends are, the more items share a request.
"""

import asyncio
from collections.abc import Callable, Coroutine, Hashable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

Destination = TypeVar("Destination", bound=Hashable)
Item = TypeVar("Item")

Spawn = Callable[[Coroutine[Any, Any, None]], asyncio.Task[None]]
"""Runs work in a task that its owner cancels at the end."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BatchPace:
    """Says how large batches are, and how they follow each other."""

    items_max: int
    patience_s: float
    """How long the next batch waits for the last one to be sent. A peer that does not answer delays nothing for longer."""
    apart_s: float = 0.0
    """How long the next batch waits at least."""


class Batches(Generic[Destination, Item]):
    """Calls ``send`` with the items for each destination, in their order."""

    def __init__(
        self, send: Callable[[Destination, list[Item]], Coroutine[Any, Any, None]], pace: BatchPace, spawn: Spawn
    ) -> None:
        self._send = send
        self._pace = pace
        self._spawn = spawn
        self._waiting: dict[Destination, list[Item]] = {}

    def add(self, destination: Destination, item: Item) -> None:
        if destination not in self._waiting:
            self._waiting[destination] = []
            self._spawn(self._drain(destination))
        self._waiting[destination].append(item)

    async def _drain(self, destination: Destination) -> None:
        size = self._pace.items_max
        while self._waiting[destination]:
            await asyncio.sleep(0)  # the items of this turn of the event loop go together
            items = self._waiting[destination]
            self._waiting[destination] = []
            sending = [self._spawn(self._send(destination, items[begin : begin + size])) for begin in range(0, len(items), size)]
            await asyncio.gather(asyncio.wait(sending, timeout=self._pace.patience_s), asyncio.sleep(self._pace.apart_s))
        del self._waiting[destination]
