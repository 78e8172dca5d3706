"""Implements `veil namespace rights transfer`: offering a namespace to a new owner, and accepting it."""

import asyncio
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.registry.administration import (
    allow_unused_option,
    change_fields,
    check_used,
    directory_option,
    execute_option,
    keystore_option,
    output_option,
    registry,
    show_change,
)
from veil.cli.registry.offers import accept_option, announce, check_accept_with
from veil.cli.registry.values import ADDRESS
from veil.types import NamespaceId

if TYPE_CHECKING:
    from veil.chain.client import RegistryChain
    from veil.types import Address


@dataclass(frozen=True, slots=True)
class _Transfer:
    """Names a namespace and its new owner: an account, or a ``role`` with the address that stands for it."""

    namespace: str
    owner: "Address"
    role: str | None

    @property
    def where(self) -> NamespaceId:
        from veil.wire.objects import namespace_id

        return namespace_id(self.namespace)

    @property
    def accepting(self) -> str:
        """Returns the command that accepts the offer."""
        named = f"--role {shlex.quote(self.role)}" if self.role else self.owner
        return f"veil namespace rights transfer {self.namespace} {named}"


@click.command(short_help="offer or accept a namespace")
@click.argument("namespace")
@click.argument("account", type=ADDRESS, required=False)
@click.option("--role", help="make the holders of this registry role the owners")
@accept_option
@click.option("--timelock", is_flag=True, help="offer or accept as the registry's timelock, after its delay")
@execute_option
@allow_unused_option
@output_option
@keystore_option
@directory_option
def transfer(namespace: str, account: "Address | None", role: str | None, output: str, **how: Any) -> None:
    """Offer NAMESPACE to ACCOUNT or to a role. The new owner accepts with the same command, signed with its own key.

    All rights that you granted then end, and you cannot undo it. Until then, naming the present owner withdraws the offer.
    """
    from veil.chain.records import role_address, role_id
    from veil.errors import ConfigInvalid
    from veil.objects.names.errors import names_in_errors

    if (account is None) == (not role):
        raise ConfigInvalid("name exactly one new owner", hint="name an account, or a role with --role")
    wanted = _Transfer(namespace, account or role_address(role_id(role or "")), role)
    with names_in_errors(namespace):
        fields = asyncio.run(_transfer(wanted, **how))
    show_change(fields, output)
    if fields["state"] == "Offered" and output != "json":
        click.echo(
            f"this is only an offer. {f'A holder of {role}' if role else account} accepts it: `{wanted.accepting}`\n"
            "a multisig adds --print-call --from ITS_ADDRESS, and the registry's timelock --timelock",
            err=True,
        )


async def _transfer(
    wanted: _Transfer,
    *,
    accept_with: Path | str | None,
    timelock: bool,
    execute: bool,
    keystore: Path | str | None,
    directory: Path,
) -> dict[str, Any]:
    check_accept_with(accept_with, is_scheduled=timelock and not execute)
    async with registry(directory, keystore) as chain:
        before = await chain.namespace_owner(wanted.where)
        withdraws = before.address == wanted.owner and await chain.offered_owner(wanted.where) is not None
        if not (wanted.role or execute or await chain.asks_consent()):
            await check_used(chain.endpoints, wanted.owner)
        await announce(chain, wanted.owner, wanted.accepting)
        scheduled = {}
        if timelock or execute:
            scheduled = await _by_timelock(chain, wanted, execute)
        else:
            await _send(chain, wanted)
        if accept_with is not None and await chain.offered_owner(wanted.where) == wanted.owner:
            async with registry(directory, accept_with) as accepting:
                await _send(accepting, wanted)
        owner, offered = await chain.namespace_owner(wanted.where), await chain.offered_owner(wanted.where)
    state = {"state": "Offered", "offeredTo": offered} if offered else {"state": "Withdrawn" if withdraws else "Done"}
    role = {"role": wanted.role} if wanted.role else {}
    return {"namespace": wanted.namespace, "owner": owner.address, **role, **(scheduled or state)}


async def _send(chain: "RegistryChain", wanted: _Transfer) -> None:
    from veil.chain.records import role_id

    if wanted.role:
        await chain.set_namespace_owner_role(wanted.where, role_id(wanted.role))
    else:
        await chain.set_namespace_owner(wanted.where, wanted.owner)


async def _by_timelock(chain: "RegistryChain", wanted: _Transfer, execute: bool) -> dict[str, str]:
    """Schedules the call and returns its fields, or executes it and returns none."""
    from veil.chain.governance.upgrades import call_by_timelock
    from veil.chain.records import role_id

    if wanted.role:
        call = chain.encode("setNamespaceOwnerRole", wanted.where, role_id(wanted.role))
    else:
        call = chain.encode("setNamespaceOwner", wanted.where, wanted.owner)
    operation = await call_by_timelock(chain, call, f"transfer of {wanted.namespace}", execute=execute)
    return {} if execute else change_fields(operation, executed=False)
