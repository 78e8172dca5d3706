"""Approves a joiner whose six words a member has heard, for `veil approve` and the console."""

import asyncio
from functools import partial
from pathlib import Path
from typing import NamedTuple

from veil.base.types import Address, Obj, rfc3339
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.organisations.council import Council, Invitation, council_of
from veil.cluster.chain.organisations.requests import JoinKind
from veil.cluster.members_chain.checkpoint import Checkpoint, checkpoint_at
from veil.cluster.members_chain.files import ChainFiles
from veil.errors import ConfigInvalid, NotFound, Untrusted
from veil.model.wire.compatibility import CHECKPOINTS
from veil.model.wire.peers.light_client import SOURCES_MAX
from veil.model.wire.policy import least_version_in
from veil.node.founding.answers import OperatorAnswers
from veil.node.founding.words import parse_words, six_words

GAINS = {
    "organisation": "a vote, can run other members' workloads, and may get a share of the keys",
    "node": "no vote of its own, and can run other members' workloads",
    "small organisation": "no vote, validator or key share. It has a namespace, and can run other members' workloads",
    "witness": "no vote and no workloads. It validates the chain, and so reads it",
}

MAY_BE_SMALL = (JoinKind.SMALL, JoinKind.NODE)
"""The chain does not say whether a further node is invited as a small member."""


class OwnCluster(NamedTuple):
    """Holds a member's access to its cluster. ``genesis`` is the digest of the members' chain; empty on an outside chain."""

    answers: OperatorAnswers
    chain: RegistryChain
    council: Council
    genesis: bytes
    directory: Path

    async def checkpoint(self, ticket: Address) -> Checkpoint | None:
        """Returns the block that opened an invitation, as this machine has it. None where the words cover no block."""
        if not self.genesis or not CHECKPOINTS.is_in(least_version_in(await self.chain.get_policy())):
            return None
        return await checkpoint_at(self.directory, await self.council.invited_at(ticket))

    async def seats(self) -> tuple[bytes, ...]:
        """Returns the seats through which a small member reads the members' chain; none on an outside chain."""
        rows = await self.council.organisations() if self.genesis else ()
        return tuple(row.seat for row in rows if row.has_vote)[:SOURCES_MAX]


async def cluster_at(directory: Path, answers: OperatorAnswers, chain: RegistryChain) -> OwnCluster:
    """Finds the council and the genesis of the member in ``directory``. Raises ConfigInvalid, ChainUnavailable."""
    if (council := await council_of(chain)) is None:
        raise ConfigInvalid("an administrator runs this registry", hint="admit nodes with `veil node approve`")
    return OwnCluster(
        answers, chain, council, ChainFiles(directory).read_genesis().digest if answers.runs_chain else b"", directory
    )


def invitation_fields(one: Invitation) -> Obj:
    """Returns an invitation's fields without the six words, because an approver has to hear those from the joiner."""
    return {
        "name": one.name,
        "kind": str(one.kind),
        "state": str(one.status),
        "address": one.request.host if one.request else "",
        "approvals": len(one.approvals),
        "needed": one.needed,
        "expires": rfc3339(one.expiry_s),
    }


async def requests_of(council: Council, name: str) -> list[Invitation]:
    """Returns the open invitations of ``name`` with which a machine has asked. Raises NotFound if there is none."""
    invitations = [invitation for invitation in await council.invitations() if invitation.name == name]
    if join_requests := [invitation for invitation in invitations if invitation.request]:
        return join_requests
    if invitations:
        raise NotFound(f"{name} has not asked yet", hint="they run `veil join` first, which prints the words")
    raise NotFound(f"no invitation of {name} is open", hint="`veil status` shows the members, and who is invited")


async def approve_heard(cluster: OwnCluster, asking: list[Invitation], words: str) -> Obj:
    """Votes for the request that has these words, and returns its fields after that. Raises InvalidInput, Untrusted."""
    heard_words = parse_words(words)
    name = asking[0].name
    words_for = partial(six_words, cluster.answers.charter, cluster.genesis, cluster.chain.deploy_block)
    for invitation in asking:
        checkpoint = None
        right_words = []
        if invitation.kind is not JoinKind.SMALL:
            checkpoint = await cluster.checkpoint(invitation.ticket)
            right_words.append(await asyncio.to_thread(words_for, invitation.digest, checkpoint))
        if invitation.kind in MAY_BE_SMALL:
            right_words.append(await asyncio.to_thread(words_for, invitation.digest, seats=await cluster.seats()))
        if heard_words in right_words:
            return invitation_fields(await cluster.council.approve(invitation.ticket, invitation.digest))
        if checkpoint and await asyncio.to_thread(words_for, invitation.digest, None) == heard_words:
            raise Untrusted(
                f"the line of {name} names no block of the chain, so nothing was approved",
                hint=f"its inviter runs `veil invite {name} --revoke`, and invites again with Veil {CHECKPOINTS.version}",
            )
    may_be_small = any(invitation.kind in MAY_BE_SMALL for invitation in asking)
    causes = "stolen or forged, or names seats that have changed since" if may_be_small else "stolen or forged"
    raise Untrusted(
        f"these are not the words of the request of {name}, so nothing was approved",
        hint=f"if you typed right, the invitation was {causes}: its inviter runs `veil invite {name} --revoke`",
    )
