"""Sends the one-way messages of rounds, several in one request where they wait for the same node."""

import logging
from collections.abc import Callable, Sequence

from tenacity import AsyncRetrying, retry_if_exception_type, wait_fixed

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Mesh
from veil.errors import LimitExceeded, VeilError
from veil.model.wire.codec import encode
from veil.model.wire.placement.rounds import BUNDLE_MAX, MessageBundle
from veil.model.wire.signed import Signed
from veil.secrecy.placement.batches import Batches, BatchPace, Spawn
from veil.secrecy.placement.effects import BUNDLED, Send
from veil.secrecy.placement.local import Local

log = logging.getLogger(__name__)

RESEND_S = 0.3
"""How long to wait between two attempts to send a message that was not accepted."""

ATTEMPT_S = 2.0
"""How long one attempt may take."""

PACE = BatchPace(items_max=BUNDLE_MAX, patience_s=0.1)
"""How messages are batched. ``patience_s`` is a tenth of the shortest time limit of a round's steps."""


class Outbox:
    """Sends each message until it is accepted, or no longer of use. ``receive`` gets those for this node, by protocol."""

    def __init__(self, mesh: Mesh, local: Local, *, receive: Callable[[str, Sequence[Signed]], None], spawn: Spawn) -> None:
        self._mesh = mesh
        self._local = local
        self._receive = receive
        self._spawn = spawn
        self._batches: Batches[tuple[PeerId, str], Send] = Batches(self._send_all, PACE, spawn)

    def add(self, send: Send) -> None:
        self._batches.add((send.peer, send.protocol), send)

    async def _send_all(self, route: tuple[PeerId, str], sends: list[Send]) -> None:
        """Sends the messages as one bundle. If that fails, it sends each alone."""
        peer, protocol = route
        if peer == self._local.peer:
            self._receive(protocol, [send.message for send in sends])
        elif len(sends) == 1:
            await self._send(sends[0])
        else:
            try:
                payload = encode(MessageBundle(messages=tuple(send.message for send in sends)))
                await self._mesh.request(peer, BUNDLED[protocol], payload, deadline_s=sends[0].deadline_s)
            except VeilError as error:
                log.debug("%s to %s: %s", BUNDLED[protocol], peer.hex()[:16], error.message)
                for send in sends:
                    self._spawn(self._send(send))

    async def _send(self, send: Send) -> None:
        try:
            payload = encode(send.message)
        except LimitExceeded as error:
            log.error("a message is not sent: %s", error.message)
            return
        deadline_s = self._local.now() + send.deadline_s
        # No jitter, and the node's own clock for the deadline, so that simulated histories repeat.
        async for attempt in AsyncRetrying(retry=retry_if_exception_type(VeilError), wait=wait_fixed(RESEND_S)):
            if (left_s := deadline_s - self._local.now()) <= 0:
                return
            with attempt:
                await self._request(send, payload, min(ATTEMPT_S, left_s))

    async def _request(self, send: Send, payload: bytes, deadline_s: float) -> None:
        try:
            await self._mesh.request(send.peer, send.protocol, payload, deadline_s=deadline_s)
        except VeilError as error:
            log.debug("%s to %s: %s", send.protocol, send.peer.hex()[:16], error.message)
            raise
