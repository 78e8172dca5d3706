"""Implements `veil namespace rights transfer`, which offers a namespace to a new owner, or accepts it."""

import asyncio
import shlex
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base.types import NamespaceId
from veil.cli.accounts import OWNER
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

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain


@dataclass(frozen=True, slots=True)
class _Transfer:
    """Names a namespace and its new owner: an account, or a ``role`` with the address that stands for it."""

    namespace: str
    owner: Address
    role: str | None

    @property
    def where(self) -> NamespaceId:
        from veil.model.wire.objects import namespace_id

        return namespace_id(self.namespace)

    @property
    def accepting(self) -> str:
        """Returns the command that accepts the offer."""
        new_owner = f"--role {shlex.quote(self.role)}" if self.role else self.owner
        return f"veil namespace rights transfer {self.namespace} {new_owner}"


@click.command(short_help="offer or accept a namespace")
@click.argument("namespace")
@click.argument("account", type=OWNER, required=False)
@click.option("--role", help="make the holders of this registry role the owners")
@accept_option
@click.option("--timelock", is_flag=True, help="offer or accept as the registry's timelock, after its delay")
@execute_option
@allow_unused_option
@output_option
@keystore_option
@directory_option
def transfer(namespace: str, account: Address | None, role: str | None, output: str, **how: Any) -> None:
    """Offer NAMESPACE to ACCOUNT or to a role. The new owner accepts with the same command, signed with its own key.

    All rights that you granted then end, and you cannot undo it. Until then, naming the present owner withdraws the offer.
    """
    from veil.cluster.chain.records import role_address, role_id
    from veil.errors import ConfigInvalid
    from veil.secrecy.objects.names.errors import names_in_errors

    if (account is None) == (not role):
        raise ConfigInvalid("name exactly one new owner", hint="name an account, or a role with --role")
    request = _Transfer(namespace, account or role_address(role_id(role or "")), role)
    with names_in_errors(namespace):
        fields = asyncio.run(_transfer(request, **how))
    show_change(fields, output)
    if fields["state"] == "Offered" and output != "json":
        click.echo(
            f"this is only an offer. {f'A holder of {role}' if role else account} accepts it: `{request.accepting}`\n"
            "a multisig adds --print-call --from ITS_ADDRESS, and the registry's timelock --timelock",
            err=True,
        )


async def _transfer(
    request: _Transfer,
    *,
    accept_with: Path | str | None,
    timelock: bool,
    execute: bool,
    keystore: Path | str | None,
    directory: Path,
) -> dict[str, Any]:
    from veil.cluster.chain.organisations.accounts import role_at

    check_accept_with(accept_with, is_scheduled=timelock and not execute)
    async with registry(directory, keystore) as chain:
        if request.role is None:
            request = replace(request, role=await role_at(chain, request.owner))
        old_owner = await chain.namespace_owner(request.where)
        withdraws = old_owner.address == request.owner and await chain.offered_owner(request.where) is not None
        if not (request.role or execute or await chain.asks_consent()):
            await check_used(chain.endpoints, request.owner)
        await announce(chain, request.owner, request.accepting)
        scheduled = {}
        if timelock or execute:
            scheduled = await _by_timelock(chain, request, execute)
        else:
            await _send(chain, request)
        if accept_with is not None and await chain.offered_owner(request.where) == request.owner:
            async with registry(directory, accept_with) as new_owner_chain:
                await _send(new_owner_chain, request)
        owner = await chain.namespace_owner(request.where)
        offered = await chain.offered_owner(request.where)
    state = {"state": "Offered", "offeredTo": offered} if offered else {"state": "Withdrawn" if withdraws else "Done"}
    role = {"role": request.role} if request.role else {}
    return {"namespace": request.namespace, "owner": owner.address, **role, **(scheduled or state)}


async def _send(chain: RegistryChain, request: _Transfer) -> None:
    from veil.cluster.chain.records import role_id

    if request.role:
        await chain.set_namespace_owner_role(request.where, role_id(request.role))
    else:
        await chain.set_namespace_owner(request.where, request.owner)


async def _by_timelock(chain: RegistryChain, request: _Transfer, execute: bool) -> dict[str, str]:
    """Schedules the call and returns its fields, or executes it and returns none."""
    from veil.cluster.chain.governance.upgrades import call_by_timelock
    from veil.cluster.chain.records import role_id

    if request.role:
        call = chain.encode("setNamespaceOwnerRole", request.where, role_id(request.role))
    else:
        call = chain.encode("setNamespaceOwner", request.where, request.owner)
    operation = await call_by_timelock(chain, call, f"transfer of {request.namespace}", execute=execute)
    return {} if execute else change_fields(operation, executed=False)
