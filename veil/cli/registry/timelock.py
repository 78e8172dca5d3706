"""Implements the commands of `veil cluster` that pause a registry, and that show, execute and cancel what its timelock holds."""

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
    from veil.types import Digest


@click.command()
@output_option
@keystore_option
@directory_option
def pause(output: str, keystore: "Path | str | None", directory: Path) -> None:
    """Stop everything that is written to the registry; by a guardian, in an emergency. What runs goes on running.

    It ends by itself after three days, and a guardian can do it once: then the role has to be granted anew.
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
    click.echo("it ends by itself after three days; the timelock can end it before: `veil cluster unpause --dir …`", err=True)


@click.command()
@execute_option
@output_option
@keystore_option
@directory_option
def unpause(execute: bool, output: str, keystore: "Path | str | None", directory: Path) -> None:
    """End a pause before it ends by itself; through the timelock, after its delay."""

    async def act() -> dict[str, Any]:
        from veil.chain.governance import upgrades

        async with registry(directory, keystore) as chain:
            operation = await upgrades.unpause(chain, execute=execute)
            return {"paused": bool(await chain.read("paused")), **change_fields(operation, execute)}

    show_change(asyncio.run(act()), output)


@click.command()
@output_option
@directory_option
def changes(output: str, directory: Path) -> None:
    """Show what the timelock is to do: from when on, and what each thing changes. Until then who disagrees can leave."""

    async def read() -> list[dict[str, Any]]:
        from veil.chain.governance import upgrades
        from veil.chain.governance.timelock_queue import shown

        async with registry(directory, None) as chain:
            found, now_s = await upgrades.scheduled(chain, first_block(directory)), await upgrades.now_s_of(chain)
            return [{**shown(one, chain.registry), "ready": one.ready_at_s <= now_s} for one in found]

    found = asyncio.run(read())
    if output == "json":
        click.echo(json.dumps(found, indent=2))
        return
    for number, one in enumerate(found):
        if number:
            click.echo()
        when = "now: `veil cluster execute OPERATION`" if one.pop("ready") else f"from {one['readyAt']} on"
        print_fields({"operation": one["operation"], "does": one["does"], "may be done": when})
    if not found:
        click.echo("nothing is scheduled", err=True)


@click.command()
@click.argument("operation", type=DIGEST)
@output_option
@keystore_option
@directory_option
def execute(operation: "Digest", output: str, keystore: "Path | str | None", directory: Path) -> None:
    """Do OPERATION, which `veil cluster scheduled` names, after the timelock's delay."""
    _end(operation, "Done", output, keystore, directory)


@click.command()
@click.argument("operation", type=DIGEST)
@output_option
@keystore_option
@directory_option
def cancel(operation: "Digest", output: str, keystore: "Path | str | None", directory: Path) -> None:
    """Take OPERATION, which `veil cluster scheduled` names, out of the timelock. It can be scheduled anew."""
    _end(operation, "Cancelled", output, keystore, directory)


def _end(operation: "Digest", state: str, output: str, keystore: "Path | str | None", directory: Path) -> None:
    async def act() -> dict[str, Any]:
        from veil.chain.governance import upgrades
        from veil.chain.governance.timelock_queue import shown

        async with registry(directory, keystore) as chain:
            end = upgrades.execute if state == "Done" else upgrades.cancel
            return {"state": state, **shown(await end(chain, operation, first_block(directory)), chain.registry)}

    fields = asyncio.run(act())
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
    else:
        print_fields(fields)


def first_block(directory: Path) -> int:
    from veil.config import load_settings

    return load_settings(directory).contract_block


VERBS = (pause, unpause, changes, execute, cancel)
