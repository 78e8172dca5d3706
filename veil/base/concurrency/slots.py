"""Shares slots between namespaces, so that one with slow or endless work holds up no other.

A semaphore serves in the order of arrival, and a tenant chooses how much arrives and how long it stays. So ruff refuses
semaphores, except on a line whose comment says which party can fill them.
"""

import asyncio
import contextlib
import itertools
from collections import deque
from collections.abc import AsyncIterator
from dataclasses import dataclass, field

from veil.errors import DeadlineExceeded


def namespace_share(count: int) -> int:
    """Returns how many of ``count`` slots one namespace may hold: two thirds. That leaves another at least half as many."""
    return max(1, 2 * count // 3)


@dataclass(slots=True)
class _Asker:
    urgent: deque[asyncio.Event] = field(default_factory=deque)
    plain: deque[asyncio.Event] = field(default_factory=deque)
    held: int = 0
    last_turn: int = 0


class NamespaceSlots:
    """Hands out ``count`` slots. ``work`` names their use in error messages, such as "a pull".

    A free slot goes to urgent work first, then to the namespace that holds the fewest, then to the one served longest ago.
    All callers of one instance name namespaces in the same way: by name, or by ID.
    """

    def __init__(self, count: int, work: str) -> None:
        self._free = count
        self._share = namespace_share(count)
        self._work = work
        self._askers: dict[str | bytes, _Asker] = {}
        self._turns = itertools.count(1)

    def would_wait(self, namespace: str | bytes) -> bool:
        """True if the namespace can have no further slot now."""
        return not self._free or (namespace in self._askers and self._askers[namespace].held >= self._share)

    @contextlib.asynccontextmanager
    async def hold(self, namespace: str | bytes, *, at_most_s: float, urgent: bool = False) -> AsyncIterator[None]:
        """Waits for a slot, and holds it. After holding it ``at_most_s``, it cancels the block and raises DeadlineExceeded."""
        asker = self._askers.setdefault(namespace, _Asker())
        granted = asyncio.Event()
        deadline = None
        queue = asker.urgent if urgent else asker.plain
        queue.append(granted)
        try:
            self._grant()
            await granted.wait()
            async with asyncio.timeout(at_most_s) as deadline:
                yield
        except TimeoutError:
            if deadline is not None and deadline.expired():
                raise DeadlineExceeded(f"{self._work} did not end within {at_most_s:g} s") from None
            raise
        finally:
            if granted.is_set():
                asker.held -= 1
                self._free += 1
            else:
                queue.remove(granted)
            if not (asker.held or asker.urgent or asker.plain):
                del self._askers[namespace]
            self._grant()

    def _grant(self) -> None:
        while self._free and (asker := self._next_asker()) is not None:
            (asker.urgent or asker.plain).popleft().set()
            asker.held += 1
            asker.last_turn = next(self._turns)
            self._free -= 1

    def _next_asker(self) -> _Asker | None:
        waiting = (asker for asker in self._askers.values() if (asker.urgent or asker.plain) and asker.held < self._share)
        return min(waiting, key=lambda asker: (not asker.urgent, asker.held, asker.last_turn), default=None)
