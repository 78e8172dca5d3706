"""Shares a node's slots for restic between namespaces, so that one with a slow repository holds up no other."""

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True, eq=False)
class _Ticket:
    namespace: str
    urgent: bool
    granted: asyncio.Event = field(default_factory=asyncio.Event)


class NamespaceSlots:
    """Gives ``count`` slots out: to urgent jobs first, and then to the namespace that had its turn the longest ago.

    A namespace's urgent jobs leave one slot of several to others, and so do its other jobs.
    """

    def __init__(self, count: int) -> None:
        self._count = count
        self._tickets: list[_Ticket] = []
        self._turns = itertools.count(1)
        self._last_turn: dict[str, int] = {}

    @contextlib.asynccontextmanager
    async def taken(self, namespace: str, *, urgent: bool = False) -> AsyncIterator[None]:
        """Waits for a slot, and holds it. It may be cancelled."""
        self._tickets.append(ticket := _Ticket(namespace, urgent))
        try:
            self._grant()
            await ticket.granted.wait()
            yield
        finally:
            self._tickets.remove(ticket)
            if not any(one.namespace == namespace for one in self._tickets):
                self._last_turn.pop(namespace, None)
            self._grant()

    def _grant(self) -> None:
        while (ticket := self._next()) is not None:
            ticket.granted.set()
            self._last_turn[ticket.namespace] = next(self._turns)

    def _next(self) -> _Ticket | None:
        held = [(one.namespace, one.urgent) for one in self._tickets if one.granted.is_set()]
        waiting = [one for one in self._tickets if not one.granted.is_set() and len(held) < self._count]
        allowed = [one for one in waiting if held.count((one.namespace, one.urgent)) < max(1, self._count - 1)]
        return min(allowed, key=lambda one: (not one.urgent, self._last_turn.get(one.namespace, 0)), default=None)
