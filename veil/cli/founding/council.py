"""Opens the council of a member's cluster for `veil invite` and `veil approve`, and lists its invitations."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import click

from veil.cli.registry.administration import registry
from veil.client.command_line.output import columns, dump
from veil.errors import ConfigInvalid
from veil.node.founding.answers import members_answers
from veil.node.founding.approval import OwnCluster, cluster_at, invitation_fields


@asynccontextmanager
async def own_cluster(directory: Path) -> AsyncIterator[OwnCluster]:
    """Opens the cluster of a member that may invite and approve. Raises ConfigInvalid, ChainUnavailable."""
    answers = members_answers(directory)
    if answers.line is not None and answers.line.kind == "witness":
        raise ConfigInvalid("a witness neither invites nor approves", hint="ask a member organisation")
    if answers.is_small:
        raise ConfigInvalid("a small member neither invites nor approves", hint="run this on a machine that holds a seat")
    async with registry(directory, None) as chain:
        yield await cluster_at(directory, answers, chain)


async def print_invitations(directory: Path, output: str) -> None:
    async with own_cluster(directory) as cluster:
        invitations = [invitation_fields(invitation) for invitation in await cluster.council.invitations()]
    if output == "json":
        click.echo(dump({"invitations": invitations}, "json"))
    elif invitations:
        click.echo(
            "\n".join(columns([name.upper() for name in invitations[0]], [list(fields.values()) for fields in invitations]))
        )
    else:
        click.echo("no invitation is open", err=True)
