"""Starts anvil as a development cluster's chain."""

from veil.cli.dev_cluster.layout import ClusterRecord, Layout
from veil.cli.dev_cluster.processes import record_of
from veil.cluster.chain.devchain import DevChain

FUNDS_ETHER = 1000


async def start_anvil(layout: Layout, record: ClusterRecord) -> DevChain:
    """Starts anvil, and records its process and its address."""
    chain = DevChain(layout.chain)
    await chain.start()
    record.rpc_url = chain.rpc_url
    record.put(record_of("chain", chain.pid))
    layout.save(record)
    return chain
