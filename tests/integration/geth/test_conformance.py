"""The real client on a real registry does on geth what every Chain must. `make test-geth` plays all cases, `make test` one."""

from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest

from tests.integration.chain.conformance import CASES, following
from tests.integration.chain.deployed import Deployed, deployed_on
from tests.integration.geth.chain import CHOSEN, EPOCH_BLOCKS, Geth, needs_geth, running

pytestmark = [pytest.mark.chain, needs_geth]


class OnGeth(Deployed):
    """A registry on a chain that mines by the clock."""

    chain: Geth

    async def mine(self, blocks: int = 1) -> None:
        await self.chain.until_block(await self.chain.newest() + blocks)

    async def advance(self, seconds: int) -> None:
        await self.chain.pass_s(seconds)

    async def reorg(self, depth: int) -> None:
        """geth drops the blocks, and the clock brings as many new ones.

        On a busy machine the newest blocks can all be empty and unread, so the registry's last event goes in any case.
        """
        newest = await self.chain.newest()
        events = await self.chain.ask("eth_getLogs", {"address": self.registry, "fromBlock": hex(self.block)})
        await self.chain.ask("debug_setHead", hex(min(newest - depth, int(events[-1]["blockNumber"], 16) - 1)))
        await self.chain.until_block(newest)


@pytest.mark.parametrize("case", CASES if CHOSEN else [following.resume_from_cursor], ids=lambda case: case.__name__)
async def test_registry(case: Callable[[Any], Awaitable[None]], tmp_path: Path) -> None:
    async with running(Geth(tmp_path)) as geth, deployed_on(geth, OnGeth) as deployed:
        if case is following.follow_and_finality:
            await geth.until_block(EPOCH_BLOCKS)  # it needs a chain that has a final block
        await deployed.play(case)
