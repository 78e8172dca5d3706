"""Implements `veil approve`: a member votes for a joiner whose six words it has heard."""

from pathlib import Path

import click

from veil.base.types import Obj
from veil.cli.founding.questions import answer, directory_option
from veil.cli.founding.running import file_errors, run_interruptibly
from veil.cli.registry.administration import output_option
from veil.client.command_line.examples import examples
from veil.client.command_line.output import dump, progress


@click.command(epilog=examples({"approve, and type the words as you hear them": "veil approve lab"}))
@click.argument("name", required=False)
@click.option("--words", help="the six words that the joiner reads out")
@directory_option
@output_option
@file_errors()
def approve(name: str | None, words: str | None, directory: Path, output: str) -> None:
    """Approve the request of NAME to join. Without NAME, list the open invitations.

    Get the six words from a person whom you know, by telephone and never by mail. More than half of the organisations have to
    approve an organisation or a witness. You admit your own machines alone.
    """
    from veil.cli.founding.council import print_invitations

    if name is None:
        if words:
            raise click.UsageError("--words needs the NAME of the joiner.")
        run_interruptibly(print_invitations(directory, output))
        return
    fields = run_interruptibly(_approve(directory, name, words))
    if output == "json":
        click.echo(dump(fields, "json"))
    elif fields["state"] == "Admitted":
        click.echo(f"the words match, and {name} is admitted: tell them so")
    else:
        click.echo(
            f"the words match: {fields['approvals']} of {fields['needed']} approvals. Other members run `veil approve {name}`"
        )


async def _approve(directory: Path, name: str, words: str | None) -> Obj:
    from veil.cli.founding.council import own_cluster
    from veil.cluster.chain.organisations.requests import NO_HOST
    from veil.node.founding.approval import GAINS, approve_heard, invitation_fields, requests_of

    async with own_cluster(directory) as cluster:
        join_requests = await requests_of(cluster.council, name)
        for fields in map(invitation_fields, join_requests):
            origin = "a machine that only dials out" if fields["address"] == NO_HOST else fields["address"]
            click.echo(f"the {fields['kind']} {name} asks from {origin}. It gets {GAINS[fields['kind']]}", err=True)
        heard_words = answer(words, "--words", "The six words that the joiner reads out")
        with progress(f"approving {name}"):
            return await approve_heard(cluster, join_requests, heard_words)
