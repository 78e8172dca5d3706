"""Implements the commands of `veil registry` that pause a registry, and that show, execute and cancel what its timelock holds."""

import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from veil.cli.registry.administration import (
    change_fields,
    directory_option,
    execute_option,
    keystore_option,
    output_option,
    print_fields,
    registry,
    show_change,
)
from veil.cli.registry.values import DIGEST

if TYPE_CHECKING:
    from veil.base.types import Digest


@click.command(short_help="stop writes in an emergency")
@output_option
@keystore_option
@directory_option
def pause(output: str, keystore: Path | str | None, directory: Path) -> None:
    """Stop writes to the registry in an emergency. Only a guardian may do this. Workloads keep running.

    Leaving, disputes and withdrawals stay possible. The pause ends by itself after three days. A guardian can pause once, and
    then needs the role granted again.
    """

    async def act() -> bool:
        async with registry(directory, keystore) as chain:
            await chain.set_paused(True)
            return bool(await chain.read("paused"))

    fields = {"paused": asyncio.run(act())}
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    click.echo(
        "a guardian's pause ends by itself after three days; that of a vote or an administrator needs `veil registry unpause`",
        err=True,
    )


@click.command(short_help="end a pause early")
@execute_option
@output_option
@keystore_option
@directory_option
def unpause(execute: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """End a pause early. This goes through the timelock, so it takes effect after the delay."""

    async def act() -> dict[str, Any]:
        from veil.cluster.chain.governance import upgrades

        async with registry(directory, keystore) as chain:
            operation = await upgrades.unpause(chain, execute=execute)
            return {"paused": bool(await chain.read("paused")), **change_fields(operation, execute)}

    show_change(asyncio.run(act()), output)


@click.command(short_help="change the timelock's delay")
@click.argument("seconds", type=click.IntRange(0, 365 * 24 * 3600))
@click.option("--force", is_flag=True, help="set a delay that is too short for an operator to leave before an upgrade")
@execute_option
@output_option
@keystore_option
@directory_option
def set_delay(seconds: int, force: bool, execute: bool, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Make later changes wait SECONDS in the timelock. This change itself waits for the present delay."""

    async def act() -> dict[str, Any]:
        from veil.cluster.chain.governance import upgrades
        from veil.cluster.chain.governance.time_to_leave import safe_delay_s, too_short
        from veil.errors import ConfigInvalid

        async with registry(directory, keystore) as chain:
            terms = await chain.stake_terms()
            periods = terms.unbond_period_s, terms.resolve_period_s
            if (problem := too_short(seconds, *periods)) and not (force or execute):
                raise ConfigInvalid(problem, hint=f"choose {safe_delay_s(*periods)} seconds or more, or add --force")
            operation = await upgrades.change_delay(chain, seconds, execute=execute)
            return {"delaySeconds": seconds, **change_fields(operation, execute)}

    show_change(asyncio.run(act()), output)


@click.command(short_help="list the changes that wait in the timelock")
@output_option
@directory_option
def changes(output: str, directory: Path) -> None:
    """List the changes that wait in the timelock, and when each is due. An operator who disagrees can leave before then."""

    async def read() -> list[dict[str, Any]]:
        from veil.cluster.chain.governance import upgrades
        from veil.cluster.chain.governance.timelock_queue import describe_operation

        async with registry(directory, None) as chain:
            operations = await upgrades.scheduled(chain, first_block(directory))
            now_s = await upgrades.now_s_of(chain)
            return [
                {**describe_operation(operation, chain.registry), "ready": operation.ready_at_s <= now_s}
                for operation in operations
            ]

    entries = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(entries, indent=2))
        return
    for number, entry in enumerate(entries):
        if number:
            click.echo()
        when = "now: `veil registry execute OPERATION`" if entry.pop("ready") else f"from {entry['readyAt']} on"
        print_fields({"operation": entry["operation"], "does": entry["does"], "may be done": when})
    if not entries:
        click.echo("nothing is scheduled", err=True)


@click.command(short_help="carry out a scheduled change")
@click.argument("operation", type=DIGEST)
@output_option
@keystore_option
@directory_option
def execute(operation: Digest, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Carry out a scheduled change after the timelock's delay. `veil registry changes` shows its OPERATION."""
    _end(operation, "Done", output, keystore, directory)


@click.command(short_help="cancel a scheduled change")
@click.argument("operation", type=DIGEST)
@output_option
@keystore_option
@directory_option
def cancel(operation: Digest, output: str, keystore: Path | str | None, directory: Path) -> None:
    """Cancel a scheduled change. `veil registry changes` shows its OPERATION. It can be scheduled again."""
    _end(operation, "Cancelled", output, keystore, directory)


def _end(operation: Digest, state: str, output: str, keystore: Path | str | None, directory: Path) -> None:
    async def act() -> dict[str, Any]:
        from veil.cluster.chain.governance import upgrades
        from veil.cluster.chain.governance.timelock_queue import describe_operation

        async with registry(directory, keystore) as chain:
            end = upgrades.execute if state == "Done" else upgrades.cancel
            return {"state": state, **describe_operation(await end(chain, operation, first_block(directory)), chain.registry)}

    fields = asyncio.run(act())
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


def first_block(directory: Path) -> int:
    from veil.base.settings.loading import load_settings

    return load_settings(directory).contract_block


VERBS = (pause, unpause, set_delay, changes, execute, cancel)
