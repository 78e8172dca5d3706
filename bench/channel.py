"""A cluster on a chain as slow as Ethereum, with a state channel: ``python -m bench.channel [--runs 5] [--without]``.

Three nodes of ``veil dev up``, whose chain then goes on with a block every 12 s and nothing between: how long ``veil apply`` of
three replicas takes until they run. ``--without`` measures the same cluster before it has a channel.
"""

import argparse
import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from bench.orchestrators import Demand, VeilOrchestrator
from bench.rounds import Cluster
from veil.base.types import Address
from veil.cli.dev_cluster.layout import Layout
from veil.cli.dev_cluster.processes import record_of
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.transactions.signer import LocalSigner
from veil.cluster.channel.contract import channel_creation
from veil.model.wire.codec import encode
from veil.model.wire.policy import changed, read_policy

BLOCK_S = 12
"""Ethereum's."""


@asynccontextmanager
async def administered(layout: Layout) -> AsyncIterator[RegistryChain]:
    """The cluster's registry, by its administrator."""
    record = layout.existing()
    registry = RegistryChain(record.rpc_url, Address(record.contract), LocalSigner.load(layout.root / "admin.key"))
    await registry.start()
    try:
        yield registry
    finally:
        await registry.close()


async def turn_on(layout: Layout) -> Address:
    """Give the cluster a channel, as its administrators do: the contract, its role, its name in the policy."""
    async with administered(layout) as registry:
        receipt = await registry.sender.send(None, channel_creation(registry.registry))
        assert receipt.contract is not None
        await registry.grant_role("ARBITER", receipt.contract)
        policy = changed(read_policy(await registry.get_policy()), {"channel": bytes.fromhex(receipt.contract[2:])})
        await registry.set_policy(encode(policy))
        return receipt.contract


async def slow_down(layout: Layout, block_s: int = BLOCK_S) -> DevChain:
    """From now on the chain mines by the clock alone. Its nodes see it go and come back.

    It ends with the cluster, and is this process's child: whoever has it asks then whether it runs.
    """
    await DevChain(layout.chain).stop()
    slow = DevChain(layout.chain, block_time_s=block_s, at_once=False)
    await slow.start()
    record = layout.existing()
    record.put(record_of("chain", slow.pid))
    layout.save(record)
    return slow


def apply_s(runs: int, *, channel: bool = True) -> list[float]:
    """Seconds of each run, on a cluster of its own."""
    with Cluster("containerd") as cluster:
        layout = Layout(cluster.directory)
        if channel:
            asyncio.run(turn_on(layout))
        veil = VeilOrchestrator(layout)
        veil.time_start(_three())
        slow = asyncio.run(slow_down(layout))
        taken_s = [veil.time_start(_three()) for _ in range(runs)]
    assert not slow.running()
    return taken_s


def _three() -> Demand:
    return Demand(replicas=3, cpu_milli=100, kind="Workload")


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m bench.channel", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--without", action="store_true", help="the same cluster without a channel")
    arguments = parser.parse_args()
    taken_s = apply_s(arguments.runs, channel=not arguments.without)
    print("seconds until three replicas run:", ", ".join(f"{one:.2f}" for one in taken_s))


if __name__ == "__main__":
    main()
