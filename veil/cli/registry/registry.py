"""Implements `veil registry`, which deploys a registry, shows its state, and replaces its code."""

import asyncio
import json
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.base import presence
from veil.base.types import rfc3339
from veil.cli.accounts import ACCOUNT
from veil.cli.registry import administration, timelock, votes
from veil.cli.registry.administration import (
    KEYSTORE,
    PATH,
    allow_unused_option,
    check_used,
    directory_option,
    execute_option,
    keystore_option,
    output_option,
    print_fields,
    signer_of,
)
from veil.cli.registry.channel import deploy_channel
from veil.cli.registry.role import role
from veil.cli.registry.values import ACCOUNTS, ADDRESS, ETHER, ether
from veil.cli.released.superseded import old_channel, old_governor, superseded
from veil.client.command_line.groups import CommandGroup
from veil.cluster.chain.governance.time_to_leave import DELAY_S, RESOLVE_PERIOD_S, UNBOND_PERIOD_S, too_short

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain
    from veil.cluster.chain.governance.deploy import Deployment
    from veil.cluster.chain.governance.upgrades import Status


@click.group(cls=CommandGroup)
def registry() -> None:
    """Deploy and govern the registry, the contract that holds a cluster's members, objects and rules."""


for command in (*timelock.VERBS, *votes.VERBS, deploy_channel, role):
    registry.add_command(command)
registry.add_old_name("scheduled", timelock.changes)


class _CallText(click.ParamType[bytes]):
    """Parses a call of the registry as people write it."""

    name = "call"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> bytes:
        from veil.cluster.chain.governance.call_text import written_call

        try:
            return value if isinstance(value, bytes) else written_call(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


# Many arguments: click passes one for each option.
@registry.command(short_help="put a new registry on a chain")
@click.option("--rpc", envvar="VEIL_CHAIN_RPC", required=True, help="Ethereum JSON-RPC endpoints, comma separated")
@click.option("--keystore", type=KEYSTORE, help="the paying account's key: a keystore, a key file or URL#ADDRESS")
@click.option("--passphrase-file", type=PATH, envvar="VEIL_KEYSTORE_PASSPHRASE_FILE", help="a file with the passphrase")
@click.option("--admin", type=ADDRESS, help="the account that approves nodes and sets policy and keys (default: the paying one)")
@click.option("--arbiter", type=ADDRESS, help="the account that decides disputes and slashes stakes (default: the admin)")
@click.option("--guardian", type=ADDRESS, help="the account that may pause the registry (default: the admin)")
@click.option(
    "--proposer",
    "proposers",
    type=ADDRESS,
    multiple=True,
    help="an account that schedules upgrades (default: the admin); repeatable",
)
@click.option("--governor", "voters", type=ACCOUNTS, help="accounts with one vote each, comma separated; replaces --proposer")
@click.option("--delay-s", type=click.IntRange(0), default=DELAY_S, show_default=True, help="the timelock's delay in seconds")
@click.option("--channel", is_flag=True, help="also deploy a state channel, for a chain with slow blocks such as Ethereum")
@click.option("--alone", is_flag=True, help="let one account be arbiter and proposer, if nobody else has a stake in this cluster")
@allow_unused_option
@output_option
def deploy(
    rpc: str,
    keystore: Path | str | None,
    passphrase_file: Path | None,
    admin: Address | None,
    arbiter: Address | None,
    guardian: Address | None,
    proposers: tuple[Address, ...],
    voters: tuple[Address, ...] | None,
    delay_s: int,
    channel: bool,
    alone: bool,
    output: str,
) -> None:
    """Put a new registry on a chain: its code, a proxy, and a timelock. Only the timelock may replace the code and grant roles.

    The admin gets each role for which you name no other account. Organisations that do not trust each other give the roles to a
    multisig and use --print-call. More than ten organisations vote instead: name them with --governor.
    """
    from veil.cluster.chain.endpoints.finality import deepest
    from veil.cluster.chain.governance.deploy import Governance, deploy_governed
    from veil.cluster.channel.contract import channel_creation
    from veil.errors import ConfigInvalid

    endpoints = _endpoints(rpc)
    signer = signer_of(keystore, passphrase_file)
    admin_account = admin or signer.address
    if voters and proposers:
        raise ConfigInvalid("--governor and --proposer exclude each other", hint="leave one out")
    warning = "" if alone or voters else _check_arbiter(arbiter, admin_account, proposers)
    finality = asyncio.run(deepest(endpoints))
    governance = Governance(
        admin=admin_account,
        arbiter=arbiter,
        guardian=guardian or admin_account,
        proposers=proposers or (admin_account,),
        voters=voters or (),
        delay_s=delay_s,
    )
    asyncio.run(_check_accounts(endpoints, [account for account in governance.accounts if account != signer.address]))
    deployment = asyncio.run(
        deploy_governed(
            endpoints,
            signer,
            governance=governance,
            finality="latest" if finality == "latest" else None,
            channel=channel_creation if channel else None,
        )
    )
    _show_deployment(deployment, rpc, finality, output)
    _warn(warning)
    _warn(too_short(delay_s, UNBOND_PERIOD_S, RESOLVE_PERIOD_S))
    _warn("no node has a stake that the channel could take: see `veil policy stake-terms --min-stake`" if channel else "")


def _endpoints(rpc: str) -> list[str]:
    """Reads ``--rpc`` as a node reads VEIL_CHAIN_RPC. Raises ConfigInvalid."""
    from veil.base.settings.values import urls
    from veil.errors import ConfigInvalid

    with suppress(ValueError):
        if parsed_urls := urls(rpc):
            return list(parsed_urls)
    raise ConfigInvalid("--rpc needs URLs that begin with http:// or https://", hint="for example http://127.0.0.1:8545")


async def _check_accounts(rpc: list[str], accounts: list[Address]) -> None:
    from veil.cluster.chain.endpoints.failover import Endpoints
    from veil.cluster.chain.governance.deploy import NOWHERE

    endpoints = Endpoints(rpc, registry=NOWHERE)
    try:
        await check_used(endpoints, *accounts)
    finally:
        await endpoints.close()


def _check_arbiter(arbiter: Address | None, admin: Address, proposers: tuple[Address, ...]) -> str:
    """Returns a warning if one account is both arbiter and proposer; else an empty text.

    Raises ConfigInvalid instead if --arbiter named that account.
    """
    from veil.errors import ConfigInvalid

    effective_arbiter = arbiter or admin
    if effective_arbiter not in (proposers or (admin,)):
        return ""
    text = f"{effective_arbiter} is arbiter and proposer: it alone can take every stake, and pay it out to itself"
    if arbiter is not None:
        raise ConfigInvalid(text, hint="name different accounts; if nobody else has a stake in this cluster, add --alone")
    return f"{text}. Name others with --arbiter and --proposer, or say --alone if nobody else has a stake in this cluster"


def _warn(text: str) -> None:
    if text:
        click.echo(f"warning: {text}", err=True)


def _show_deployment(deployment: Deployment, rpc: str, finality: str, output: str) -> None:
    fields = {
        "registry": deployment.registry,
        "block": deployment.block,
        "implementation": deployment.implementation,
        "timelock": deployment.timelock,
        "finality": finality,
        **({"governor": deployment.governor} if deployment.governor is not None else {}),
        **({"channel": deployment.channel} if deployment.channel is not None else {}),
    }
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    click.echo("in each node's node.env:", err=True)
    click.echo(
        f"VEIL_CHAIN_RPC={rpc}\nVEIL_CONTRACT_ADDRESS={deployment.registry}\nVEIL_CONTRACT_BLOCK={deployment.block}", err=True
    )
    if finality == "latest":  # not what a node waits for by default, and the chain has nothing else
        click.echo("VEIL_FINALITY=latest", err=True)


@registry.command(short_help="show the registry's code, roles and state")
@output_option
@directory_option
def status(output: str, directory: Path) -> None:
    """Show the registry's code, the holders of each role, and whether it is paused.

    codeOfThisRelease lists the contracts whose code on the chain matches this release byte for byte. implementationOfRelease
    names the earlier release whose code a registry still runs.

    In a founded cluster, founding is Released if a release's `veil found` made the contracts, else Altered or NotChecked.
    With Released, timelockCalls lists what the timelock has made or scheduled since.
    """
    from veil.base.settings.loading import load_settings
    from veil.cluster.chain.governance import upgrades

    async def read() -> tuple[RegistryChain, Status, dict[str, Any]]:
        async with administration.registry(directory, None) as chain:
            state = await upgrades.status(chain, load_settings(directory).contract_block)
            return chain, state, await _channel_fields(chain, state) | await _founding_fields(chain, state, directory)

    chain, state, further_fields = asyncio.run(read())
    if state.timelock is not None:
        _warn(too_short(state.delay_s, state.terms.unbond_period_s, state.terms.resolve_period_s))
    if state.governor is not None and "governor" not in state.released:
        _warn(str(old_governor(state.governor)))
    fields: dict[str, Any] = {
        "registry": chain.registry,
        "implementation": state.implementation,
        "extension": state.administration,
        "timelock": state.timelock,
        "delaySeconds": state.delay_s,
        "unbondPeriodSeconds": state.terms.unbond_period_s,
        "resolvePeriodSeconds": state.terms.resolve_period_s,
        "paused": state.paused,
        "resourceVersion": state.rv,
        "members": state.members,
        "downSigners": state.down_signers,
        "roles": state.roles,
        "timelockRoles": state.timelock_roles,
        **({"governor": state.governor, "voters": list(state.voters)} if state.governor is not None else {}),
        **({"council": state.council} if state.council is not None else {}),
        "codeOfThisRelease": state.released,
        **further_fields,
        **({"implementationOfRelease": state.earlier_release} if state.earlier_release else {}),
        "endpointComplaints": chain.endpoints.complaints,
    }
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    if not state.has_stakes:
        del fields["unbondPeriodSeconds"], fields["resolvePeriodSeconds"]
    for name, holders in (("roles", state.roles), ("timelockRoles", state.timelock_roles)):
        fields[name] = [f"{role} {account}" for role, accounts in holders.items() for account in accounts]
    print_fields({name: "-" if value is None else value for name, value in fields.items()})


async def _founding_fields(chain: RegistryChain, state: Status, directory: Path) -> dict[str, Any]:
    """Returns how the cluster was founded. The constructors of an administrator's registry are not checked."""
    from veil.cluster.chain.organisations.founding_check import FoundingVerdict, check_founding
    from veil.node.founding.answers import FILE

    if state.council is None and not presence.exists(directory / FILE):
        return {"founding": FoundingVerdict.NOT_CHECKED}
    check = await check_founding(chain)
    _warn(check.reason)
    calls = {"timelockCalls": list(check.timelock_calls)} if check.verdict is FoundingVerdict.RELEASED else {}
    return {"founding": check.verdict, **calls}


async def _channel_fields(chain: RegistryChain, state: Status) -> dict[str, Any]:
    """Returns the channel's fields, or none if the policy names no channel."""
    from veil.base.types import Address
    from veil.cluster.channel.contract import is_released
    from veil.model.wire.policy import read_policy

    if not (channel := read_policy(await chain.get_policy()).channel_address):
        return {}
    if channel not in state.roles.get("ARBITER", []):
        _warn(f"the channel cannot slash stakes: run `veil registry role grant ARBITER {channel}`")
    released = ["channel"] if await is_released(chain, Address(channel)) else []
    _warn("" if released else str(old_channel(channel)))
    return {"channel": channel, "codeOfThisRelease": [*state.released, *released]}


@registry.command(short_help="replace the registry's code")
@click.option("--execute", "scheduled", type=ADDRESS, help="carry out the scheduled upgrade to the code at this address")
@click.option("--only-code", is_flag=True, help="only deploy the new code; any account may do this")
@click.option("--code", type=ADDRESS, help="schedule the code that --only-code deployed; it must match this release")
@click.option(
    "--migrate",
    "migration",
    type=_CallText(),
    default=b"",
    help="call the new code in the same transaction: 'FUNCTION(VALUE, …)', or its data as 0x…",
)
@output_option
@keystore_option
@directory_option
def upgrade(
    scheduled: Address | None,
    only_code: bool,
    code: Address | None,
    migration: bytes,
    output: str,
    keystore: Path | str | None,
    directory: Path,
) -> None:
    """Replace the registry's code with this release's. Its storage, address and events stay.

    The command deploys the new code and schedules the upgrade in the timelock. After the delay, run it again with --execute and
    the same --migrate. A registry without a timelock is upgraded at once.

    A multisig cannot deploy code. Deploy it from any account with --only-code, then let the multisig schedule it with --code and
    --print-call. In a founded cluster the organisations vote with --code.
    """
    from veil.errors import ConfigInvalid

    if sum((scheduled is not None, only_code, code is not None)) > 1:
        raise ConfigInvalid("one step at a time", hint="give one of --only-code, --code and --execute")
    fields = asyncio.run(_upgrade(scheduled, only_code, code, migration, keystore, directory))
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    if fields["state"] == "Scheduled":
        click.echo(f"after the delay, run `veil registry execute {fields['operation']} --dir …`", err=True)
    elif fields["state"] == "Deployed":
        command = f"veil registry upgrade --code {fields['implementation']} --dir …"
        click.echo(f"a vote or a proposer schedules it: `{command}`", err=True)


async def _warn_of_superseded(chain: RegistryChain, near_block: int) -> None:
    """Names the contracts that an upgrade leaves behind. An upgrade does not need them, so a failure here only warns."""
    from veil.cluster.chain.governance import upgrades
    from veil.errors import VeilError

    try:
        for contract in await superseded(chain, await upgrades.governing_of(chain, near_block)):
            _warn(str(contract))
    except VeilError as error:
        _warn(f"cannot check whether a Governor or a channel needs replacing too: {error.message}")


async def _upgrade(
    scheduled: Address | None,
    only_code: bool,
    code: Address | None,
    migration: bytes,
    keystore: Path | str | None,
    directory: Path,
) -> dict[str, Any]:
    from veil.cluster.chain.governance import upgrades
    from veil.cluster.chain.governance.deploy import deploy_code

    async with administration.registry(directory, keystore) as chain:
        await _warn_of_superseded(chain, timelock.first_block(directory))
        if scheduled is not None:
            operation = await upgrades.execute_upgrade(chain, scheduled, migration)
            return {"state": "Upgraded", "implementation": scheduled, "timelock": operation.timelock}
        if only_code:
            return {"state": "Deployed", "implementation": await deploy_code(chain.sender)}
        code, pending_operation = await upgrades.schedule_upgrade(chain, code, migration)
        if pending_operation is None:
            return {"state": "Upgraded", "implementation": code}
        return {
            "state": "Scheduled",
            "implementation": code,
            "timelock": pending_operation.timelock,
            "operation": pending_operation.id.hex(),
            "readyAt": rfc3339(pending_operation.ready_at_s),
        }


@registry.command("pay-pool", short_help="pay out forfeited stakes and bonds")
@click.argument("account", type=ACCOUNT)
@click.argument("amount", type=ETHER)
@allow_unused_option
@execute_option
@output_option
@keystore_option
@directory_option
def pay_pool(account: Address, amount: int, execute: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Credit ACCOUNT with AMOUNT ether from the pool of forfeited stakes and bonds. `veil node withdraw` collects it."""

    async def act() -> dict[str, Any]:
        from veil.cluster.chain.governance import upgrades

        async with administration.registry(directory, keystore) as chain:
            if not execute:
                await check_used(chain.endpoints, account)
            operation = await upgrades.pay_pool(chain, account, amount, execute=execute)
            fields: dict[str, Any] = {"state": "Paid", "account": account}
            if operation is not None and not execute:
                fields |= {"state": "Scheduled", "timelock": operation.timelock, "readyAt": rfc3339(operation.ready_at_s)}
            pool_wei = await chain.slashed_pool()
            credit_wei = await chain.credit_of(account)
            return fields | {"poolEther": ether(pool_wei), "creditEther": ether(credit_wei)}

    fields = asyncio.run(act())
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    if fields["state"] == "Scheduled":
        click.echo("after the delay, run the same command with --execute", err=True)
