"""Keeps the console's sessions. Each has two halves, a cookie and a header, and a request needs both.

Cookies ignore ports. A browser sends the console's cookie to every other program on the same host, including workloads with
published ports. So the cookie is only one half. The page stores the other for its own origin, which includes the port, and sends
it as a header. Either half alone is worth nothing.
"""

import hashlib
from base64 import urlsafe_b64encode
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Generic, NamedTuple, TypeVar

from veil.base.types import Clock, Random

TICKET_S = 300.0
"""How long the address that `veil ui` prints can be opened."""

IDLE_S = 12 * 3600.0
"""A session ends after this long without a request."""

LASTS_S = 7 * 24 * 3600.0
"""A session ends after this long even if it is in use: the user may have forgotten that a browser has it."""

HALF_BYTES = 32

G = TypeVar("G")
"""What a session gives access to."""


class Halves(NamedTuple):
    """Holds the two secrets of a session. The browser keeps ``cookie``, and the page keeps ``key``."""

    cookie: str
    key: str

    @property
    def id(self) -> bytes:
        """Returns the hash under which the session is stored, so that the time of a lookup reveals nothing of the halves."""
        return hashlib.sha256(f"{self.cookie} {self.key}".encode(errors="surrogateescape")).digest()


@dataclass(slots=True)
class _Session(Generic[G]):
    visitor: G
    begun_s: float
    used_s: float

    def is_over(self, now_s: float) -> bool:
        return now_s - self.used_s > IDLE_S or now_s - self.begun_s > LASTS_S


class LoginSessions(Generic[G]):
    """Keeps tickets and sessions in memory, so they end with the process."""

    def __init__(self, clock: Clock, random: Random) -> None:
        self._clock = clock
        self._random = random
        self._tickets: dict[str, tuple[float, G]] = {}
        """Holds each unused ticket with its expiry and its visitor."""
        self._opened_with: dict[str, bytes] = {}
        self._open: dict[bytes, _Session[G]] = {}
        self._held: dict[bytes, list[Callable[[], None]]] = {}
        """Holds, by session, the functions that abort its requests in progress."""

    def ticket(self, visitor: G) -> str:
        """Returns a new ticket, which opens one session for ``visitor``."""
        ticket = self._random_token()
        self._tickets[ticket] = (self._clock.monotonic_s() + TICKET_S, visitor)
        return ticket

    def open(self, ticket: str) -> Halves | None:
        """Opens a session for a ticket. Returns None if the ticket is unknown, too old or used.

        A second use also ends the session of the first. Other users of this machine can see the address, and if two have the
        ticket, one of them should not.
        """
        if (first_session := self._opened_with.get(ticket)) is not None:
            self._close(first_session)
        entry = self._tickets.pop(ticket, None)
        if entry is None or entry[0] < self._clock.monotonic_s():
            return None
        halves = self.begin(entry[1])
        self._opened_with[ticket] = halves.id
        return halves

    def begin(self, visitor: G) -> Halves:
        """Begins a session for a visitor who has signed in, and forgets the sessions that are over."""
        now_s = self._clock.monotonic_s()
        for expired_id in [session_id for session_id, session in self._open.items() if session.is_over(now_s)]:
            self._close(expired_id)
        halves = Halves(self._random_token(), self._random_token())
        self._open[halves.id] = _Session(visitor, now_s, now_s)
        return halves

    def find(self, halves: Halves) -> G | None:
        """Returns the session's visitor, and restarts its idle time. Returns None if the halves belong to no open session."""
        now_s = self._clock.monotonic_s()
        session = self._open.get(halves.id)
        if session is None or session.is_over(now_s):
            self._close(halves.id)
            return None
        session.used_s = now_s
        return session.visitor

    def visitors(self) -> list[G]:
        """Returns the visitors whose sessions are not over."""
        now_s = self._clock.monotonic_s()
        return [session.visitor for session in self._open.values() if not session.is_over(now_s)]

    @contextmanager
    def call_on_close(self, halves: Halves, end: Callable[[], None]) -> Iterator[None]:
        """Calls ``end`` if the session is closed while the block runs. The block answers a request, which may take hours."""
        callbacks = self._held.setdefault(halves.id, [])
        callbacks.append(end)
        try:
            yield
        finally:
            callbacks.remove(end)
            if not callbacks:
                self._held.pop(halves.id, None)

    def end(self, halves: Halves) -> None:
        self._close(halves.id)

    def _close(self, session: bytes) -> None:
        self._open.pop(session, None)
        for end in [*self._held.get(session, ())]:
            end()

    def _random_token(self) -> str:
        return urlsafe_b64encode(self._random.bytes(HALF_BYTES)).decode().rstrip("=")
