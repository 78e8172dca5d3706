"""Reads the hash of a block that did not exist when it was named. A joint ceremony picks its run by that hash, as by lot.

A chain that mines only for transactions (anvil, ``geth --dev``) would never reach that block. When a chain stands still, the
reader therefore sends empty transactions from its account to itself until the block is confirmed.
"""

from collections.abc import Awaitable, Callable

from veil.base.types import Clock, SystemClock
from veil.cluster.chain.endpoints import finality
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Header, Rpc
from veil.cluster.chain.ports import Finality
from veil.errors import ConfigInvalid, VeilError

STILL_S = 30.0
"""After this long without a block, a chain is taken to wait for a transaction. Ethereum would have to miss two slots in a row."""

AT_ONCE_S = 2.0
"""A transaction that is mined within this time has caused its own block, so the next one is sent without a pause."""

TRANSACTIONS_MAX = 100
"""Bounds the fees. anvil calls a block finalized 64 blocks later, and geth at most 31."""


class LaterBlocks:
    """Implements :class:`veil.secrecy.ceremony.joint.ports.Blocks`. A block is confirmed when it has reached ``level``.

    ``send_empty`` sends a transaction that changes nothing, and returns when it is mined; None if there is no account.
    ``note`` informs the operator. ``wake`` asks a members' chain for a block, which needs no transaction.
    """

    def __init__(
        self,
        endpoints: Endpoints,
        level: Finality,
        *,
        send_empty: Callable[[], Awaitable[object]] | None,
        note: Callable[[str], None],
        wake: Callable[[], Awaitable[None]] | None = None,
        clock: Clock | None = None,
    ) -> None:
        self._wake = wake
        self._endpoints = endpoints
        self._level = level
        self._send_empty = send_empty
        self._note = note
        self._clock = clock or SystemClock()
        self._newest = -1
        self._moved_s = 0.0
        self._sent = 0
        self._noted: set[str] = set()

    async def check(self) -> None:
        """Raises ConfigInvalid if the chain has no blocks of the level, so that none would ever be confirmed."""
        if await self._newest_confirmed() is None:
            raise ConfigInvalid(
                f"the chain reports no {self._level} blocks, and the ceremony has to wait for one", hint=finality.HINT
            )

    async def head(self) -> int:
        newest = int(await reach(self._endpoints, lambda rpc: rpc.call(str, "eth_blockNumber")), 16)
        if newest != self._newest:
            self._newest = newest
            self._moved_s = self._clock.monotonic_s()
        return newest

    async def confirmed_hash(self, number: int) -> bytes | None:
        block_hash = await self._hash(number)
        if block_hash is None and self._wake and number == self._newest + 1:
            await self._wake()
        if block_hash is None and self._clock.monotonic_s() - self._moved_s >= STILL_S:
            while block_hash is None and await self._try_to_make_block():
                block_hash = await self._hash(number)
            self._moved_s = self._clock.monotonic_s()
        return block_hash

    async def _hash(self, number: int) -> bytes | None:
        if (confirmed := await self._newest_confirmed()) is None or confirmed < number:
            return None
        header = await reach(self._endpoints, lambda rpc: rpc.find(Header, "eth_getBlockByNumber", hex(number), False))
        return None if header is None else bytes.fromhex(header.hash.removeprefix("0x"))

    async def _newest_confirmed(self) -> int | None:
        """Returns the number of the newest confirmed block, or None if the chain does not know the level."""
        newest = await self.head()

        async def ask(rpc: Rpc) -> int | None:
            (answer,) = await rpc.batch([finality.ask(self._level)])
            return finality.block_of(answer, newest)

        return newest if self._level is Finality.LATEST else await reach(self._endpoints, ask)

    async def _try_to_make_block(self) -> bool:
        """Sends one empty transaction, given an account and fewer than TRANSACTIONS_MAX so far. True if it was mined at once."""
        if self._send_empty is None or self._sent >= TRANSACTIONS_MAX:
            self._note_once("the chain makes no blocks by itself: send transactions to it until the ceremony goes on")
            return False
        self._note_once("the chain stands still: sending empty transactions from the operator's account, so that it makes blocks")
        self._sent += 1
        began_s = self._clock.monotonic_s()
        try:
            await self._send_empty()
        except VeilError as error:
            self._note_once(f"an empty transaction failed: {error.message}")
            return False
        return self._clock.monotonic_s() - began_s < AT_ONCE_S

    def _note_once(self, text: str) -> None:
        if text not in self._noted:
            self._noted.add(text)
            self._note(text)
