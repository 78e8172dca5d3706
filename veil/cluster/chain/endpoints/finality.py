"""Finds out how final a chain's blocks get: many know only ``latest``, as Besu's QBFT and clique do."""

from collections.abc import Sequence

from veil.base.types import Address
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Call, Header, RpcAnswer, RpcRefused
from veil.cluster.chain.ports import Finality

YOUNG_BLOCKS = 64
"""A chain with no more blocks than this may report only its first block as final."""

HINT = (
    "set VEIL_FINALITY=latest on all nodes if the chain's blocks are final at once (QBFT, IBFT), or use an endpoint that "
    "reports final blocks"
)


def ask(level: str) -> Call:
    """Returns the call that asks for the newest block of ``level``; :func:`block_of` reads the answer."""
    return "eth_getBlockByNumber", [level, False]


def block_of(answer: RpcAnswer, newest: int) -> int | None:
    """Returns the number of the block in ``answer``, or None if the chain has no such blocks.

    ``newest``: the chain's newest block.
    """
    try:
        header = answer.optional(Header)
    except RpcRefused:
        return None
    number = int(header.number, 16) if header is not None else 0
    return None if header is None or (number == 0 and newest > YOUNG_BLOCKS) else number


async def deepest(rpc: Sequence[str]) -> Finality:
    """Returns the deepest level of finality that the nodes of a new registry can wait for. Raises ChainUnavailable."""
    endpoints = Endpoints(rpc, registry=Address("0x" + "0" * 40))
    try:
        newest, final = await endpoints.current().batch([ask(Finality.LATEST), ask(Finality.FINALIZED)])
        has_final_blocks = block_of(final, int(newest.value(Header).number, 16)) is not None
        return Finality.FINALIZED if has_final_blocks else Finality.LATEST
    finally:
        await endpoints.close()
