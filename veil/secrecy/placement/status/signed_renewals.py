"""Answers the signed renewals that a node of 0.9.0 sends in place of records, until it has heard this node's release."""

from collections.abc import Callable

from veil.cluster.mesh.ports import Mesh
from veil.cluster.mesh.serving import AdmittedRequest, CheckedHandler, signature_judged_later
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.renewals import Renewals, RenewReplies
from veil.model.wire.sealed import pad_to_class, unpad
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.status.ports import StatusRoles

PADDED = "renewals/2"


class SignedRenewals:
    """Answers signed renewals. ``perform`` starts the effects that received renewals cause."""

    def __init__(self, mesh: Mesh, roles: StatusRoles, perform: Callable[[Effects], None]) -> None:
        self._mesh = mesh
        self._roles = roles
        self._perform = perform

    def start(self) -> None:
        self._mesh.serve(PADDED, CheckedHandler(signature_judged_later, self._serve_padded))

    async def _serve_padded(self, request: AdmittedRequest[bytes]) -> bytes:
        replies, effects = self._roles.receive_renewals(request.sender, decode(unpad(request.body), Renewals).renewals)
        self._perform(effects)
        return pad_to_class(encode(RenewReplies(replies=tuple(replies))))
