"""Batches a node's lease renewals into one message for each receiver: a message costs far more than a renewal in it.

Batches and their answers have a few sizes, so that an observer cannot count what a node runs. Nodes of earlier
versions take batches without padding, or renewals one by one. A node that does not answer one form is sent the next for a while.
"""

import logging
from collections.abc import Callable, Coroutine, Iterable, Sequence
from typing import Any

from veil.errors import MeshUnavailable, VeilError
from veil.mesh.ports import Mesh
from veil.placement.batches import Batches, BatchPace, Spawn
from veil.placement.effects import AskRenewal, Effects
from veil.placement.winner.renewals import ANSWER_MAX_S
from veil.types import Clock, PeerId, ReplicaKey
from veil.wire.codec import decode, encode
from veil.wire.placement.renewals import RENEWALS_MAX, Renewals, RenewReplies
from veil.wire.placement.rounds import RenewReply
from veil.wire.sealed import pad_to_class, unpad
from veil.wire.signed import Signed

log = logging.getLogger(__name__)

PADDED = "renewals/2"
UNPADDED = "renewals/1"
"""The protocol of batches without padding, which nodes of earlier versions accept."""

ONE_BY_ONE_S = 60.0
"""How long a node that did not accept a batch is sent no other of that form."""

KNOWN_S = 10.0
"""How long a node that answered a batch is known to accept that form. A failure within it is a lost batch, as on a busy
machine, where a message for each renewal would make things worse."""

PACE = BatchPace(items_max=RENEWALS_MAX, patience_s=0.1, gather_s=0.15)
"""A replica that starts changes its status several times while they gather, and only the last one is sent."""


class RenewalBatches:
    """Sends and answers the renewals of the node ``own``, which answers itself without the mesh.

    ``one_by_one`` sends a single renewal, ``answered`` takes a reply, ``spawn`` runs what takes time, ``receive`` is asked for
    the replies to renewals that came, and ``perform`` begins what follows from them.
    """

    def __init__(
        self,
        mesh: Mesh,
        clock: Clock,
        own: PeerId,
        *,
        one_by_one: Callable[[AskRenewal], Coroutine[Any, Any, None]],
        answered: Callable[[ReplicaKey, PeerId, RenewReply], Effects],
        receive: Callable[[PeerId, Iterable[Signed]], tuple[list[RenewReply], Effects]],
        perform: Callable[[Effects], None],
        spawn: Spawn,
    ) -> None:
        self._mesh = mesh
        self._clock = clock
        self._own = own
        self._one_by_one = one_by_one
        self._answered = answered
        self._receive = receive
        self._perform = perform
        self._spawn = spawn
        self._batches = Batches(self._send, PACE, spawn)
        self._refused_s: dict[tuple[PeerId, str], float] = {}
        self._answered_s: dict[tuple[PeerId, str], float] = {}
        mesh.serve(PADDED, self._serve_padded)

    def add(self, asked: AskRenewal) -> None:
        """Queues a renewal, which goes out with all others for its receiver."""
        self._batches.add(asked.peer, asked)

    async def _send(self, peer: PeerId, asked: list[AskRenewal]) -> None:
        asked = list({one.key: one for one in asked}.values())
        if peer == self._own:
            replies, effects = self._receive(peer, [one.message for one in asked])
            self._perform(effects)
            self._hear(peer, asked, replies)
            return
        now_s = self._clock.monotonic_s()
        batch = encode(Renewals(renewals=tuple(one.message for one in asked)))
        for form in (PADDED, UNPADDED):
            if now_s - self._refused_s.get((peer, form), float("-inf")) < ONE_BY_ONE_S:
                continue
            try:
                self._hear(peer, asked, await self._ask(peer, form, batch))
            except MeshUnavailable:
                if now_s - self._answered_s.get((peer, form), float("-inf")) < KNOWN_S:
                    return
                self._refused_s[peer, form] = now_s
            except VeilError as error:
                log.debug("renewals were not answered: %s", error.message)
                return
            else:
                self._answered_s[peer, form] = self._clock.monotonic_s()
                return
        for one in asked:
            self._spawn(self._one_by_one(one))

    async def _ask(self, peer: PeerId, form: str, batch: bytes) -> Sequence[RenewReply]:
        sent = pad_to_class(batch) if form == PADDED else batch
        answer = await self._mesh.request(peer, form, sent, deadline_s=ANSWER_MAX_S)
        return decode(unpad(answer) if form == PADDED else answer, RenewReplies).replies

    def _hear(self, peer: PeerId, asked: Sequence[AskRenewal], replies: Sequence[RenewReply]) -> None:
        for one, reply in zip(asked, replies, strict=False):
            self._perform(self._answered(one.key, peer, reply))

    async def _serve_padded(self, peer: PeerId, payload: bytes) -> bytes:
        return pad_to_class(await self.serve(peer, unpad(payload)))

    async def serve(self, peer: PeerId, payload: bytes) -> bytes:
        """Answers a batch without padding."""
        replies, effects = self._receive(peer, decode(payload, Renewals).renewals)
        self._perform(effects)
        return encode(RenewReplies(replies=tuple(replies)))
