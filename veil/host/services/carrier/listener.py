"""Listens at the port for other nodes: limits who may begin a handshake, and finds out what each connection is for.

A connection that begins with TLS is for Instances of this node. Another one leads to a meeting
(:mod:`veil.host.services.meeting`).
"""

import asyncio
import logging
import socket
import ssl
import time

from veil.base.concurrency.task_set import TaskSet
from veil.base.types import PeerId
from veil.cluster.mesh.admission import Admission, Rate
from veil.host.services.carrier.incoming import Incoming
from veil.host.services.meeting import Meetings
from veil.host.services.relay import Failed
from veil.host.services.sockets import accepted, first_byte, notice_silence

log = logging.getLogger(__name__)

HANDSHAKE_S = 5.0
TLS = 0x16
"""The first byte of a handshake (RFC 8446, section 5.1)."""

ADDRESS = Rate(128, 8.0)
"""This limits the handshakes from one address that have not identified a member yet.

Each costs about a millisecond of a processor. A member has at most 32 under way, and others may be behind the same address.
"""

TOTAL = Rate(1024, 128.0)
PEER = Rate(4096, 256.0)
"""This limits the connections of one member: each program that it runs may have its own."""

RETRY_S = 1.0
"""How long to wait after the machine had no descriptor or memory left."""


class PeerListener:
    """Accepts other nodes' connections at ``listener``, which is bound."""

    def __init__(self, listener: socket.socket, context: ssl.SSLContext, incoming: Incoming, meetings: Meetings) -> None:
        self.listener = listener
        self._context = context
        self._incoming = incoming
        self._meetings = meetings
        self._admission = Admission(time.monotonic, address=ADDRESS, total=TOTAL, peer=PEER)
        self._tasks = TaskSet()
        listener.listen(socket.SOMAXCONN)
        listener.setblocking(False)
        self._running = asyncio.create_task(self._run())

    @property
    def place(self) -> tuple[str, int]:
        host, port, *_ = self.listener.getsockname()
        return host, port

    def close(self) -> None:
        """Stops accepting. Accepted connections stay open."""
        self._running.cancel()
        self.listener.close()

    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            try:
                connection, address = await loop.sock_accept(self.listener)
            except OSError as error:
                log.warning("a connection cannot be accepted: %s", error)
                await asyncio.sleep(RETRY_S)
                continue
            await asyncio.sleep(0)  # a flood gets no more turns than other tasks
            if self._admission.admit(address[0]):
                self._tasks.start(self._serve(connection, address[0]))
            else:
                connection.close()
                self._log_refusal(address[0])

    async def _serve(self, connection: socket.socket, address: str) -> None:
        def identified(peer: PeerId) -> None:
            self._admission.passed(address, peer)

        try:
            notice_silence(connection)
            async with asyncio.timeout(HANDSHAKE_S):
                is_tls = await first_byte(connection) == TLS
        except BaseException as error:
            connection.close()
            if not isinstance(error, (*Failed, TimeoutError)):
                raise
            return
        if is_tls:
            try:
                shared = await accepted(connection, self._context, HANDSHAKE_S)
            except Failed as error:
                log.info("%s: no handshake: %s", address, error)
                return
            await self._incoming.serve(shared, identified)
        else:
            await self._meetings.serve(connection, identified)

    def _log_refusal(self, address: str) -> None:
        """Logs the first, second, fourth, eighth refusal and so on, so that a flood does not fill the log as well."""
        count = self._admission.refused
        if count & (count - 1) == 0:
            log.warning("%s and others opened too many connections without completing them: %d were refused", address, count)
