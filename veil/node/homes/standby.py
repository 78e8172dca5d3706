"""A holder whose home nodes are silent asks the committee for the namespace's names, and for its other holders.

It believes only what a threshold of members agrees on. So one lying member can withhold news, but cannot invent any.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Callable

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, PeerId
from veil.errors import VeilError
from veil.model.wire.codec import decode, encode, sha256
from veil.model.wire.peers.services import STANDBY_NAMES, NarrowedNames, StandbyAnswer, StandbyNames, StandbyQuestion
from veil.model.wire.peers.status import StatusRecord
from veil.node.homes.committee import CommitteeLink, alive_among
from veil.node.homes.shared_box import open_box
from veil.node.peers.standby_names import CommitteeView

log = logging.getLogger(__name__)


async def ask_committee(
    link: CommitteeLink,
    records: Callable[[NamespaceId], tuple[StatusRecord, ...]],
    namespace: NamespaceId,
    before: CommitteeView | None,
) -> CommitteeView | None:
    """Returns what the committee says of a namespace; None if too few members answer.

    ``records`` returns the status records of this node's replicas, which prove that it is a holder.
    """
    if (committee := link.committee()) is None:
        return None
    if before:
        digest = before.digest
        names = before.names
    else:
        digest = b""
        names = None
    question = encode(StandbyQuestion(namespace=namespace, records=records(namespace), known=digest))
    replies = await asyncio.gather(*(_ask(link, member, question) for member in alive_among(link.mesh, committee.members)))
    answers = [answer for answer in replies if answer is not None]
    if len(answers) < committee.threshold:
        return None
    if opened := open_box(
        [answer.deposit for answer in answers if answer.deposit], committee.threshold, StandbyNames, NarrowedNames
    ):
        digest = sha256(opened[0])
        names = opened[1]
    votes = Counter(replica for answer in answers for replica in set(answer.replicas))
    return CommitteeView([replica for replica, count in votes.items() if count >= committee.threshold], names, digest)


async def _ask(link: CommitteeLink, member: PeerId, question: bytes) -> StandbyAnswer | None:
    try:
        answer = await link.ask(member, STANDBY_NAMES, question)
        return decode(answer, StandbyAnswer) if answer else None
    except VeilError as error:
        log.debug("%s does not stand in for a home node: %s", peer_id_text(member)[-8:], error.message)
        return None
