"""Three machines of a chain: this one, a member whose address it knows, and a stranger."""

from veil.base.identity import Identity
from veil.base.types import Secret
from veil.cluster.dialling.dialler import dial_directly
from veil.cluster.members_chain.programs.comet_setup import comet_id
from veil.cluster.members_chain.streams import ChainStream, Connect, stream_on

CHAIN = 5
OWN, MEMBER, STRANGER = (Identity(Secret(bytes([number]) * 32)) for number in range(3))
ADDRESSES = {comet_id(MEMBER.peer_id): "member.example:4003"}


def way_to(host: str, port: int) -> Connect:
    async def connect() -> ChainStream:
        return await stream_on(await dial_directly(host, port))

    return connect
