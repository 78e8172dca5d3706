"""Implements `veil cluster channel`: the contract of a state channel, for clusters that stay on Ethereum itself."""

import asyncio
import json
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.registry.administration import directory_option, keystore_option, output_option, print_fields, registry

if TYPE_CHECKING:
    from veil.types import Address


@click.command("channel")
@output_option
@keystore_option
@directory_option
def deploy_channel(output: str, keystore: "Path | str | None", directory: Path) -> None:
    """Put the contract of a state channel on the chain; any account can. Nothing uses it before the policy names it.

    With a channel, changes of workloads count once a majority of their namespace's home nodes has signed, and one transaction
    in ten minutes is for all of them. It is for chains with slow and dear blocks: on others transactions are as good.
    """
    fields = {"channel": asyncio.run(_deploy(keystore, directory))}
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    click.echo(
        f"it takes stakes for double signatures with: `veil role grant ARBITER {fields['channel']} --dir …`\n"
        f"all nodes use it with: `veil policy set --channel {fields['channel']} --dir …`",
        err=True,
    )


async def _deploy(keystore: "Path | str | None", directory: Path) -> "Address":
    from veil.channel.contract import channel_creation
    from veil.errors import ChainUnavailable, ConfigInvalid, Refused

    async with registry(directory, keystore) as chain:
        try:
            await chain.read("tookOverAt", chain.registry)
        except (Refused, ChainUnavailable) as error:
            raise ConfigInvalid(
                "the registry's code is of an earlier release, and does not know what a channel asks it",
                hint="`veil cluster upgrade` replaces it",
            ) from error
        receipt = await chain.sender.send(None, channel_creation(chain.registry))
        assert receipt.contract is not None, "a deployment without a contract"
        return receipt.contract
