"""Implements `veil namespace rights`, which shows and changes what other accounts may do in a namespace."""

import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base.types import namespace_of
from veil.cli.accounts import EVERY_ACCOUNT, OPERATORS
from veil.cli.registry.administration import (
    directory_option,
    keystore_option,
    output_option,
    print_fields,
    registry,
    registry_read,
)
from veil.cli.registry.transfer import transfer
from veil.client.command_line.groups import CommandGroup

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.records import Right

NAMES = ("edit", "request", "view")
RIGHTS = click.argument("rights", type=click.Choice(NAMES), nargs=-1, required=True)

REVOKING_IN_A_STANDSTILL = (
    "it was not sent: repeat it when blocks come again. Until then, take the account out of the Namespace's spec.editors and "
    "spec.viewers if it is there. Otherwise leave its organisation out of spec.organisations, so that it gets no more keys"
)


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
        from veil.cluster.chain.records import Right, organisation_role, role_address
        from veil.errors import NotFound
        from veil.model.wire.objects import KINDS, object_id

        async with registry_read(directory, None) as (chain, projection):
            namespace_object_id = object_id(namespace, "")
            namespace_row = projection.object(KINDS["Namespace"], namespace_object_id)
            if namespace_row is None:
                raise NotFound(f"there is no namespace {namespace}", hint="see `veil get namespaces`")
            granted_rights = projection.rights_given(namespace_of(namespace_object_id), namespace_row.owner)
            offered = await chain.offered_owner(namespace_of(namespace_object_id))
            owners = {"owner": namespace_row.owner, **({"offeredTo": offered} if offered else {})}
            names = {
                address: row.name
                for row in projection.organisations()
                for address in (row.id, role_address(organisation_role(row.id)))
            }
            organisation_field = (
                {"organisationName": name} if (name := names.get(projection.organisation_of(namespace_row.owner))) else {}
            )
            return {
                "namespace": namespace,
                **owners,
                **organisation_field,
                "rights": {holder: _names(Right(bits)) for holder, bits in granted_rights.items()},
            }

    fields = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields | {"rights": [f"{account} {' '.join(names)}" for account, names in fields["rights"].items()]})


@rights.command(short_help="give rights to an account")
@click.argument("namespace")
@click.argument("accounts", metavar="ACCOUNT", type=OPERATORS)
@RIGHTS
@output_option
@keystore_option
@directory_option
def grant(
    namespace: str,
    accounts: tuple[Address, ...],
    rights: tuple[str, ...],
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Give ACCOUNT rights in NAMESPACE, in addition to those it has. An organisation's name stands for all its present nodes."""
    _show(asyncio.run(_change(namespace, accounts, rights, True, keystore, directory)), output)


@rights.command(short_help="take rights from an account")
@click.argument("namespace")
@click.argument("accounts", metavar="ACCOUNT", type=EVERY_ACCOUNT)
@RIGHTS
@output_option
@keystore_option
@directory_option
def revoke(
    namespace: str,
    accounts: tuple[Address, ...],
    rights: tuple[str, ...],
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Take rights in NAMESPACE from ACCOUNT. An organisation's name stands for all its accounts."""
    _show(asyncio.run(_change(namespace, accounts, rights, False, keystore, directory)), output)


async def _change(
    namespace: str,
    accounts: tuple[Address, ...],
    names: tuple[str, ...],
    is_granted: bool,
    keystore: Path | str | None,
    directory: Path,
) -> dict[str, Any]:
    from veil.cluster.chain.records import Right
    from veil.errors import ChainStands, Conflict
    from veil.model.wire.objects import namespace_id
    from veil.secrecy.objects.names.errors import names_in_errors

    scope = namespace_id(namespace)
    named_rights = Right(sum(Right[name.upper()] for name in set(names)))
    with names_in_errors(namespace):
        async with registry(directory, keystore) as chain:
            owner = await chain.namespace_owner(scope)
            if owner.address in accounts:
                raise Conflict(f"{owner.address} owns {namespace} and may do everything", hint="nothing to give or take")
            for account in accounts:
                old_rights = await chain.rights_of(scope, account)
                new_rights = old_rights | named_rights if is_granted else old_rights & ~named_rights
                if new_rights == old_rights and len(accounts) > 1:
                    continue
                try:
                    await chain.set_access(scope, account, new_rights)
                except ChainStands as error:
                    if is_granted:
                        raise
                    raise ChainStands(error.message, hint=REVOKING_IN_A_STANDSTILL) from error
            held = Right.NONE
            for account in accounts:
                held |= await chain.rights_of(scope, account)
            others = {"otherAccounts": list(accounts[1:])} if accounts[1:] else {}
            return {"namespace": namespace, "account": accounts[0], **others, "rights": _names(held)}


def _names(held_rights: Right) -> list[str]:
    from veil.cluster.chain.records import Right

    return [name for name in NAMES if Right[name.upper()] in held_rights]


def _show(fields: dict[str, Any], output: str) -> None:
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)
