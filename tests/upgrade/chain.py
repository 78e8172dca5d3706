"""The chain under a released registry: anvil, and geth in `make test-geth`."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from tests.integration.geth.chain import CHOSEN, Geth, running
from veil.cluster.chain.devchain import DevChain
from veil.cluster.chain.endpoints.rpc import Rpc


class Anvil(DevChain):
    async def pass_s(self, seconds: int) -> None:
        """So much time passes on the chain, and nowhere else."""
        rpc = Rpc(self.rpc_url)
        try:
            await rpc.find(object, "evm_increaseTime", seconds)
            await rpc.find(object, "anvil_mine", "0x1")
        finally:
            await rpc.close()


@asynccontextmanager
async def chain_in(directory: Path) -> AsyncIterator[Anvil | Geth]:
    if CHOSEN:
        async with running(Geth(directory)) as geth:
            yield geth
        return
    anvil = Anvil(directory, block_time_s=0, persist=False)
    await anvil.start()
    try:
        yield anvil
    finally:
        await anvil.stop()
