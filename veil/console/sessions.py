"""Keeps the console's sessions. Each has two halves, a cookie and a header, and a request needs both.

Cookies know no ports. A browser sends the console's to every other program of the same host, and the published ports of workloads
are such programs. So the cookie is one half. The page keeps the other for its own origin, which no other port is, and sends it as
a header. Either alone is worth nothing.
"""

import hashlib
from base64 import urlsafe_b64encode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Generic, NamedTuple, TypeVar

from veil.types import Clock, Random

TICKET_S = 300.0
"""How long the address that `veil ui` prints can be opened."""

IDLE_S = 12 * 3600.0
"""A session that nothing was asked in for so long is over."""

LASTS_S = 7 * 24 * 3600.0
"""A session ends after so long however much it is used: somebody may have forgotten that a browser has it."""

HALF_BYTES = 32

G = TypeVar("G")
"""What a session gives access to."""


class Halves(NamedTuple):
    """``cookie`` is the browser's, ``key`` the page's."""

    cookie: str
    key: str

    @property
    def id(self) -> bytes:
        """What is kept of them here, and looked up: nothing can be learnt from how long that takes."""
        return hashlib.sha256(f"{self.cookie} {self.key}".encode(errors="surrogateescape")).digest()


@dataclass(slots=True)
class _Session(Generic[G]):
    visitor: G
    begun_s: float
    used_s: float

    def is_over(self, now_s: float) -> bool:
        return now_s - self.used_s > IDLE_S or now_s - self.begun_s > LASTS_S


class LoginSessions(Generic[G]):
    """All in memory: they end with the process."""

    def __init__(self, clock: Clock, random: Random) -> None:
        self._clock = clock
        self._random = random
        self._tickets: dict[str, tuple[float, G]] = {}
        """Those that were not used: until when they can be, and what for."""
        self._opened_with: dict[str, bytes] = {}
        self._open: dict[bytes, _Session[G]] = {}
        self._held: dict[bytes, list[Callable[[], None]]] = {}
        """What ends the requests of a session that are being answered."""

    def ticket(self, visitor: G) -> str:
        """For one session."""
        ticket = self._word()
        self._tickets[ticket] = (self._clock.monotonic_s() + TICKET_S, visitor)
        return ticket

    def open(self, ticket: str) -> Halves | None:
        """None for one that is no ticket, is too old, or was used.

        A second use ends the session of the first: an address can be seen by others of this machine, and of two who have it one
        should not.
        """
        if (first := self._opened_with.get(ticket)) is not None:
            self._close(first)
        found = self._tickets.pop(ticket, None)
        if found is None or found[0] < self._clock.monotonic_s():
            return None
        halves = self.begin(found[1])
        self._opened_with[ticket] = halves.id
        return halves

    def begin(self, visitor: G) -> Halves:
        """For somebody who has proven who it is. Those that are over are forgotten."""
        now_s = self._clock.monotonic_s()
        for old in [id for id, session in self._open.items() if session.is_over(now_s)]:
            self._close(old)
        halves = Halves(self._word(), self._word())
        self._open[halves.id] = _Session(visitor, now_s, now_s)
        return halves

    def find(self, halves: Halves) -> G | None:
        """What the session is for, if both belong to one; it goes on from now."""
        now_s = self._clock.monotonic_s()
        session = self._open.get(halves.id)
        if session is None or session.is_over(now_s):
            self._close(halves.id)
            return None
        session.used_s = now_s
        return session.visitor

    def visitors(self) -> list[G]:
        """Those whose sessions are not over."""
        now_s = self._clock.monotonic_s()
        return [session.visitor for session in self._open.values() if not session.is_over(now_s)]

    @contextmanager
    def held(self, halves: Halves, end: Callable[[], None]) -> Iterator[None]:
        """While a request is answered, which may be for hours: ``end`` is called if the session is over before."""
        held = self._held.setdefault(halves.id, [])
        held.append(end)
        try:
            yield
        finally:
            held.remove(end)
            if not held:
                self._held.pop(halves.id, None)

    def end(self, halves: Halves) -> None:
        self._close(halves.id)

    def _close(self, session: bytes) -> None:
        self._open.pop(session, None)
        for end in [*self._held.get(session, ())]:
            end()

    def _word(self) -> str:
        return urlsafe_b64encode(self._random.bytes(HALF_BYTES)).decode().rstrip("=")
