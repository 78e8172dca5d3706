"""Opens the council of a member's cluster for `veil invite` and `veil approve`, and lists its invitations."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import NamedTuple

import click

from veil.chain.client import RegistryChain
from veil.chain.organisations.council import Council, Invitation, council_of
from veil.cli.output import columns, dump
from veil.cli.registry.administration import registry
from veil.errors import ConfigInvalid
from veil.founding.answers import OperatorAnswers, members_answers
from veil.members_chain.files import ChainFiles
from veil.types import Obj, rfc3339


class OwnCluster(NamedTuple):
    """``genesis`` is the digest of the members' chain; empty on an outside chain."""

    answers: OperatorAnswers
    chain: RegistryChain
    council: Council
    genesis: bytes


@asynccontextmanager
async def own_cluster(directory: Path) -> AsyncIterator[OwnCluster]:
    """Raises ConfigInvalid, ChainUnavailable."""
    answers = members_answers(directory)
    if answers.line is not None and answers.line.kind == "witness":
        raise ConfigInvalid("a witness neither invites nor approves", hint="ask a member organisation")
    async with registry(directory, None) as chain:
        if (council := await council_of(chain)) is None:
            raise ConfigInvalid("an administrator runs this registry", hint="admit nodes with `veil node approve`")
        yield OwnCluster(answers, chain, council, b"" if answers.rpc else ChainFiles(directory).read_genesis().digest)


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


async def print_invitations(directory: Path, output: str) -> None:
    async with own_cluster(directory) as cluster:
        found = [invitation_fields(one) for one in await cluster.council.invitations()]
    if output == "json":
        click.echo(dump({"invitations": found}, "json"))
    elif found:
        click.echo("\n".join(columns([name.upper() for name in found[0]], [list(one.values()) for one in found])))
    else:
        click.echo("no invitation is open", err=True)
