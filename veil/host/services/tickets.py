"""Makes and checks the tickets by which a home node says who may connect to whom. Pure."""

from collections.abc import Callable, Collection

from veil.base.identity import Identity
from veil.base.types import ClusterId, NamespaceId, PeerId
from veil.errors import Forbidden
from veil.model.wire.codec import decode, decode_one_of
from veil.model.wire.peers.services import OPEN_MAX_BYTES, AddressOpen, ServiceOpen, ServiceTicket
from veil.model.wire.signed import Signed, open_signed, sign, verify_signature

TICKET_S = 3600
"""How long a ticket holds at least: Instances reach each other for this long without a home node and without the committee."""

STEP_S = 1800
"""Expiry times are rounded to this step, so all tickets for a node and namespace within one step are the same."""

CLOCKS_S = 120
"""How far the clocks of two nodes may be apart."""


def expiry_s(now_s: float) -> int:
    """Returns when a permission to connect ends that is given now."""
    return (int(now_s) // STEP_S + 1) * STEP_S + TICKET_S


def issue_ticket(home: Identity, cluster: ClusterId, namespace: NamespaceId, peer: PeerId, now_s: float) -> Signed:
    """Returns a ticket for ``peer``, which runs an Instance of ``namespace`` (16 bytes)."""
    return sign(home, cluster, ServiceTicket(namespace=namespace, peer=peer, until_s=expiry_s(now_s)))


def check(
    data: bytes,
    *,
    cluster: ClusterId,
    me: PeerId,
    now_s: float,
    members: Collection[PeerId],
    homes: Callable[[NamespaceId], Collection[PeerId]],
    holders: Callable[[NamespaceId, float], Collection[bytes]] = lambda namespace, now_s: (),
) -> tuple[PeerId, ServiceOpen | AddressOpen]:
    """Returns the member that asks, which has a ticket of its own, and what it asks for.

    Raises Forbidden, SignatureInvalid, WireInvalid.

    ``homes`` gives the home nodes of a namespace, as this node's own reading of the chain has them.
    ``holders`` gives the nodes that the committee confirms at a time. Their tickets do not matter.
    """
    signed = decode(data, Signed, max_bytes=OPEN_MAX_BYTES)
    request = decode_one_of(signed.body, ServiceOpen, AddressOpen)
    assert isinstance(request, ServiceOpen | AddressOpen)
    verify_signature(signed.signature, cluster, request, by=PeerId(signed.signer))
    ticket = open_signed(request.ticket, cluster, ServiceTicket)
    if PeerId(signed.signer) not in members:
        raise Forbidden("the requesting node is not a member")
    if request.to != me or abs(now_s - request.at_s) > CLOCKS_S:
        raise Forbidden("it was signed for another node, or at another time")
    if signed.signer in holders(request.namespace, now_s):
        return PeerId(signed.signer), request
    if PeerId(request.ticket.signer) not in homes(ticket.namespace):
        raise Forbidden("the ticket's signer is not a home node of its namespace")
    if ticket.peer != signed.signer or ticket.namespace != request.namespace or ticket.until_s < now_s:
        raise Forbidden("the ticket is for another node or namespace, or has expired")
    return PeerId(signed.signer), request
