"""Exchanges renewals with nodes before 0.9.0, which sign each one and know no records."""

from collections.abc import Callable, Sequence
from functools import lru_cache

from veil.base.types import PeerId
from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, signature_judged_later
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.holders import HELD_MAX
from veil.model.wire.placement.renewals import Renewals, RenewReplies
from veil.model.wire.placement.rounds import Renew, RenewReply
from veil.model.wire.sealed import pad_to_class, unpad
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.settings import ANSWER_MAX_S
from veil.secrecy.placement.status.ports import StatusRoles

PADDED = "renewals/2"


class SignedRenewals:
    """Sends and answers signed renewals. ``perform`` starts the effects that received renewals cause."""

    def __init__(self, mesh: Mesh, roles: StatusRoles, perform: Callable[[Effects], None]) -> None:
        self._mesh = mesh
        self._roles = roles
        local = roles.local
        self._local = local
        self._perform = perform
        self._sign = lru_cache(maxsize=HELD_MAX)(local.sign)

    def start(self) -> None:
        self._mesh.serve(PADDED, CheckedHandler(signature_judged_later, self._serve_padded))

    async def ask(self, peer: PeerId, renewals: Sequence[Renew]) -> Sequence[RenewReply | None]:
        """Returns the replies in the order of the renewals. Raises what the mesh does, and WireInvalid."""
        batch = pad_to_class(encode(Renewals(renewals=tuple(map(self._sign, renewals)))))
        return decode(unpad(await self._mesh.request(peer, PADDED, batch, deadline_s=ANSWER_MAX_S)), RenewReplies).replies

    async def _serve_padded(self, request: AdmittedRequest[bytes]) -> bytes:
        replies, effects = self._roles.receive_renewals(request.sender, decode(unpad(request.body), Renewals).renewals)
        self._perform(effects)
        return pad_to_class(encode(RenewReplies(replies=tuple(replies))))
