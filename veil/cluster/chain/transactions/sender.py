"""Sends one account's transactions, and follows each to its receipt.

They are sent as :mod:`veil.cluster.chain.transactions.sending` describes; a transaction that loses a race for a nonce takes the
next one. While a transaction waits, the sender checks what became of it. If another transaction used its nonce, it is sent with a
new one. If the pool forgot it, it is sent again. If it stays in the pool or waits behind another,
:mod:`veil.cluster.chain.transactions.replacements` helps.
"""

import asyncio
import bisect
import contextlib
import logging
from collections.abc import Awaitable, Callable, Iterator, Sequence

from veil.base.types import Address, Clock, SystemClock
from veil.cluster.chain import reverts
from veil.cluster.chain.endpoints.endpoint import reach
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Rpc, RpcRefused
from veil.cluster.chain.standstill import Standstill
from veil.cluster.chain.transactions.batching import MAY_BE_MINED, Batcher, closed
from veil.cluster.chain.transactions.flight import GAP_FILLS_MAX, Flight
from veil.cluster.chain.transactions.judgement import NonceTaken, NotTaken, OneAtATime, TooCheap
from veil.cluster.chain.transactions.receipts import RpcReceipt, SentReceipt
from veil.cluster.chain.transactions.replacements import GAS_FOR_NOTHING, Replacements
from veil.cluster.chain.transactions.sending import NONCE_ATTEMPTS, TransactionBatches, TransactionRequest, with_margin
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import ChainUnavailable, DeadlineExceeded, Refused, VeilError

logger = logging.getLogger(__name__)

DEADLINE_S = 60.0
"""How long a transaction may take to be mined, from when it was sent or the one before it was mined."""

REPLACE_AFTER_S = 15.0
"""How long one version of a transaction is waited for before it is replaced: a slot of 12 s, and time to hear of it."""

OUT_OF_GAS_SHARE = 0.95
"""A failed transaction that used this much of its limit ran out of gas: each call withholds 1/64 (EIP-150), the proxy is one."""

POLL_FIRST_S = 0.01
POLL_LAST_S = 0.5
"""How long the pauses between polls for a receipt are: the first ones are short for chains that mine at once."""

POLL_GROWTH = 1.4

RECEIPT_LOOKS = 4
"""How often a receipt is looked for after its nonce was used, before another transaction is thought to have it."""

CHECK_EVERY_S = 2.0
"""How often a waiting transaction is looked for in the pool."""

LOOKED_AFTER = 32
"""How many of the waiting transactions are checked, lowest nonces first: the others cannot be mined before those."""


async def _no_standstill() -> Standstill | None:
    return None


class Sender:
    """Sends the transactions of one key. A process needs one sender; several work too, but they race for nonces."""

    def __init__(
        self,
        endpoints: Endpoints,
        signer: Signer,
        *,
        fee_max_wei: int | None = None,
        deadline_s: float = DEADLINE_S,
        replace_after_s: float = REPLACE_AFTER_S,
        check_every_s: float = CHECK_EVERY_S,
        clock: Clock | None = None,
    ) -> None:
        self.endpoints = endpoints
        self._signer = signer
        self._deadline_s = deadline_s
        self._check_every_s = check_every_s
        self._clock = clock or SystemClock()
        self._batches = TransactionBatches(endpoints, signer, self._clock, fee_max_wei)
        self._replacements = Replacements(self._batches, signer, self._clock, after_s=replace_after_s)
        self._turn = asyncio.Lock()
        """The next transaction to be sent holds this lock, while the pool accepts only one at a time."""
        self._receipts = Batcher(self._read_receipts, most=2 * LOOKED_AFTER, name="read receipts")
        self._waiting: list[int] = []
        """Holds the nonces of the transactions that callers wait for, in ascending order."""
        self._landed_s = float("-inf")
        """When a waiting transaction, or one before it, was last mined."""
        self._closed = False
        self.ask_standstill: Callable[[], Awaitable[Standstill | None]] = _no_standstill
        """While this returns a standstill, no transaction is sent, and no caller waits for one that was sent."""
        self.pause: Callable[[float], Awaitable[None]] = asyncio.sleep
        """Waits between two polls for a receipt. It may return early when there is a new block."""

    @property
    def is_waiting(self) -> bool:
        """True if a caller waits for a transaction to be mined."""
        return bool(self._waiting)

    async def require_blocks(self) -> None:
        """Raises ChainStands during a standstill."""
        if (standstill := await self.ask_standstill()) is not None:
            raise standstill.refusal()

    async def send_empty(self) -> None:
        """Hands over a transaction that changes nothing, also during a standstill, and does not wait for it."""
        request = TransactionRequest(self._signer.address, self._signer.address, b"", gas=GAS_FOR_NOTHING)
        with contextlib.suppress(OneAtATime):
            self._replacements.adopt(await self._batches.send(request))

    async def tend_pool(self) -> bool:
        """True if the pool has a transaction of this account. If no caller waits, raises its fees: they may be too low."""
        used, free = await self._nonces()
        if not self._waiting:
            await self._replacements.clear(range(used, free))
        return used < free

    def limit_fees(self, fee_max_wei: int | None) -> None:
        """Sets the most that one transaction may cost (VEIL_CHAIN_FEE_MAX); None for the default."""
        self._batches.fee_max_wei = fee_max_wei

    async def close(self) -> None:
        """Stops sending. What was sent may still be mined; callers that wait for it get ChainUnavailable."""
        self._closed = True
        await self._batches.close()
        await self._receipts.close()

    async def send(
        self,
        to: Address | None,
        data: bytes,
        *,
        value_wei: int = 0,
        gas: int | None = None,
        left: Callable[[], None] = lambda: None,
    ) -> SentReceipt:
        """Sends a transaction, and returns its receipt once it is mined and has succeeded.

        Raises the contract's error (:mod:`veil.cluster.chain.reverts`), ChainUnavailable, ChainStands, Refused (no ether, or too
        expensive), and DeadlineExceeded. Only after DeadlineExceeded may the transaction still be mined. ``left`` is called once
        the endpoint has it.
        """
        request = TransactionRequest(self._signer.address, to, data, value_wei, gas)
        is_gas_fixed = gas is not None
        for _ in range(NONCE_ATTEMPTS):
            await self.require_blocks()
            flight = await self._leave(request)
            left()
            receipt = await self._wait(flight)
            if receipt is None:
                continue
            if int(receipt.status, 16) == 1:
                return SentReceipt.of(receipt)
            if not is_gas_fixed and int(receipt.gas_used, 16) >= flight.gas * OUT_OF_GAS_SHARE:
                request = TransactionRequest(request.sender, to, data, value_wei, with_margin(flight.gas, 2))
                is_gas_fixed = True
                continue
            raise await self._revert_reason(request, receipt)
        raise ChainUnavailable(
            f"{self._signer.address}: {NONCE_ATTEMPTS} transactions in a row lost their nonce or their gas",
            hint="is another program sending with the same key all the time?",
        )

    async def _leave(self, request: TransactionRequest) -> Flight:
        begun_s = self._clock.monotonic_s()
        if not self._turn.locked():
            with contextlib.suppress(OneAtATime):
                return await self._batches.send(request)
        async with self._turn:
            return await self._submit_when_pool_empty(request, begun_s)

    async def _submit_when_pool_empty(self, request: TransactionRequest, begun_s: float) -> Flight:
        """Hands the transaction over once the pool has no other of this account."""
        pause = POLL_FIRST_S
        checked_s = begun_s
        while (now := self._clock.monotonic_s()) <= max(begun_s, self._landed_s) + self._deadline_s:
            used, free = await self._nonces()
            if used >= free:
                with contextlib.suppress(OneAtATime):
                    return await self._batches.send(request)
            elif not self._waiting and checked_s + self._check_every_s < now:
                checked_s = now
                await self._replacements.clear(range(used, free))
            await asyncio.sleep(pause)
            pause = min(pause * POLL_GROWTH, POLL_LAST_S)
            if self._closed:
                raise closed()
        raise ChainUnavailable(
            f"{self._signer.address} has delegated code and sends one transaction at a time, "
            f"but the one before is not mined after {self._deadline_s:.0f} s",
            hint="this one was not sent: try again, or use an account without delegated code",
        )

    # waiting

    async def _wait(self, flight: Flight) -> RpcReceipt | None:
        """Returns the receipt, or None when another transaction used the nonce."""
        bisect.insort(self._waiting, flight.nonce)
        self._replacements.forget(flight.nonce)
        try:
            receipt = await self._watch(flight)
        except BaseException as error:
            self._replacements.adopt(flight)
            if isinstance(error, VeilError) and not isinstance(error, DeadlineExceeded):
                raise DeadlineExceeded(f"transaction {flight.hash} was sent, and {error.message}", hint=MAY_BE_MINED) from error
            raise
        finally:
            self._waiting.remove(flight.nonce)
        if receipt is not None:
            self._batches.landed(flight.nonce)
            self._landed_s = self._clock.monotonic_s()
        return receipt

    async def _watch(self, flight: Flight) -> RpcReceipt | None:
        pause = POLL_FIRST_S
        sent_s = self._clock.monotonic_s()
        checked_s = sent_s
        asked_s = sent_s
        while True:
            await self.pause(pause)
            pause = min(pause * POLL_GROWTH, POLL_LAST_S)
            deadline = max(sent_s, self._landed_s) + self._deadline_s
            now = self._clock.monotonic_s()
            is_in_front = self._is_among_the_first(flight)
            with self._ignoring_outages():
                receipt = await self._find_receipt(flight) if is_in_front else None
                if receipt is not None:
                    return receipt
                if is_in_front and checked_s + self._check_every_s < now <= deadline:
                    checked_s = now
                    if not await self._can_be_mined(flight):
                        receipt = await self._receipt_with_retries(flight)
                        if receipt is not None or not await self._batches.is_known(flight):
                            return receipt
                if is_in_front and now <= deadline and self._replacements.is_due(flight):
                    await self._replacements.raise_fees(flight)
            if asked_s + self._check_every_s < now:
                asked_s = now
                if (standstill := await self.ask_standstill()) is not None:
                    raise DeadlineExceeded(f"transaction {flight.hash} was sent, and {standstill}", hint=MAY_BE_MINED)
            if now > deadline:
                why = f"; its fees were not raised: {flight.not_replaced}" if flight.not_replaced else ""
                raise DeadlineExceeded(
                    f"transaction {flight.hash} is not mined after {self._deadline_s:.0f} s{why}", hint=MAY_BE_MINED
                )

    @contextlib.contextmanager
    def _ignoring_outages(self) -> Iterator[None]:
        """Logs and ignores a failure of the endpoint, which says nothing about a sent transaction. The caller polls again."""
        try:
            yield
        except ChainUnavailable as error:
            if self._closed:
                raise
            logger.info("%s waits for a transaction, and the endpoint fails: %s", self._signer.address, error.message)

    def _is_among_the_first(self, flight: Flight) -> bool:
        return bisect.bisect_left(self._waiting, flight.nonce) < LOOKED_AFTER

    async def _receipt_with_retries(self, flight: Flight) -> RpcReceipt | None:
        """Returns the receipt of a transaction whose nonce is used, or None if there is none after RECEIPT_LOOKS attempts.

        A chain's nodes count a nonce before they know the receipt, which is why this asks several times.
        """
        for look in range(RECEIPT_LOOKS):
            receipt = await self._find_receipt(flight)
            if receipt is not None:
                return receipt
            await asyncio.sleep(POLL_LAST_S * look)
        return None

    async def _find_receipt(self, flight: Flight) -> RpcReceipt | None:
        receipts = await asyncio.gather(*(self._receipts(tx_hash) for tx_hash in flight.hashes))
        return next((receipt for receipt in receipts if receipt is not None), None)

    async def _read_receipts(self, hashes: Sequence[bytes]) -> list[RpcReceipt | Exception | None]:
        """Returns the receipts up to the endpoint's head.

        geth serves a receipt a moment before its head moves. Until then, calls and estimates see the state before it.
        """

        async def read(rpc: Rpc) -> list[RpcReceipt | Exception | None]:
            calls = (("eth_getTransactionReceipt", ["0x" + tx_hash.hex()]) for tx_hash in hashes)
            *answers, newest = await rpc.batch([*calls, ("eth_blockNumber", [])])
            head = int(newest.value(str), 16)
            receipts = (answer.optional(RpcReceipt) for answer in answers)
            return [receipt if receipt is not None and int(receipt.block_number, 16) <= head else None for receipt in receipts]

        return await reach(self.endpoints, read)

    async def _can_be_mined(self, flight: Flight) -> bool:
        """True if the transaction can still be mined; sends it again in case it was forgotten, and clears the way for it."""
        used, free = await self._nonces()
        if used > flight.nonce:
            return False
        if flight.nonce == self._waiting[0]:
            await self._clear_before(flight, used, free)
        try:
            await self._batches.hand_over(flight)
        except NonceTaken:
            return True
        except TooCheap:
            await self._replacements.raise_fees(flight)
            return True
        except (NotTaken, VeilError) as error:
            logger.info("transaction %s was refused when sent again, and may still be mined: %s", flight.hash, error)
            return True
        # A nonce of our own is no gap: its transaction is sent again and replaced, and would lose its place to the filler.
        gap = free if free < flight.nonce and free not in self._waiting else None
        # Seen twice, because another program that has that nonce sends it again by itself.
        if gap is not None and gap == flight.gap_seen and flight.gap_fills < GAP_FILLS_MAX:
            flight.gap_fills += 1
            await self._replacements.fill(gap)
        flight.gap_seen = gap
        return True

    async def _clear_before(self, flight: Flight, used: int, free: int) -> None:
        """Unsticks the pool's transactions before the first waiting one. Its deadline restarts when one of those is mined."""
        if flight.used_seen is not None and used > flight.used_seen:
            self._landed_s = self._clock.monotonic_s()
        flight.used_seen = max(used, flight.used_seen or 0)
        await self._replacements.clear(range(used, min(free, flight.nonce)))

    async def _nonces(self) -> tuple[int, int]:
        """Returns the first nonce that no block has, and the first that the pool does not have either."""

        async def read(rpc: Rpc) -> tuple[int, int]:
            calls = [("eth_getTransactionCount", [self._signer.address, block]) for block in ("latest", "pending")]
            used, free = await rpc.batch(calls)
            return int(used.value(str), 16), int(free.value(str), 16)

        return await reach(self.endpoints, read)

    async def _revert_reason(self, request: TransactionRequest, receipt: RpcReceipt) -> VeilError:
        """Returns why a mined transaction reverted.

        It simulates the call again on top of its block, or on the newest block if that state is gone.
        """
        for block in (receipt.block_number, "latest"):
            try:
                await self.endpoints.current().call(str, "eth_call", request.call, block)
            except RpcRefused as error:
                known = reverts.from_refusal(error, request.data)
                if known is not None:
                    return known
                continue
            except ChainUnavailable:
                logger.debug("the endpoint failed before it reported why a transaction reverted")
            break
        return Refused(
            f"transaction {receipt.transaction_hash} was reverted, but would succeed now",
            hint="another transaction came first: read the current state, then try again",
        )
