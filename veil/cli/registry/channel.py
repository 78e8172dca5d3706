"""Implements `veil registry channel`, which deploys a state channel's contract, for clusters that stay on Ethereum itself."""

import asyncio
import json
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

import click

from veil.cli.registry.administration import directory_option, keystore_option, output_option, print_fields, registry

if TYPE_CHECKING:
    from veil.base.types import Address
    from veil.cluster.chain.client import RegistryChain
    from veil.model.wire.policy import ClusterPolicy


@click.command("channel", short_help="deploy a state channel")
@output_option
@keystore_option
@directory_option
def deploy_channel(output: str, keystore: Path | str | None, directory: Path) -> None:
    """Deploy the contract of a state channel. Any account may do this. Nodes use it once the policy names it.

    With a channel, a change of a workload counts once a majority of its namespace's home nodes has signed it. One transaction
    every ten minutes covers all changes. A channel pays off on chains with slow, expensive blocks.

    Such a channel can lose a write that was acknowledged, for example if a home node signs two versions. A transaction of a
    member that is cut off is lost if the channel changed the object twice meanwhile. A deleted object
    returns if a late transaction or a reorg puts it on the chain: delete it again. If another program deletes a Namespace, its
    objects in the channel return when it is created again.

    For a channel that nodes use only while the chain stands, run `veil policy set --channel standby` instead.
    """
    fields = {"channel": asyncio.run(_deploy(keystore, directory))}
    if output == "json":
        click.echo(json.dumps(fields, indent=2))
        return
    print_fields(fields)
    click.echo(
        f"to let it slash stakes for double signatures: `veil registry role grant ARBITER {fields['channel']} --dir …`\n"
        f"to make all nodes use it: `veil policy set --channel {fields['channel']} --dir …`\n"
        "a channel that is always on can lose a write: `veil registry channel --help` says when",
        err=True,
    )


async def _deploy(keystore: Path | str | None, directory: Path) -> Address:
    async with registry(directory, keystore) as chain:
        return await _deploy_beside(chain)


async def standby_contract(chain: RegistryChain, policy: ClusterPolicy) -> Address:
    """Returns the contract of a standby channel: that of ``policy``, else the one that others vote for, else a new one."""
    from eth_abi.abi import decode
    from eth_abi.exceptions import DecodingError

    from veil.base.types import Address
    from veil.cluster.chain.contract import calldata
    from veil.cluster.chain.organisations.council import council_of
    from veil.cluster.channel.contract import check_channel
    from veil.errors import ConfigInvalid, Untrusted
    from veil.model.wire.policy import read_policy

    council = await council_of(chain)
    addresses = [policy.channel_address]
    for tally in await council.tallies() if council is not None else ():
        if tally.call.data[:4] == calldata("setClusterPolicy", b"")[:4]:
            with suppress(DecodingError, Untrusted):
                addresses.append(read_policy(decode(["bytes"], tally.call.data[4:])[0]).channel_address)
    for address in map(Address, filter(None, addresses)):
        with suppress(ConfigInvalid, Untrusted):  # a voter may name any code
            await check_channel(chain, address)
            return address
    return await _deploy_beside(chain)


async def _deploy_beside(chain: RegistryChain) -> Address:
    from veil.cluster.chain.governance.deploy import deploy_contract
    from veil.cluster.channel.contract import channel_creation
    from veil.errors import ChainUnavailable, ConfigInvalid, Refused

    try:
        await chain.read("tookOverAt", chain.registry)
    except (Refused, ChainUnavailable) as error:
        raise ConfigInvalid(
            "the registry's code is of an earlier release, which does not support a channel",
            hint="`veil registry upgrade` replaces it",
        ) from error
    return await deploy_contract(chain.sender, channel_creation(chain.registry))
