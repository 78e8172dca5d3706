"""Finds out through an RPC endpoint alone whether a chain stands: whether it makes no block although one is needed.

The only proof is a transaction of this account that waits while no block comes. Silence proves nothing: a chain that mines on
demand is silent while it is idle, and would stay so for ever if its nodes stopped sending. So when a chain that made blocks by
itself falls silent, the account sends one empty transaction. The pool keeps that proof across a restart of the node.
"""

import math
import statistics
from collections.abc import Sequence
from itertools import pairwise

import msgspec

from veil.base.types import Clock
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.rpc import Rpc
from veil.cluster.chain.transactions.sender import DEADLINE_S, Sender

LATE_BLOCKS = 5
LATE_MIN_S = 6.0
"""A block is late after LATE_BLOCKS of the chain's usual gaps, and after this time at the earliest."""

PROOF_S = 4.0
"""How long a transaction has to wait once the block is late."""

MEASURED_BLOCKS = 32

IDLE_LOOK_S = 30.0
"""How often the pool of an idle chain is asked for transactions that another program has sent with this account."""


class _PastBlock(msgspec.Struct, frozen=True, rename="camel"):
    number: str
    timestamp: str
    gas_used: str


class MissingBlocks:
    """Judges whether one chain stands. It makes no call while blocks come at their usual pace."""

    def __init__(self, sender: Sender, clock: Clock) -> None:
        self._sender = sender
        self._clock = clock
        self._newest = -1
        self._measured = -1
        self._probed_block = 0
        """The last empty transaction was sent when this block was the newest. Only later blocks can justify another."""
        self._moved_s = -math.inf
        self._looked_s = -math.inf
        self._waits_since_s = math.inf
        self._late_s = LATE_MIN_S
        self._mines_by_itself = False

    async def stands_at(self, newest: int) -> bool:
        """True if the chain stands at ``newest``, the last block that the caller has read. Raises what a sender raises."""
        now_s = self._clock.monotonic_s()
        if newest != self._newest:
            self._newest = newest
            self._moved_s = now_s
            self._waits_since_s = math.inf
        if now_s - self._moved_s >= self._late_s and self._measured != newest:
            await self._measure()
        if now_s - self._moved_s < self._late_s:
            return False
        is_in_doubt = self._mines_by_itself or self._sender.is_waiting or self._waits_since_s <= now_s
        if not is_in_doubt and now_s - self._looked_s < IDLE_LOOK_S:
            return False
        self._looked_s = now_s
        if not await self._has_proof():
            self._waits_since_s = math.inf
            return False
        self._waits_since_s = min(self._waits_since_s, self._clock.monotonic_s())
        return now_s - self._waits_since_s >= PROOF_S + (0 if self._mines_by_itself else self._late_s)

    async def _has_proof(self) -> bool:
        """True if a transaction is waiting and no newer block has come.

        If none is waiting on a chain that mines by itself, this sends an empty one.
        """
        is_waiting = await self._sender.tend_pool()
        if int(await reach(self._sender.endpoints, lambda rpc: rpc.call(str, "eth_blockNumber")), 16) != self._newest:
            return False
        if not is_waiting and self._mines_by_itself:
            self._probed_block = self._newest
            await self._sender.send_empty()
        return is_waiting

    async def _measure(self) -> None:
        """Learns from the last MEASURED_BLOCKS when a block is late, and whether the chain mines by itself."""
        numbers = range(max(1, self._newest - MEASURED_BLOCKS + 1), self._newest + 1)

        async def read(rpc: Rpc) -> list[_PastBlock]:
            answers = await rpc.batch([("eth_getBlockByNumber", [hex(number), False]) for number in numbers])
            return [block for answer in answers if (block := answer.optional(_PastBlock)) is not None]

        blocks = await reach(self._sender.endpoints, read)
        usual_s = statistics.median(_gaps_s(blocks) or [0])
        self._late_s = min(max(LATE_MIN_S, LATE_BLOCKS * usual_s), DEADLINE_S)
        untried = [block for block in blocks if int(block.number, 16) > self._probed_block]
        self._mines_by_itself = 2 * usual_s < self._late_s and _seem_timed(untried)
        self._measured = self._newest


def _gaps_s(blocks: Sequence[_PastBlock]) -> list[int]:
    return [int(later.timestamp, 16) - int(earlier.timestamp, 16) for earlier, later in pairwise(blocks)]


def _seem_timed(blocks: Sequence[_PastBlock]) -> bool:
    """True if the chain seems to make blocks on a timer: one is empty, or over half of MEASURED_BLOCKS have the same gap."""
    if any(int(block.gas_used, 16) == 0 for block in blocks):
        return True
    gaps_s = [gap_s for gap_s in _gaps_s(blocks) if gap_s > 0]
    return bool(gaps_s) and 2 * gaps_s.count(statistics.mode(gaps_s)) > MEASURED_BLOCKS
