"""Reads the logs of a contract in ranges of blocks as large as the endpoint grants.

Nothing proves these logs. The registry's own are read ahead and checked (:mod:`veil.cluster.chain.events.ranges`).
"""

import math
from collections.abc import AsyncIterator, Iterable
from typing import Any

from veil.base.types import Address
from veil.cluster.chain.endpoints import refusals
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import LogEntry, RpcRefused
from veil.cluster.chain.events import logs
from veil.cluster.chain.events.logs import RawLog
from veil.cluster.chain.events.ranges import RANGE_MAX_BLOCKS


class PlainLogs:
    """Reads the logs of ``contract``, or only those whose first topics are ``topics``. It remembers the size that was granted.

    Raises ChainUnavailable, and HeadMismatch for a malformed log.
    """

    def __init__(self, endpoints: Endpoints, contract: Address, *topics: bytes) -> None:
        self._endpoints = endpoints
        self._contract = contract
        self._topics: list[str | list[str] | None] = ["0x" + topic.hex() for topic in topics]
        self._blocks = RANGE_MAX_BLOCKS

    def only(self, position: int, topics: Iterable[bytes]) -> None:
        """Limits the ranges that are read from now on to logs that have one of ``topics``, at least one, at ``position``."""
        before = [*self._topics[:position], *[None] * (position - len(self._topics))]
        self._topics = [*before, ["0x" + topic.hex() for topic in topics]]

    async def newest_block(self) -> int:
        """Returns the number of the chain's newest block."""
        return int(await reach(self._endpoints, lambda rpc: rpc.call(str, "eth_blockNumber")), 16)

    async def first_block_within(self, span_s: int, first: int, last: int) -> int:
        """Returns the oldest of the blocks ``first`` to ``last`` that is at most ``span_s`` older than the last."""
        since_s = await self._time_s(last) - span_s
        if await self._time_s(first) >= since_s:
            return first
        while first < last:
            middle = (first + last) // 2
            if await self._time_s(middle) < since_s:
                first = middle + 1
            else:
                last = middle
        return first

    async def _time_s(self, block: int) -> int:
        header = await reach(self._endpoints, lambda rpc: rpc.call(dict[str, Any], "eth_getBlockByNumber", hex(block), False))
        return int(header["timestamp"], 16)

    async def between(self, first: int, last: int) -> list[RawLog]:
        """Returns the logs of the blocks ``first`` to ``last``, oldest first."""
        return [log async for log in self.backwards(first, last)][::-1]

    async def backwards(
        self, first: int, last: int, *, requests_max: float = math.inf, first_blocks: int = RANGE_MAX_BLOCKS
    ) -> AsyncIterator[RawLog]:
        """Yields the logs of the blocks ``first`` to ``last``, newest first, and ends early after ``requests_max`` ranges.

        A range is read only when the caller gets to it. The first has at most ``first_blocks``, and each next one twice as many.
        """
        blocks = first_blocks
        while first <= last and requests_max > 0:
            requests_max -= 1
            start = max(first, last - min(blocks, self._blocks) + 1)
            range_logs = await self._range(start, last)
            if range_logs is not None:
                for log in reversed(range_logs):
                    yield log
                last = start - 1
                blocks = min(2 * blocks, RANGE_MAX_BLOCKS)

    async def _range(self, first: int, last: int) -> list[RawLog] | None:
        """Returns None if the range was too large; the next one is smaller."""
        where: dict[str, Any] = {"address": self._contract, "fromBlock": hex(first), "toBlock": hex(last)}
        if self._topics:
            where["topics"] = self._topics
        try:
            entries = await reach(self._endpoints, lambda rpc: rpc.call(list[LogEntry], "eth_getLogs", where))
        except RpcRefused as error:
            if first == last or refusals.is_behind(error.said):
                raise
            asked = last - first + 1
            self._blocks = refusals.blocks_granted(error.said, asked) or asked // 2
            return None
        return [logs.parse(entry) for entry in entries]
