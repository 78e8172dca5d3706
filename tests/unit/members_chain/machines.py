"""Three machines of a chain: this one, a member whose address it knows, and a stranger."""

from veil.identity import Identity
from veil.members_chain.programs.comet_setup import comet_id
from veil.types import Secret

CHAIN = 5
OWN, MEMBER, STRANGER = (Identity(Secret(bytes([number]) * 32)) for number in range(3))
ADDRESSES = {comet_id(MEMBER.peer_id): "member.example:4003"}
