"""Implements `veil organisation`, which shows and changes a cluster's organisations, and lists their open votes."""

import asyncio
import json
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.accounts import ACCOUNT
from veil.cli.registry.administration import (
    change_fields,
    directory_option,
    execute_option,
    keystore_option,
    output_option,
    registry_read,
    show_change,
    tally_fields,
)
from veil.client.command_line.groups import CommandGroup
from veil.client.command_line.output import columns
from veil.errors import ConfigInvalid, NotFound, Untrusted

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain
    from veil.cluster.chain.organisations.council import Council
    from veil.cluster.chain.organisations.vote_words import VoteWords
    from veil.model.store.projection import Projection
    from veil.model.store.rows import NodeRow, OrganisationRow

which_argument = click.argument("which", metavar="ORGANISATION")


@click.group(cls=CommandGroup)
def organisation() -> None:
    """Show and change the cluster's organisations. ORGANISATION is a name, or an id from `veil organisation list`."""


@organisation.command("list", short_help="show the organisations and witnesses")
@output_option
@directory_option
def list_(output: str, directory: Path) -> None:
    """Show the organisations and witnesses, oldest first."""

    async def read() -> list[dict[str, Any]]:
        async with registry_read(directory, None) as (_, projection):
            return [_fields(projection, row) for row in projection.organisations()]

    records = asyncio.run(read())
    rows = [
        (record["name"] or record["id"], record["kind"], len(record["nodes"]), record["seat"], record["validator"], record["key"])
        for record in records
    ]
    table = columns(("ORGANISATION", "KIND", "NODES", "SEAT", "VALIDATOR", "KEY"), rows)
    click.echo(json.dumps(records, indent=2) if output == "json" else "\n".join(table))


@organisation.command(short_help="show and approve what waits for votes")
@click.option("--approve", metavar="ID", help="cast your organisation's vote for this change")
@click.option("--withdraw", metavar="ID", help="take back your organisation's vote for this change")
@output_option
@keystore_option
@directory_option
def votes(approve: str | None, withdraw: str | None, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Show what waits for votes in a founded cluster: who proposes it, how it differs from today, and what it weakens.

    A vote with a line UNREADABLE cannot be approved by its ID. On a terminal, --approve asks first if the vote weakens anything.
    """
    if approve is not None and withdraw is not None:
        raise ConfigInvalid("--approve and --withdraw exclude each other", hint="give one of them")
    if approve is not None:
        asyncio.run(_approve(approve, output, keystore, directory))
        return
    waiting = asyncio.run(_votes(withdraw, keystore, directory))
    if output == "json":
        click.echo(json.dumps([fields for fields, _ in waiting], indent=2))
        return
    for number, (fields, words) in enumerate(waiting):
        count = f"{len(fields['votes'])} of {fields['needed']} votes ({', '.join(fields['votes'])})"
        click.echo("\n" * bool(number) + "\n  ".join([f"{fields['id']}: {count}. {fields['proposer']} proposes:", *words.lines]))
    if waiting:
        click.echo("to agree: `veil organisation votes --approve ID`", err=True)
    else:
        click.echo("no call waits for votes")


async def _council(chain: RegistryChain) -> Council:
    from veil.cluster.chain.organisations.council import council_of

    if (council := await council_of(chain)) is None:
        raise NotFound("an administrator runs this registry, so nothing is voted on", hint="see `veil registry status`")
    return council


async def _votes(withdraw: str | None, keystore: Path | str | None, directory: Path) -> list[tuple[dict[str, Any], VoteWords]]:
    from veil.cluster.chain.organisations.council import vote_id
    from veil.node.founding.votes import vote_reader

    async with registry_read(directory, keystore) as (chain, projection):
        council = await _council(chain)
        if withdraw is not None:
            withdrawn = next((tally for tally in await council.tallies() if vote_id(tally.call) == withdraw), None)
            if withdrawn is None:
                raise NotFound(f"no call with the id {withdraw} waits for votes", hint="see `veil organisation votes`")
            await council.withdraw_vote(withdrawn.call)
        rows = await council.organisations()
        reader = vote_reader(chain, projection, directory)
        waiting = []
        for tally in await council.tallies():
            words = await reader.words(tally.call)
            proposer = next((row.display_name for row in rows if row.id == tally.proposer), "")
            waiting.append((tally_fields(tally, rows, words) | {"proposer": proposer}, words))
        return waiting


async def _approve(wanted_id: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Prints a vote's words, and then votes for the very bytes that they come from."""
    from veil.node.founding.votes import vote_reader

    async with registry_read(directory, keystore) as (chain, projection):
        council = await _council(chain)
        tally = await council.waiting(wanted_id)
        words = await vote_reader(chain, projection, directory).words(tally.call)
        if words.unreadable:
            raise Untrusted(
                f"the vote {wanted_id} is UNREADABLE, so nothing was approved: {'; '.join(words.unreadable)}",
                hint="if you agree, ask its proposer for the command and run that; a later release may also read it",
            )
        click.echo("\n  ".join([f"the vote {wanted_id}:", *words.lines]), err=True)
        if words.weakens and sys.stdin.isatty():
            click.confirm("Approve it, with what it weakens?", abort=True, err=True)
        tally = await council.vote(tally.call, in_round=tally.round)
        if output == "json":
            state = "Voted" if tally.made is None else "Done"
            click.echo(json.dumps([{"state": state, **tally_fields(tally, projection.organisations(), words)}], indent=2))
        elif tally.made is None:
            click.echo(f"{len(tally.votes)} of {tally.needed} votes: nothing has changed yet")
        else:
            click.echo("the vote has passed")


@organisation.command(short_help="remove an organisation and its nodes")
@which_argument
@output_option
@keystore_option
@directory_option
def expel(which: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Remove ORGANISATION with its nodes, validator, votes and invitations. Its nodes' replicas start elsewhere.

    In a founded cluster this is a vote, and more than half of all organisations must cast it. All nodes then end the replicas of
    its namespaces, and keep their claims' data. Elsewhere an administrator does it, and its workloads go on.
    """

    async def act() -> dict[str, Any]:
        async with _changing(which, keystore, directory) as (chain, _, row):
            await chain.expel(row.id)
            return {"organisation": row.display_name, "state": "Expelled"}

    show_change(asyncio.run(act()), output)


@organisation.command(short_help="take your organisation out of the cluster")
@which_argument
@output_option
@keystore_option
@directory_option
def leave(which: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Take ORGANISATION and all its nodes out of a founded cluster at once. Its key signs.

    Delete or transfer its namespaces and drain its nodes first: it cannot do so afterwards, and its workloads end.
    """

    async def act() -> dict[str, Any]:
        async with _changing(which, keystore, directory) as (chain, _, row):
            await chain.leave_cluster(row.id)
            return {"organisation": row.display_name, "state": "Left"}

    show_change(asyncio.run(act()), output)


@organisation.command(short_help="give an organisation a name")
@which_argument
@click.argument("name")
@output_option
@keystore_option
@directory_option
def rename(which: str, name: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Call ORGANISATION by NAME from now on. Its key, an administrator or a majority may do this."""

    async def act() -> dict[str, Any]:
        async with _changing(which, keystore, directory) as (chain, _, row):
            await chain.rename_organisation(row.id, name)
            return {"organisation": name, "state": "Done"}

    show_change(asyncio.run(act()), output)


@organisation.command("set-key", short_help="replace an organisation's key")
@which_argument
@click.argument("account", type=ACCOUNT)
@click.option("--timelock", is_flag=True, help="offer it as the registry's timelock, after its delay: for a lost key")
@execute_option
@output_option
@keystore_option
@directory_option
def set_key(
    which: str, account: Address, timelock: bool, execute: bool, output: str, keystore: Path | str | None, directory: Path
) -> None:
    """Make ACCOUNT the key of ORGANISATION. The present key offers it, and ACCOUNT accepts with the same command.

    Naming the present key withdraws an offer.
    """
    from veil.cluster.chain.governance.upgrades import call_by_timelock
    from veil.cluster.chain.organisations.records import read_organisations

    if execute and not timelock:
        raise ConfigInvalid("--execute needs --timelock", hint="add it, or leave out --execute")

    async def act() -> dict[str, Any]:
        async with _changing(which, keystore, directory) as (chain, _, row):
            if timelock:
                call = chain.encode("setOrganisationKey", row.id, account)
                operation = await call_by_timelock(chain, call, f"offer of the key of {row.display_name}", execute=execute)
                if not execute:
                    return {"organisation": row.display_name, **change_fields(operation, False)}
            else:
                await chain.set_organisation_key(row.id, account)
            key = next((other.key for other in await read_organisations(chain) if other.id == row.id), row.key)
            return {"organisation": row.display_name, "key": key, "state": "Done" if key == account else "Offered"}

    show_change(fields := asyncio.run(act()), output)
    if fields["state"] == "Offered":
        click.echo(f"to accept it, sign with the new key: `veil organisation set-key {which} {account} --keystore …`", err=True)


@organisation.command("set-seat", short_help="move an organisation's seat")
@which_argument
@click.argument("node")
@output_option
@keystore_option
@directory_option
def set_seat(which: str, node: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Give the seat of ORGANISATION to its NODE, a name or a peer ID. Its key signs.

    In a founded cluster the seat may hold the organisation's key share, and its account may cast the vote.
    """
    from veil.base.identity import peer_id_text

    async def act() -> dict[str, Any]:
        async with _changing(which, keystore, directory) as (chain, nodes, row):
            seat = next((member for member in nodes if node in (member.name, peer_id_text(member.peer))), None)
            if seat is None:
                raise NotFound(f"{row.display_name} has no member node {node}", hint="see `veil organisation list -o json`")
            await chain.set_seat(row.id, seat.peer)
            return {"organisation": row.display_name, "seat": seat.name, "state": "Done"}

    show_change(asyncio.run(act()), output)


@asynccontextmanager
async def _changing(
    which: str, keystore: Path | str | None, directory: Path
) -> AsyncIterator[tuple[RegistryChain, list[NodeRow], OrganisationRow]]:
    """Opens the registry, and finds the organisation with its nodes. First it makes sure that the registry stores its record."""
    async with registry_read(directory, keystore) as (chain, projection):
        row = next(
            (other for other in projection.organisations() if which.lower() in (other.display_name, other.id.lower())), None
        )
        if row is None:
            raise NotFound(f"there is no organisation {which}", hint="see `veil organisation list`")
        nodes = _nodes(projection, row)
        await chain.record_nodes(row.id, [node.peer for node in nodes])
        yield chain, nodes, row


def _nodes(projection: Projection, row: OrganisationRow) -> list[NodeRow]:
    return [node for node in projection.members().values() if node.organisation == row.id]


def _fields(projection: Projection, row: OrganisationRow) -> dict[str, Any]:
    nodes = _nodes(projection, row)
    return {
        "name": row.name,
        "id": row.id,
        "kind": "witness" if row.witness else "small organisation" if row.is_small else "organisation",
        "key": row.key,
        **({"offeredKey": row.offered_key} if row.offered_key else {}),
        "seat": next((node.name for node in nodes if node.peer == row.seat), ""),
        "nodes": [node.name for node in nodes],
        "validator": bool(row.validator),
    }
