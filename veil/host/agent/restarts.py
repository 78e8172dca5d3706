"""Keeps the restarts that users have asked for, and lets them wait until nothing of the old Instance runs."""

import asyncio

from veil.base.types import ReplicaKey


class RestartSession:
    """Acts as an ExecSession without output, which ends with 0 once nothing of the old Instance runs.

    ``grace_s`` is the longest time that its containers get to end; None for what their template says.
    """

    def __init__(self, grace_s: float | None) -> None:
        self.grace_s = grace_s
        self._over = asyncio.Event()

    def allows(self, template_s: float) -> float:
        """Returns the grace period to use in place of the template's."""
        return template_s if self.grace_s is None else min(self.grace_s, template_s)

    def end(self) -> None:
        self._over.set()

    async def write(self, data: bytes) -> None:
        """Drops the input: a restart reads none."""

    async def end_input(self) -> None:
        """Does nothing: a restart has no input."""

    async def read(self) -> tuple[int, bytes] | None:
        await self._over.wait()
        return None

    async def resize(self, columns: int, rows: int) -> None:
        """Does nothing: a restart has no terminal."""

    async def wait(self) -> int:
        await self._over.wait()
        return 0

    async def close(self) -> None:
        """Does nothing: a restart that has begun goes on."""


class RestartRequests:
    """Keeps one session for each Instance that is to restart; a second request waits with the first."""

    def __init__(self) -> None:
        self._sessions: dict[ReplicaKey, RestartSession] = {}

    def want(self, key: ReplicaKey, grace_s: float | None) -> RestartSession:
        return self._sessions.setdefault(key, RestartSession(grace_s))

    def session_of(self, key: ReplicaKey) -> RestartSession | None:
        return self._sessions.get(key)

    def finish(self, key: ReplicaKey) -> None:
        """Ends the Instance's session, because nothing of the old Instance runs any more."""
        if (session := self._sessions.pop(key, None)) is not None:
            session.end()
