"""Exchanges renewals with nodes before 0.9.0, which sign each one and know no records.

They take padded batches, batches without padding, or renewals one by one. A node that does not answer one form is sent the next
for a while.
"""

import asyncio
from collections.abc import Callable, Sequence
from functools import lru_cache

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Mesh
from veil.errors import MeshUnavailable, VeilError
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.holders import HELD_MAX
from veil.model.wire.placement.renewals import Renewals, RenewReplies
from veil.model.wire.placement.rounds import Renew, RenewReply
from veil.model.wire.sealed import pad_to_class, unpad
from veil.model.wire.signed import Signed
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.settings import ANSWER_MAX_S
from veil.secrecy.placement.status.ports import StatusRoles

PADDED = "renewals/2"
UNPADDED = "renewals/1"
RENEW = "renew/1"

ONE_BY_ONE_S = 60.0
"""How long a node that did not accept a batch is sent no other of that form."""

KNOWN_S = 10.0
"""How long a node that answered a batch is known to accept that form. A failure within it is a lost batch, as on a busy
machine, where a message for each renewal would make things worse."""


class SignedRenewals:
    """Sends and answers signed renewals. ``perform`` starts the effects that received renewals cause."""

    def __init__(self, mesh: Mesh, roles: StatusRoles, perform: Callable[[Effects], None]) -> None:
        self._mesh = mesh
        self._roles = roles
        local = roles.local
        self._local = local
        self._perform = perform
        self._sign = lru_cache(maxsize=HELD_MAX)(local.sign)
        self._refused_s: dict[tuple[PeerId, str], float] = {}
        self._answered_s: dict[tuple[PeerId, str], float] = {}

    def start(self) -> None:
        self._mesh.serve(PADDED, self._serve_padded)
        self._mesh.serve(UNPADDED, self._serve_batch)
        self._mesh.serve(RENEW, self._serve_one)

    async def ask(self, peer: PeerId, renewals: Sequence[Renew]) -> Sequence[RenewReply | None]:
        """Returns the replies in the order of the renewals. Raises what the mesh does, and WireInvalid."""
        now_s = self._local.now()
        signed = tuple(map(self._sign, renewals))
        for form in (PADDED, UNPADDED):
            if now_s - self._refused_s.get((peer, form), float("-inf")) < ONE_BY_ONE_S:
                continue
            try:
                return await self._ask_batch(peer, form, encode(Renewals(renewals=signed)))
            except MeshUnavailable:
                if now_s - self._answered_s.get((peer, form), float("-inf")) < KNOWN_S:
                    raise
                self._refused_s[peer, form] = now_s
        return await asyncio.gather(*(self._ask_one(peer, renewal) for renewal in signed))

    async def _ask_batch(self, peer: PeerId, form: str, batch: bytes) -> Sequence[RenewReply]:
        answer = await self._mesh.request(peer, form, pad_to_class(batch) if form == PADDED else batch, deadline_s=ANSWER_MAX_S)
        self._answered_s[peer, form] = self._local.now()
        return decode(unpad(answer) if form == PADDED else answer, RenewReplies).replies

    async def _ask_one(self, peer: PeerId, renewal: Signed) -> RenewReply | None:
        try:
            return decode(await self._mesh.request(peer, RENEW, encode(renewal), deadline_s=ANSWER_MAX_S), RenewReply)
        except VeilError:
            return None

    async def _serve_padded(self, peer: PeerId, payload: bytes) -> bytes:
        return pad_to_class(await self._serve_batch(peer, unpad(payload)))

    async def _serve_batch(self, peer: PeerId, payload: bytes) -> bytes:
        replies, effects = self._roles.receive_renewals(peer, decode(payload, Renewals).renewals)
        self._perform(effects)
        return encode(RenewReplies(replies=tuple(replies)))

    async def _serve_one(self, peer: PeerId, payload: bytes) -> bytes:
        reply, effects = self._roles.receive_renewal(peer, payload)
        self._perform(effects)
        return encode(reply)
