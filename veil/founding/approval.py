"""Approves a joiner whose six words a member has heard, for `veil approve` and the console."""

import asyncio
from pathlib import Path
from typing import NamedTuple

from veil.chain.client import RegistryChain
from veil.chain.organisations.council import Council, Invitation, council_of
from veil.errors import ConfigInvalid, NotFound, Untrusted
from veil.founding.answers import OperatorAnswers
from veil.founding.words import parse_words, six_words
from veil.members_chain.files import ChainFiles
from veil.types import Obj, rfc3339

GAINS = {
    "organisation": "a vote, can run other members' workloads, and may get a share of the keys",
    "node": "no vote of its own, and can run other members' workloads",
    "witness": "no vote and no workloads. It validates the chain, and so reads it",
}


class OwnCluster(NamedTuple):
    """``genesis`` is the digest of the members' chain; empty on an outside chain."""

    answers: OperatorAnswers
    chain: RegistryChain
    council: Council
    genesis: bytes


async def cluster_at(directory: Path, answers: OperatorAnswers, chain: RegistryChain) -> OwnCluster:
    """Raises ConfigInvalid, ChainUnavailable."""
    if (council := await council_of(chain)) is None:
        raise ConfigInvalid("an administrator runs this registry", hint="admit nodes with `veil node approve`")
    return OwnCluster(answers, chain, council, b"" if answers.rpc else ChainFiles(directory).read_genesis().digest)


def invitation_fields(one: Invitation) -> Obj:
    """Leaves the words out: an approver has to hear them from the joiner."""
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
    invited = [one for one in await council.invitations() if one.name == name]
    if asking := [one for one in invited if one.request]:
        return asking
    if invited:
        raise NotFound(f"{name} has not asked yet", hint="they run `veil join` first, which prints the words")
    raise NotFound(f"no invitation of {name} is open", hint="`veil status` shows the members, and who is invited")


async def approve_heard(cluster: OwnCluster, asking: list[Invitation], words: str) -> Obj:
    """Votes for the request that has these words, and returns its fields after that. Raises InvalidInput, Untrusted."""
    (answers, chain, council, genesis), heard, name = cluster, parse_words(words), asking[0].name
    for one in asking:
        if await asyncio.to_thread(six_words, answers.charter, genesis, chain.deploy_block, one.digest) == heard:
            return invitation_fields(await council.approve(one.ticket, one.digest))
    raise Untrusted(
        f"these are not the words of the request of {name}, so nothing was approved",
        hint=f"if you typed right, the invitation was stolen or forged: its inviter runs `veil invite {name} --revoke`",
    )
