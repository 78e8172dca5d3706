"""Implements the commands of `veil registry` by which organisations propose what the timelock is to do, and vote on it."""

import asyncio
import json
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base.types import rfc3339
from veil.cli.accounts import ACCOUNT
from veil.cli.registry.administration import (
    allow_unused_option,
    change_fields,
    check_used,
    directory_option,
    keystore_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.cli.registry.timelock import first_block
from veil.cli.registry.values import ADDRESS, CONTENT, DIGEST

if TYPE_CHECKING:
    from veil.base.types import Address, Digest
    from veil.cluster.chain.governance.governor import Proposal


@click.command(short_help="propose a change for a vote")
@click.argument("file", type=CONTENT, required=False)
@click.option("--reason", required=True, help="your reason, which the voters read")
@click.option("--admit", "admitted", type=ACCOUNT, multiple=True, help="an organisation that gets a vote; repeatable")
@click.option("--expel", "expelled", type=ACCOUNT, multiple=True, help="an organisation that loses its vote; repeatable")
@allow_unused_option
@output_option
@keystore_option
@directory_option
def propose(
    file: bytes | None,
    reason: str,
    admitted: tuple[Address, ...],
    expelled: tuple[Address, ...],
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Propose a change for the organisations to vote on.

    FILE is the output of any command run with --print-call --from TIMELOCK.
    """
    from veil.errors import ConfigInvalid

    if file is None and not (admitted or expelled):
        raise ConfigInvalid("what is proposed?", hint="name a file that a command printed with --print-call, or --admit, --expel")

    async def act() -> dict[str, Any]:
        from veil.cluster.chain.governance import votes

        calls = votes.calls_of(file) if file is not None else []
        async with registry(directory, keystore) as chain:
            await check_used(chain.endpoints, *admitted)
            proposal = await votes.propose(chain, first_block(directory), calls, reason, admitted=admitted, expelled=expelled)
            return _describe_proposal(proposal, chain.registry)

    _show(asyncio.run(act()), output)


@click.command(short_help="list proposals and their votes")
@output_option
@directory_option
def proposals(output: str, directory: Path) -> None:
    """List the proposals with their changes, reasons, deadlines and votes."""

    async def read() -> list[dict[str, Any]]:
        from veil.cluster.chain.governance import votes
        from veil.node.founding.votes import vote_reader

        async with registry_read(directory, None) as (chain, projection):
            voters = await votes.voters_contract(chain, first_block(directory))
            reader = replace(vote_reader(chain, projection, directory), voters=voters)
            entries = []
            for proposal, state, tally in await votes.proposals(chain, first_block(directory)):
                words = (await reader.words(*proposal.calls)).fields if state in ("Pending", "Active") else {}
                entries.append({**_describe_proposal(proposal, chain.registry), **words, "state": state, "votes": tally})
            return entries

    entries = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(entries, indent=2))
        return
    for number, entry in enumerate(entries):
        if number:
            click.echo()
        fields = {"UNREADABLE": entry.pop("unreadable", []), **entry, "votes": _votes_text(entry["votes"])}
        print_fields({name: value for name, value in fields.items() if value != []})
    if not entries:
        click.echo("nothing was proposed", err=True)


@click.command(short_help="vote on a proposal")
@click.argument("proposal", type=DIGEST)
@click.argument("choice", type=click.Choice(["for", "against", "abstain"]))
@output_option
@keystore_option
@directory_option
def vote(proposal: Digest, choice: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Vote on PROPOSAL, as `veil registry proposals` names it. You cannot change your vote."""

    async def act() -> dict[str, int]:
        from veil.cluster.chain.governance import votes

        async with registry(directory, keystore) as chain:
            return await votes.vote(chain, first_block(directory), proposal, choice)

    tally = asyncio.run(act())
    _show({"proposal": proposal.hex(), "votes": tally if output == "json" else _votes_text(tally)}, output)


@click.command(short_help="send an accepted proposal to the timelock")
@click.argument("proposal", type=DIGEST)
@output_option
@keystore_option
@directory_option
def schedule(proposal: Digest, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Send an accepted PROPOSAL to the timelock. Any account may do this. After the delay, run `veil registry execute`.

    A proposal expires if it is not scheduled within 30 days of its vote, or not executed within 30 days after the delay.
    """

    async def act() -> dict[str, str]:
        from veil.cluster.chain.governance import votes

        async with registry(directory, keystore) as chain:
            return change_fields(await votes.schedule(chain, first_block(directory), proposal), executed=False)

    fields = asyncio.run(act())
    _show(fields, output)
    if output != "json":
        click.echo(f"after the delay, run `veil registry execute {fields['operation']} --dir …`", err=True)


@click.command(short_help="prepare to replace an older Governor")
@click.option("--code", type=ADDRESS, help="check the Governor that another account deployed, instead of deploying one")
@keystore_option
@directory_option
def governor(code: Address | None, keystore: Path | str | None, directory: Path) -> None:
    """Deploy this release's Governor for the same voters, and print the file for `veil registry propose`.

    Any account may do this. Each voter checks the new Governor with --code. Once it is in place, proposals that the old one has
    not executed must be made again.
    """

    async def act() -> tuple[Address, dict[str, Any]]:
        from veil.cluster.chain.governance import votes
        from veil.cluster.chain.governance.unsigned import CallToMake, safe_batch

        async with registry(directory, keystore) as chain:
            new_governor, calls = await votes.replacement(chain, first_block(directory), code)
            return new_governor, safe_batch([CallToMake(call.to, call.data, 0) for call in calls], chain.chain_id, calls[0].to)

    new_governor, batch = asyncio.run(act())
    click.echo(json.dumps(batch, indent=2, ensure_ascii=False))
    click.echo(
        f"{new_governor} is this release's Governor. To vote on it: `veil registry propose FILE --reason … --dir …`", err=True
    )


def _describe_proposal(proposal: Proposal, registry_address: str) -> dict[str, Any]:
    from veil.cluster.chain.governance.timelock_queue import effects

    return {
        "proposal": proposal.id.hex(),
        "does": effects(proposal.calls, registry_address),
        "reason": proposal.words,
        "proposer": proposal.proposer,
        "votesUntil": rfc3339(proposal.ends_at_s),
    }


def _votes_text(votes: dict[str, int]) -> str:
    return ", ".join(f"{count} {choice}" for choice, count in votes.items())


def _show(fields: dict[str, Any], output: str) -> None:
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


VERBS = (propose, proposals, vote, schedule, governor)
