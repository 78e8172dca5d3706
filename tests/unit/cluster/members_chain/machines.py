"""Three machines of a chain: this one, a member whose address it knows, and a stranger."""

from veil.base.identity import Identity
from veil.base.types import Secret
from veil.cluster.members_chain.programs.comet_setup import comet_id

CHAIN = 5
OWN, MEMBER, STRANGER = (Identity(Secret(bytes([number]) * 32)) for number in range(3))
ADDRESSES = {comet_id(MEMBER.peer_id): "member.example:4003"}
