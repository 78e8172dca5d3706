"""A fresh registry on a chain that obeys its tests: the conformance suite and the tests of this folder run on it."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any, TypeVar

from veil.base.types import Address
from veil.cluster.chain.administration import TURN_S
from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints.rpc import Header, Rpc
from veil.cluster.chain.events.pace import PollIntervals
from veil.cluster.chain.governance.deploy import deploy_registry
from veil.cluster.chain.transactions.signer import LocalSigner

MINED_AT_ONCE = 50


@dataclass
class Deployed:
    """The registry's administrator is the first of ``signers``. ``chain`` has an ``rpc_url``."""

    chain: Any
    registry: Address
    block: int
    signers: list[LocalSigner]
    rpc: Rpc
    _open: list[RegistryChain]
    answers_at: str = ""
    """Where clients ask, if not the chain itself."""
    has_levels: bool = True

    async def client(self, index: int = 0, *, rpc_url: str = "", **options: Any) -> RegistryChain:
        client = RegistryChain(
            rpc_url or self.answers_at or self.chain.rpc_url,
            self.registry,
            self.signers[index],
            deploy_block=self.block,
            intervals=PollIntervals(poll_s=0.02),
            **options,
        )
        self._open.append(client)
        await client.start()
        return client

    async def reorg(self, depth: int) -> None:
        """Replace the newest ``depth`` blocks by empty ones. What anvil loses with that fails here, not at a reader."""
        await self.rpc.find(object, "anvil_reorg", depth, [])
        newest = int(await self.rpc.call(str, "eth_blockNumber"), 16)
        numbers = range(newest - depth, newest + 1)
        headers = await self.rpc.batch([("eth_getBlockByNumber", [hex(number), False]) for number in numbers])
        missing = [number for number, header in zip(numbers, headers, strict=True) if header.optional(Header) is None]
        assert not missing, f"anvil lost the blocks {missing} in a reorg of {depth}"

    async def reorg_amid(self, depth: int) -> None:
        """The same while transactions come in. They wait in the pool, as anvil loses blocks that are mined during a reorg."""
        await self.rpc.find(object, "evm_setAutomine", False)
        await self.mine()  # returns when no other block is being made any more
        await self.reorg(depth)
        await self.rpc.find(object, "evm_setAutomine", True)
        await self.mine()

    async def mine(self, blocks: int = 1) -> None:
        """anvil answers once it has made all, which takes long where it keeps their states: it is asked for some at a time."""
        while blocks > 0:
            await self.rpc.find(object, "hardhat_mine", hex(min(blocks, MINED_AT_ONCE)))
            blocks -= MINED_AT_ONCE

    async def advance(self, seconds: int) -> None:
        await self.rpc.find(object, "evm_increaseTime", seconds)
        await self.mine()

    async def play(self, case: Callable[[Any], Awaitable[None]]) -> None:
        """Turns in the placement log go by the clock, so a case about them begins when a turn does."""
        if "turn" in case.__name__:
            newest = await self.rpc.call(Header, "eth_getBlockByNumber", "latest", False)
            await self.advance(TURN_S - int(newest.timestamp, 16) % TURN_S)
        await case(self)


OnChain = TypeVar("OnChain", bound=Deployed)


@asynccontextmanager
async def deployed_on(chain: Any, kind: type[OnChain]) -> AsyncIterator[OnChain]:
    """``chain``: anything with an ``rpc_url`` and ``fund()``."""
    signers = [LocalSigner.generate() for _ in range(4)]
    await asyncio.gather(*(chain.fund(signer.address) for signer in signers))
    address, block = await deploy_registry(chain.rpc_url, signers[0], signers[0].address)
    deployed = kind(chain, address, block, signers, Rpc(chain.rpc_url), [])
    try:
        yield deployed
    finally:
        for client in deployed._open:
            await client.close()
        await deployed.rpc.close()
