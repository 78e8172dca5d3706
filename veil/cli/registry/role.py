"""Implements `veil registry role`, which shows and changes who holds the registry's roles.

A change to a role that the timelock administers is scheduled, and executed after the delay.
"""

import asyncio
import json
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.accounts import ACCOUNT, NamedAccounts
from veil.cli.registry.administration import (
    allow_unused_option,
    change_fields,
    check_used,
    directory_option,
    execute_option,
    keystore_option,
    output_option,
    print_fields,
    registry,
    show_change,
)
from veil.client.command_line.groups import CommandGroup
from veil.errors import Conflict, NotFound

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain

HOLDER: NamedAccounts[Address | tuple[Address, ...]] = NamedAccounts(lambda accounts: accounts.all, lambda account: account)
"""A name gives all accounts of the organisation, among which :func:`_holder` finds the one that has the role."""


@click.group(cls=CommandGroup, short_help="show, grant and revoke roles")
def role() -> None:
    """Show, grant and revoke the registry's roles.

    ROLE is a built-in role such as NODE_ADMIN or POLICY_ADMIN, or a name of your own, such as a team's.
    """


@role.command("list", short_help="list the roles and their holders")
@output_option
@directory_option
def list_(output: str, directory: Path) -> None:
    """Show who holds each role, and which role administers it."""

    async def read() -> dict[str, Any]:
        from veil.cluster.chain.governance.upgrades import role_admin, role_holders

        async with registry(directory, None) as chain:
            holders = await role_holders(chain)
            return {name: {"holders": holders[name], "admin": await role_admin(chain, name)} for name in sorted(holders)}

    roles = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(roles, indent=2))
        return
    print_fields({f"{name} (by {entry['admin']})": entry["holders"] for name, entry in roles.items()})


@role.command(short_help="give a role to an account")
@click.argument("name", metavar="ROLE")
@click.argument("account", type=ACCOUNT)
@allow_unused_option
@execute_option
@output_option
@keystore_option
@directory_option
def grant(name: str, account: Address, execute: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Give ROLE to ACCOUNT. An administrator of that role may do this, or the timelock. In a founded cluster it is a vote."""
    show_change(asyncio.run(_change(name, account, True, execute, keystore, directory)), output)


@role.command(short_help="take a role from an account")
@click.argument("name", metavar="ROLE")
@click.argument("account", type=HOLDER)
@execute_option
@output_option
@keystore_option
@directory_option
def revoke(
    name: str,
    account: Address | tuple[Address, ...],
    execute: bool,
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Take ROLE from ACCOUNT. An administrator of that role may do this, or the timelock. In a founded cluster it is a vote.

    An organisation's name stands for its one account that holds ROLE.
    """
    show_change(asyncio.run(_change(name, account, False, execute, keystore, directory)), output)


async def _holder(chain: RegistryChain, name: str, accounts: tuple[Address, ...]) -> Address:
    """Returns the only one of ``accounts`` that holds the role. Raises NotFound, Conflict."""
    from veil.cluster.chain.events.history import read_registry
    from veil.cluster.chain.records import role_id

    with closing(await read_registry(chain)) as projection:
        holders = [holder for holder in projection.roles().get(role_id(name), []) if holder in accounts]
    if not holders:
        raise NotFound(f"no account of that organisation holds {name}", hint="see `veil registry role list`")
    if len(holders) > 1:
        raise Conflict(f"several accounts of that organisation hold {name}: {', '.join(holders)}", hint="revoke it from each")
    return holders[0]


async def _change(
    name: str, account: Address | tuple[Address, ...], held: bool, execute: bool, keystore: Path | str | None, directory: Path
) -> dict[str, Any]:
    from veil.cluster.chain.governance.upgrades import change_role

    async with registry(directory, keystore) as chain:
        if isinstance(account, tuple):
            account = await _holder(chain, name, account)
        if held and not execute:
            await check_used(chain.endpoints, account)
        operation = await change_role(chain, name, account, held=held, execute=execute)
        return {
            "role": name,
            "account": account,
            "held": await chain.has_role(name, account),
            **change_fields(operation, execute),
        }


@role.command("set-admin", short_help="choose which role administers a role")
@click.argument("name", metavar="ROLE")
@click.argument("admin_role", metavar="ADMIN_ROLE")
@execute_option
@output_option
@keystore_option
@directory_option
def set_admin(name: str, admin_role: str, execute: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Let the holders of ADMIN_ROLE grant and revoke ROLE, for example so that a team manages its own members."""

    async def act() -> dict[str, Any]:
        from veil.cluster.chain.governance.upgrades import change_role_admin, role_admin

        async with registry(directory, keystore) as chain:
            operation = await change_role_admin(chain, name, admin_role, execute=execute)
            return {"role": name, "admin": await role_admin(chain, name), **change_fields(operation, execute)}

    show_change(asyncio.run(act()), output)
