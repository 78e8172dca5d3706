"""Implements `veil approve`: a member votes for a joiner whose six words it has heard."""

from pathlib import Path

import click

from veil.cli.examples import examples
from veil.cli.founding.questions import answer, directory_option
from veil.cli.founding.running import file_errors, run_interruptibly
from veil.cli.output import dump, progress
from veil.cli.registry.administration import output_option
from veil.errors import NotFound, Untrusted
from veil.types import Obj

GAINS = {
    "organisation": "a vote, can run other members' workloads, and may get a share of the keys",
    "node": "no vote of its own, and can run other members' workloads",
    "witness": "no vote and no workloads. It validates the chain, and so reads it",
}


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
    from veil.cli.founding.council import invitation_fields, own_cluster
    from veil.founding.words import parse_words, six_words

    async with own_cluster(directory) as (answers, chain, council, genesis):
        invited = [one for one in await council.invitations() if one.name == name]
        if not (asking := [one for one in invited if one.request]):
            if invited:
                raise NotFound(f"{name} has not asked yet", hint="they run `veil join` first, which prints the words")
            raise NotFound(f"no invitation of {name} is open", hint="`veil status` shows the members, and who is invited")
        for one in map(invitation_fields, asking):
            click.echo(f"the {one['kind']} {name} asks from {one['address']}. It gets {GAINS[one['kind']]}", err=True)
        heard = parse_words(answer(words, "--words", "The six words that the joiner reads out"))
        matching = (one for one in asking if six_words(answers.charter, genesis, chain.deploy_block, one.digest) == heard)
        if (meant := next(matching, None)) is None:
            raise Untrusted(
                f"these are not the words of the request of {name}, so nothing was approved",
                hint=f"if you typed right, the invitation was stolen or forged: its inviter runs `veil invite {name} --revoke`",
            )
        with progress(f"approving {name}"):
            return invitation_fields(await council.approve(meant.ticket, meant.digest))
