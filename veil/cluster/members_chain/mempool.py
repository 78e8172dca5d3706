"""Carries transactions between the members' geths, through CometBFT's mempool.

geth's pool judges, orders and keeps transactions. The mempool only spreads them, and starts a block while it holds any.
"""

import asyncio
from collections import deque
from contextlib import suppress

from veil.cluster.chain.endpoints.rpc import RpcRefused
from veil.cluster.chain.keccak import keccak
from veil.cluster.members_chain.programs.comet import CometClient
from veil.cluster.members_chain.programs.geth import GethClient, from_hex, to_hex
from veil.cluster.members_chain.rules.blocks import PRICE_LEAST_WEI, EvmBlock, pays_enough
from veil.errors import ChainUnavailable

HELD_BLOCKS = 5
"""The mempool drops a transaction after so many blocks: one behind a gap in its nonces would start empty blocks for ever."""

SWEEP_S = 5.0
"""How often the transactions that still wait in geth's pool are spread again."""

BLOCK_REQUEST = b"?"
"""No transaction of Ethereum begins like this."""


def block_request(head: int) -> bytes:
    """Returns a mempool entry that wakes the validators for the block after ``head``.

    It gets into no block, and release 0.8.0 drops it.
    """
    return BLOCK_REQUEST + head.to_bytes(8)


class TransactionCarrier:
    """Moves transactions between geth's pool and CometBFT's mempool. It lives as long as one run of CometBFT."""

    def __init__(self, geth: GethClient, comet: CometClient) -> None:
        self._geth = geth
        self._comet = comet
        self._blocks_left: dict[bytes, int] = {}
        self._mined: deque[set[bytes]] = deque(maxlen=2)
        """Holds the hashes of the last two blocks' transactions: geth's pool learns of a block late, and would call them known.
        """

    async def holds(self, transaction: bytes, *, again: bool) -> bool:
        digest = keccak(transaction)
        if any(digest in mined for mined in self._mined):
            return False
        if again or digest in self._blocks_left:
            return digest in self._blocks_left
        if not pays_enough(transaction):
            return False
        self._blocks_left[digest] = HELD_BLOCKS
        try:
            await self._geth.call("eth_sendRawTransaction", to_hex(transaction))
        except RpcRefused as error:
            if error.said != "already known":
                self._blocks_left.pop(digest, None)
        return digest in self._blocks_left

    def saw(self, block: EvmBlock) -> None:
        self._mined.append(set(map(keccak, block.transactions)))
        self._blocks_left = {digest: left - 1 for digest, left in self._blocks_left.items() if left > 1}

    async def spread_new(self) -> None:
        async for digest in self._geth.new_transactions():
            await self._spread(digest)

    async def spread_waiting(self) -> None:
        while True:
            waiting = (await self._geth.call("txpool_content"))["pending"] if await self._geth.has_work() else {}
            for by_nonce in waiting.values():
                for nonce in sorted(by_nonce, key=int):
                    if int(by_nonce[nonce].get("maxFeePerGas") or by_nonce[nonce]["gasPrice"], 16) < PRICE_LEAST_WEI:
                        break  # the account's later ones wait behind it
                    await self._spread(from_hex(by_nonce[nonce]["hash"]))
            await asyncio.sleep(SWEEP_S)

    async def _spread(self, digest: bytes) -> None:
        if digest not in self._blocks_left:
            with suppress(
                ChainUnavailable
            ):  # the mempool is full or busy, or geth has dropped it: the next sweep sees what is left
                if raw := from_hex(await self._geth.call("eth_getRawTransactionByHash", to_hex(digest)) or "0x"):
                    await self._comet.broadcast(raw)
