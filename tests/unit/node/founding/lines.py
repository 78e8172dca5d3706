"""An invitation for tests."""

from veil.base.identity import Identity
from veil.cluster.chain.organisations.requests import JoinKind, JoinRequest, sign_request
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.node.founding.invitation import Charter, InvitationLine

CHARTER = Charter(cluster="research", plan="small", founders=3)
LINE = InvitationLine(
    charter=CHARTER,
    name="lab",
    kind=JoinKind.ORGANISATION,
    chain_id=2**47,
    registry="0x" + "11" * 20,
    block=7,
    genesis=b"g" * 32,
    host="127.0.0.1",
    certificate=b"c" * 32,
    ticket_key=b"t" * 32,
    expiry_s=2**35,
)


async def request_for(line: InvitationLine) -> JoinRequest:
    keys = {"ticket": line.ticket, "identity": Identity.generate(), "account": LocalSigner.generate()}
    return await sign_request(line.terms, host="192.0.2.1", **keys)
