"""Time that passes while a reader pauses, and not otherwise: how often it looks does not follow from how busy this machine is."""

import asyncio
from collections.abc import Iterator
from typing import Any

from veil.cluster.chain.client import RegistryChain
from veil.cluster.chain.endpoints.rpc import Header
from veil.cluster.chain.events.informer import MEASURED_BLOCKS


class ReaderTime:
    """A reader's clock, and its chain's. Blocks come when they are due: ``gaps_s`` after each other, in whole seconds."""

    def __init__(self, deployed: Any, gaps_s: Iterator[int]) -> None:
        self.blocks: list[float] = []
        """When each came."""
        self._deployed = deployed
        self._gaps_s = gaps_s
        self._began_s = 0
        self._s = 0.0
        self._due_s = next(gaps_s)
        self._wanted = 0
        self._changed = asyncio.Condition()

    def now_s(self) -> float:
        return self._began_s + self._s

    def monotonic_s(self) -> float:
        return self._s

    async def begin(self) -> None:
        """Make as many blocks as a reader looks back at to know the chain's rhythm."""
        newest = await self._deployed.rpc.call(Header, "eth_getBlockByNumber", "latest", False)
        self._began_s = int(newest.timestamp, 16)
        for _ in range(MEASURED_BLOCKS + 1):
            await self._pass_until(self._due_s)

    def drive(self, chain: RegistryChain) -> None:
        """``chain``, whose clock this is, pauses in this time."""
        chain._pace.pause = self._pause_of(chain._pace)  # type: ignore[method-assign]

    async def pass_by(self, blocks: int) -> None:
        """Returns when the reader pauses after so many more blocks. The newest one it has not seen."""
        async with self._changed:
            wanted = self._wanted = len(self.blocks) + blocks
            self._changed.notify_all()
            await self._changed.wait_for(lambda: len(self.blocks) >= wanted)

    def _pause_of(self, pace: Any) -> Any:
        async def pause() -> None:
            async with self._changed:
                await self._changed.wait_for(lambda: len(self.blocks) < self._wanted)
                await self._pass_until(self._s + pace.pause_s)
                self._changed.notify_all()

        return pause

    async def _pass_until(self, end_s: float) -> None:
        while self._due_s <= end_s:
            self._s = self._due_s
            await self._deployed.rpc.find(object, "evm_setNextBlockTimestamp", int(self.now_s()))
            await self._deployed.mine()
            self.blocks.append(self._s)
            self._due_s += next(self._gaps_s)
        self._s = end_s
