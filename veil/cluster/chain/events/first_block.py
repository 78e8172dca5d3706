"""Finds out whether VEIL_CONTRACT_BLOCK is after the registry's first event, and which block is right.

A reader that begins too late misses events, which looks like an endpoint that hides them. The difference is that the registry had
events before that block. Every endpoint that answers has to show this, so that one that lies cannot blame the setting.
"""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from veil.base.types import Address
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Header, Rpc, RpcRefused
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.plain_logs import PlainLogs
from veil.cluster.chain.events.ranges import head_call, head_of
from veil.cluster.chain.ports import RegistryHead
from veil.errors import ChainUnavailable, ConfigInvalid, HeadMismatch

REQUESTS_MAX = 64
"""How many ranges of logs are searched for the first event: three million blocks, or 640 where an endpoint grants ten."""


class _Answer(NamedTuple):
    """Holds what one endpoint shows. ``first``: the block of the registry's first event, if that was found."""

    is_late: bool
    newest: int
    first: int | None = None


async def check_first_block(urls: Sequence[str], registry: Address, block: int) -> None:
    """Raises ConfigInvalid if the registry has events before ``block``. Passes if the endpoints cannot tell."""
    if block == 0:
        return
    answers = [answer for answer in await asyncio.gather(*(_ask(url, registry, block) for url in urls)) if answer is not None]
    if not answers or not all(answer.is_late for answer in answers):
        return
    newest = max(answer.newest for answer in answers)
    first = min((answer.first for answer in answers if answer.first is not None), default=None)
    after = f"the chain's newest block, {newest}" if block > newest else "the registry's first block"
    advice = "" if first is None else f"; the right value is {first}"
    raise ConfigInvalid(
        f"VEIL_CONTRACT_BLOCK={block} is after {after}{advice}",
        hint="set it to the block in which the registry was deployed (0 works too, and is slower), and restart the node",
    )


async def _ask(url: str, registry: Address, block: int) -> _Answer | None:
    """Asks one endpoint whether the registry has events before ``block``. Returns None if it does not answer."""
    endpoint = Endpoints([url], registry=registry)
    try:
        return await _ask_endpoint(endpoint, registry, block)
    except ChainUnavailable, HeadMismatch:
        return None
    finally:
        await endpoint.close()


async def _ask_endpoint(endpoint: Endpoints, registry: Address, block: int) -> _Answer:
    newest, before = await reach(endpoint, lambda rpc: _head_before(rpc, registry, block))
    if before is not None and before.rv == 0:
        return _Answer(False, newest)
    is_late = before is not None
    with suppress(RpcRefused):  # some endpoints keep no old logs
        async for log in PlainLogs(endpoint, registry).backwards(0, min(block, newest), requests_max=REQUESTS_MAX):
            if logs.in_chain(log):
                is_late = is_late or log.block < block
                if log.rv == 1:
                    return _Answer(is_late, newest, log.block)
    return _Answer(is_late, newest)


async def _head_before(rpc: Rpc, registry: Address, block: int) -> tuple[int, RegistryHead | None]:
    """Returns the newest block's number, and the registry's head before ``block``, which few endpoints still know."""
    newest = int((await rpc.call(Header, "eth_getBlockByNumber", "latest", False)).number, 16)
    header = await rpc.find(Header, "eth_getBlockByNumber", hex(min(block - 1, newest)), False)
    return newest, head_of((await rpc.batch([head_call(registry, header.hash)]))[0]) if header else None
