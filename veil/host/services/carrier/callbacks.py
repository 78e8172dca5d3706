"""Keeps outgoing connections open for other nodes to use, on a node that they cannot dial.

Some are always ready, and more where many were used lately. Once another node uses one, it is an ordinary connection: the other
end begins TLS, and asks for a replica.
"""

import asyncio
import logging
import random
import ssl
import time
from collections import deque
from collections.abc import Callable, Coroutine

from veil.base.concurrency.task_set import TaskSet
from veil.base.identity import peer_id_text
from veil.base.types import PeerId
from veil.host.services.meeting import WAIT_S, WAITS, greeting
from veil.host.services.relay import Stream
from veil.host.services.sockets import accepted, dial_any
from veil.host.services.state import Meeting

log = logging.getLogger(__name__)

READY_LEAST = 2
READY_MOST = 32
USE_WINDOW_S = 10.0
"""How long a connection that was used raises the number of connections that are kept ready by one."""
RETRY_PAUSE_S = (1.0, 30.0)
"""How long to wait before a place that accepted no connection is tried again: at first, and at most."""


class WaitingConnections:
    """Keeps connections waiting at meeting places, and calls ``serve`` with each that another node begins to use."""

    def __init__(self, context: ssl.SSLContext, serve: Callable[[Stream], Coroutine[None, None, None]]) -> None:
        self._context = context
        self._serve = serve
        self._keepers: dict[Meeting, asyncio.Task[None]] = {}
        self._connections = TaskSet()

    def sync(self, meetings: tuple[Meeting, ...]) -> None:
        """Keeps connections waiting at exactly these places. Level-triggered."""
        for meeting in [kept for kept in self._keepers if kept not in meetings]:
            self._keepers.pop(meeting).cancel()
        for meeting in meetings:
            if meeting not in self._keepers:
                self._keepers[meeting] = asyncio.create_task(self._keep(meeting))

    def close(self) -> None:
        """Stops waiting; connections that are in use go on."""
        self.sync(())

    async def _keep(self, meeting: Meeting) -> None:
        """Keeps as many connections waiting as are needed, each in place of one that was used or has waited long.

        A failure begins a pause in which none is made. Further failures do not lengthen it, and a connection that works ends it.
        """
        used = deque[float]()
        again_s = RETRY_PAUSE_S[0]
        ready = set[asyncio.Task[bool]]()
        pause = set[asyncio.Task[bool]]()
        try:
            while True:
                while used and time.monotonic() - used[0] > USE_WINDOW_S:
                    used.popleft()
                while not pause and len(ready) < min(READY_MOST, READY_LEAST + len(used)):
                    ready.add(asyncio.create_task(self._wait(meeting)))
                done, _ = await asyncio.wait(ready | pause, return_when=asyncio.FIRST_COMPLETED)
                ended = ready & done
                ready = ready - done
                if worked := [task for task in ended if task.exception() is None]:
                    used.extend(time.monotonic() for task in worked if task.result())
                    again_s = RETRY_PAUSE_S[0]
                    if pause:
                        pause.pop().cancel()
                elif pause:
                    pause -= done
                else:
                    error = ended.pop().exception()
                    log.info(
                        "no connection is waiting for %s at %s: %s", peer_id_text(PeerId(meeting.peer))[-8:], meeting.hosts, error
                    )
                    pause_s = again_s * random.uniform(0.5, 1)  # noqa: S311 - jitter
                    pause.add(asyncio.create_task(asyncio.sleep(pause_s, False)))
                    again_s = min(2 * again_s, RETRY_PAUSE_S[1])
        finally:
            for task in ready | pause:
                task.cancel()

    async def _wait(self, meeting: Meeting) -> bool:
        """Keeps one connection waiting, and begins to serve the node that comes on it. False if none came within WAIT_S.

        Raises OSError, EOFError, TimeoutError.
        """
        connection = await dial_any(meeting.hosts, meeting.port)
        await asyncio.get_running_loop().sock_sendall(connection, greeting(WAITS, meeting.token))
        try:
            async with asyncio.timeout(WAIT_S):
                stream = await accepted(connection, self._context, 2 * WAIT_S)
        except TimeoutError:
            return False
        self._begin(stream)
        return True

    def _begin(self, stream: Stream) -> None:
        self._connections.start(self._serve(stream))
