"""Replaces what keeps an account's transactions from being mined: blocks accept them only in the order of their nonces.

A transaction of this process is signed again with higher fees, even after its caller has stopped waiting. An unknown one (of
another program, or from before a restart) and an unused nonce give way to a filler: a transfer of nothing to the account itself.
What an endpoint says of an unknown transaction is never signed.

Fees rise every 15 s: four times, and after that whenever they are below the chain's price. The fees of a transaction that has
timed out are raised while others wait behind it, and it counts as unknown if the ceiling, the balance or the pool prevents that.
"""

import logging
from collections.abc import Sequence

from veil.base.types import Clock
from veil.cluster.chain.transactions.fees import Fees
from veil.cluster.chain.transactions.flight import Flight
from veil.cluster.chain.transactions.judgement import NotTaken
from veil.cluster.chain.transactions.sending import Market, TransactionBatches, TransactionRequest
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import Refused, VeilError

logger = logging.getLogger(__name__)

REPLACEMENTS_MAX = 4
"""How often a transaction is replaced although it offers what blocks cost. One that offers less is always replaced."""

PASSED_OVER_BLOCKS = 2
"""How many blocks must leave out an unknown transaction that was next, before it counts as stuck."""

UNKNOWN_PATIENCE = 2
"""An unknown transaction gets this many times as long as one of this process: its own sender may still replace it."""

UNAWAITED_MAX = 256
"""How many transactions are remembered after their callers stopped waiting, lowest nonces first."""

GAS_FOR_NOTHING = 21_000
"""How much gas a transaction needs that does nothing."""


class Replacements:
    """Raises the fees of one account's transactions, each at most once in ``after_s``. Raises ChainUnavailable."""

    def __init__(self, batches: TransactionBatches, signer: Signer, clock: Clock, *, after_s: float) -> None:
        self._batches = batches
        self._signer = signer
        self._clock = clock
        self._after_s = after_s
        self._unawaited: dict[int, Flight] = {}
        self._seen = (0, 0.0)
        """Holds a nonce and a time: all nonces below that nonce have been in the pool since then."""
        self._lowest = (-1, 0)
        """Holds a nonce and a block: that nonce has been the next to be mined since that block."""

    def adopt(self, flight: Flight) -> None:
        """Remembers a transaction that no caller waits for, in case later ones wait behind it."""
        self._unawaited[flight.nonce] = flight
        if len(self._unawaited) > UNAWAITED_MAX:
            del self._unawaited[max(self._unawaited)]

    def forget(self, nonce: int) -> None:
        """Notes that a new transaction has the nonce."""
        self._unawaited.pop(nonce, None)

    def is_due(self, flight: Flight) -> bool:
        return flight.sent_s + self._after_s < self._clock.monotonic_s()

    async def raise_fees(self, flight: Flight) -> bool:
        """Sends the transaction again with higher fees, if that may help. False if the pool, balance or ceiling forbids it."""
        price = (await self._batches.market()).price
        flight.sent_s = self._clock.monotonic_s()
        if len(flight.versions) > REPLACEMENTS_MAX and not price.is_above(flight.fees):
            return True
        try:
            fees = self._batches.ceiling(flight.gas).after(flight.fees, price)
            transaction = flight.transaction | fees.fields
            newer = Flight(transaction, await self._signer.sign_transaction(transaction), flight.sent_s)
            await self._batches.hand_over(newer)
        except NotTaken:
            return False
        except VeilError as error:
            logger.warning("the transaction with nonce %d is not replaced: %s", flight.nonce, error.message)
            flight.not_replaced = error.message
            return not isinstance(error, Refused)
        logger.info("transaction with nonce %d replaced: up to %d wei per gas", flight.nonce, fees.most)
        flight.replaced(newer)
        return True

    async def clear(self, nonces: range) -> None:
        """Unsticks the pool's transactions with these nonces. The first is the next to be mined, and no caller waits for any."""
        self._unawaited = {nonce: flight for nonce, flight in self._unawaited.items() if nonce >= nonces.start}
        if not nonces:
            return
        if nonces.start >= self._seen[0]:
            self._seen = (nonces.stop, self._clock.monotonic_s())
        for nonce, flight in sorted(self._unawaited.items()):
            if nonce not in nonces or not self.is_due(flight):
                continue
            if not await self._batches.is_known(flight) or not await self.raise_fees(flight):
                self.forget(nonce)  # another may have taken its nonce, or the account can pay only for a filler
        if nonces.start not in self._unawaited:
            await self._outbid(nonces.start, await self._batches.market())

    async def fill(self, nonce: int) -> None:
        """Sends a filler with a nonce that no transaction has."""
        logger.warning("%s: nonce %d is used by no transaction: filling it", self._signer.address, nonce)
        price = (await self._batches.market()).price
        try:
            await self._send_filler(nonce, [self._batches.ceiling(GAS_FOR_NOTHING).first(price)])
        except Refused as error:
            logger.warning("nonce %d is not filled: %s", nonce, error.message)

    async def _outbid(self, nonce: int, market: Market) -> None:
        """Sends a filler in place of an unknown transaction, once that is stuck."""
        now = self._clock.monotonic_s()
        if self._lowest[0] != nonce:
            self._lowest = (nonce, market.block)
        if market.block < self._lowest[1] + PASSED_OVER_BLOCKS or now < self._seen[1] + UNKNOWN_PATIENCE * self._after_s:
            return
        logger.warning("%s: an unknown transaction with nonce %d holds up later ones: cancelling it", self._signer.address, nonce)
        try:
            if await self._send_filler(nonce, self._batches.ceiling(GAS_FOR_NOTHING).bids(market.price)):
                return
        except VeilError as error:
            logger.warning("the transaction with nonce %d is not cancelled: %s", nonce, error.message)
        self._seen = (self._seen[0], now)

    async def _send_filler(self, nonce: int, offers: Sequence[Fees]) -> bool:
        """True if the pool accepts one of the offers, which are tried in their order."""
        request = TransactionRequest(self._signer.address, self._signer.address, b"", gas=GAS_FOR_NOTHING)
        for fees in offers:
            filler = await self._batches.sign(request, nonce, fees)
            try:
                await self._batches.hand_over(filler)
            except NotTaken:
                logger.debug("nonce %d cannot be filled for %d wei per gas", nonce, fees.most)
                continue
            self.adopt(filler)
            return True
        return False
