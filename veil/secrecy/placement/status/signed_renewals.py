"""Answers the signed renewals that a node of 0.9.0 sends in place of records, until it has heard this node's release.

It tries three forms in turn. After one has failed, as it does while this node restarts, it leaves that form out for a minute,
which is longer than a lease. So all three are served.
"""

from collections.abc import Callable

from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, signature_judged_later
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.renewals import Renewals, RenewReplies
from veil.model.wire.sealed import pad_to_class, unpad
from veil.model.wire.signed import Signed
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.status.ports import StatusRoles

PADDED = "renewals/2"
UNPADDED = "renewals/1"
RENEW = "renew/1"


class SignedRenewals:
    """Answers signed renewals. ``perform`` starts the effects that received renewals cause."""

    def __init__(self, mesh: Mesh, roles: StatusRoles, perform: Callable[[Effects], None]) -> None:
        self._mesh = mesh
        self._roles = roles
        self._perform = perform

    def start(self) -> None:
        self._mesh.serve(PADDED, CheckedHandler(signature_judged_later, self._serve_padded))
        self._mesh.serve(UNPADDED, CheckedHandler(signature_judged_later, self._serve_batch))
        self._mesh.serve(RENEW, CheckedHandler(signature_judged_later, self._serve_one))

    async def _serve_padded(self, request: AdmittedRequest[bytes]) -> bytes:
        return pad_to_class(await self._serve_batch(AdmittedRequest(request.sender, unpad(request.body))))

    async def _serve_batch(self, request: AdmittedRequest[bytes]) -> bytes:
        replies, effects = self._roles.receive_renewals(request.sender, decode(request.body, Renewals).renewals)
        self._perform(effects)
        return encode(RenewReplies(replies=tuple(replies)))

    async def _serve_one(self, request: AdmittedRequest[bytes]) -> bytes:
        (reply,), effects = self._roles.receive_renewals(request.sender, [decode(request.body, Signed)])
        self._perform(effects)
        return encode(reply)
