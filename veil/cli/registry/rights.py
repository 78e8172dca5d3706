"""Implements `veil namespace rights`: what the owner of a namespace lets other accounts do in it."""

import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.groups import CommandGroup
from veil.cli.registry.administration import (
    directory_option,
    keystore_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.cli.registry.transfer import transfer
from veil.cli.registry.values import ADDRESS
from veil.types import namespace_of

if TYPE_CHECKING:
    from veil.chain.records import Right
    from veil.types import Address

NAMES = ("edit", "request", "view")
RIGHTS = click.argument("rights", type=click.Choice(NAMES), nargs=-1, required=True)


@click.group(cls=CommandGroup, commands=[transfer], short_help="show and change other accounts' rights")
def rights() -> None:
    """Show and change what other accounts may do in a namespace. Only its owner may change this.

    With `edit` and `request` an account creates, changes and deletes objects; `edit` alone covers only GitSources. With `view`
    the account's own nodes can read what only home nodes see: exact resources, confidential templates, statuses and logs.
    """


@rights.command("list", short_help="show a namespace's owner and rights")
@click.argument("namespace")
@output_option
@directory_option
def list_(namespace: str, output: str, directory: Path) -> None:
    """Show the owner of NAMESPACE and the rights of other accounts."""

    async def read() -> dict[str, Any]:
        from veil.chain.records import Right, organisation_role, role_address
        from veil.errors import NotFound
        from veil.wire.objects import KINDS, object_id

        async with registry_read(directory, None) as (chain, projection):
            where = object_id(namespace, "")
            space = projection.object(KINDS["Namespace"], where)
            if space is None:
                raise NotFound(f"there is no namespace {namespace}", hint="see `veil get namespaces`")
            given = projection.rights_given(namespace_of(where), space.owner)
            offered = await chain.offered_owner(namespace_of(where))
            owners = {"owner": space.owner, **({"offeredTo": offered} if offered else {})}
            names = {
                one: row.name for row in projection.organisations() for one in (row.id, role_address(organisation_role(row.id)))
            }
            named = {"organisationName": name} if (name := names.get(projection.organisation_of(space.owner))) else {}
            return {"namespace": namespace, **owners, **named, "rights": {a: _names(Right(r)) for a, r in given.items()}}

    found = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(found, indent=2))
        return
    print_fields(found | {"rights": [f"{account} {' '.join(names)}" for account, names in found["rights"].items()]})


@rights.command(short_help="give rights to an account")
@click.argument("namespace")
@click.argument("account", type=ADDRESS)
@RIGHTS
@output_option
@keystore_option
@directory_option
def grant(
    namespace: str,
    account: "Address",
    rights: tuple[str, ...],
    output: str,
    keystore: "Path | str | None",
    directory: Path,
) -> None:
    """Give ACCOUNT rights in NAMESPACE, in addition to those it has."""
    _show(asyncio.run(_change(namespace, account, rights, True, keystore, directory)), output)


@rights.command(short_help="take rights from an account")
@click.argument("namespace")
@click.argument("account", type=ADDRESS)
@RIGHTS
@output_option
@keystore_option
@directory_option
def revoke(
    namespace: str,
    account: "Address",
    rights: tuple[str, ...],
    output: str,
    keystore: "Path | str | None",
    directory: Path,
) -> None:
    """Take rights in NAMESPACE from ACCOUNT."""
    _show(asyncio.run(_change(namespace, account, rights, False, keystore, directory)), output)


async def _change(
    namespace: str,
    account: "Address",
    names: tuple[str, ...],
    given: bool,
    keystore: "Path | str | None",
    directory: Path,
) -> dict[str, Any]:
    from veil.chain.records import Right
    from veil.errors import Conflict
    from veil.objects.names.errors import names_in_errors
    from veil.wire.objects import namespace_id

    half, meant = namespace_id(namespace), Right(sum(Right[name.upper()] for name in set(names)))
    with names_in_errors(namespace):
        async with registry(directory, keystore) as chain:
            owner = await chain.namespace_owner(half)
            if owner.address == account:
                raise Conflict(f"{account} owns {namespace} and may do everything", hint="nothing to give or take")
            before = await chain.rights_of(half, account)
            await chain.set_access(half, account, before | meant if given else before & ~meant)
            return {"namespace": namespace, "account": account, "rights": _names(await chain.rights_of(half, account))}


def _names(given: "Right") -> list[str]:
    from veil.chain.records import Right

    return [name for name in NAMES if Right[name.upper()] in given]


def _show(fields: dict[str, Any], output: str) -> None:
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)
