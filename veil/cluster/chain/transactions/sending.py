"""Estimates, signs and broadcasts a batch of transactions: those that one account submits at the same moment.

A batch takes two requests, however many transactions it has. The first asks how much gas each needs, which nonce is free and what
gas costs. The second hands over all that were signed. A refusal by the contract shows at the estimate, before a nonce is taken.
The nonce is read again each time: a cached one goes wrong when a reorg undoes transactions or another process uses the key.
Servers behind one name do not know each other's transactions at once, so nonces that were just used are skipped even if an
endpoint calls them free.
"""

import logging
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

import msgspec
from tenacity import AsyncRetrying, retry_if_exception_type, stop_after_attempt, wait_exponential

from veil.base.types import Clock
from veil.cluster.chain.endpoints.endpoint import is_behind, reach, translated
from veil.cluster.chain.endpoints.failover import Endpoints
from veil.cluster.chain.endpoints.rpc import Call, Rpc, RpcAnswer, RpcRefused
from veil.cluster.chain.transactions.batching import Batcher
from veil.cluster.chain.transactions.fees import FeeCeiling, Fees, GasPrice
from veil.cluster.chain.transactions.flight import Flight
from veil.cluster.chain.transactions.judgement import (
    Account,
    EndpointBehind,
    NonceTaken,
    TooCheap,
    classify_refusal,
    insufficient_funds_error,
)
from veil.cluster.chain.transactions.signer import Signer
from veil.errors import ChainUnavailable, LimitExceeded, VeilError

logger = logging.getLogger(__name__)

NONCE_ATTEMPTS = 16
"""How often a transaction is signed again because another took its nonce, or because it offered too little."""

ATTEMPT_PAUSE_MAX_S = 2.0
"""The pauses between attempts grow from milliseconds to this. Together they are longer than a slot of 12 s."""

GAS_MARGIN = 1.3
"""The gas limit is this times the estimate: the state may have become more expensive (a slot that was set is empty again)."""

TRANSACTION_GAS_MAX = 2**24
"""No margin takes a gas limit above this: chains with EIP-7825 refuse that, whatever a block has room for."""

TOGETHER_MAX = 64
"""How many transactions one request holds: under a hundred kilobytes, and as many as pools keep waiting for one account."""

NONCE_LAG_S = 3.0
"""For how long a server may not know a transaction that another server behind the same name accepted."""

FLOOR_TIP_WEI = 10**6
"""How much is offered at least once an endpoint wants a higher tip; each refusal doubles it, within a bound."""

FLOOR_KEPT_S = 600.0
"""For how long a tip that an endpoint insisted on is offered without being asked for."""


@dataclass(frozen=True, slots=True)
class TransactionRequest:
    """Describes a transaction to send; ``gas`` is its limit, or None for what the estimate says."""

    sender: str
    to: str | None
    data: bytes
    value_wei: int = 0
    gas: int | None = None

    @property
    def call(self) -> dict[str, str]:
        """Returns the request as the endpoint accepts it."""
        fields = {"from": self.sender, "data": "0x" + self.data.hex(), "value": hex(self.value_wei)}
        return fields if self.to is None else fields | {"to": self.to}


@dataclass(frozen=True, slots=True)
class Market:
    """Holds what the chain says before a transaction is signed.

    That is the next free nonce, what gas costs, the newest block's number, and a block's gas limit.
    """

    nonce: int
    price: GasPrice
    block: int
    block_gas: int


class TransactionBatches:
    """Signs and hands over one account's transactions. Raises what :func:`veil.cluster.chain.endpoints.endpoint.reach` raises."""

    def __init__(self, endpoints: Endpoints, signer: Signer, clock: Clock, fee_max_wei: int | None) -> None:
        self.fee_max_wei = fee_max_wei
        self._endpoints = endpoints
        self._signer = signer
        self._clock = clock
        self._chain_id = 0
        self._floor_wei = 0
        self._floor_until_s = 0.0
        self._used: dict[int, float] = {}
        """Maps each nonce that counts as used, whatever an endpoint says, to the time until which it does."""
        self._batcher = Batcher(self._send_batch, most=TOGETHER_MAX, name="send transactions")

    async def close(self) -> None:
        """Stops sending."""
        await self._batcher.close()

    async def send(self, request: TransactionRequest) -> Flight:
        """Signs a transaction and hands it over. If the endpoint failed before it answered, it may not have the transaction.

        Raises OneAtATime, too.
        """
        try:
            async for attempt in AsyncRetrying(
                retry=retry_if_exception_type((NonceTaken, TooCheap, EndpointBehind)),
                stop=stop_after_attempt(NONCE_ATTEMPTS),
                wait=wait_exponential(multiplier=0.005, max=ATTEMPT_PAUSE_MAX_S),
                reraise=True,
            ):
                with attempt:
                    return await self._batcher(request)
        except NonceTaken as error:
            raise ChainUnavailable(
                f"{self._signer.address}: another transaction had the nonce in each of {NONCE_ATTEMPTS} attempts",
                hint="is another program using this key?",
            ) from error
        except EndpointBehind as error:
            raise ChainUnavailable(f"the RPC endpoint does not keep up: {error}", hint="ask another endpoint") from error
        except TooCheap as error:
            raise ChainUnavailable(
                f"{self._signer.address}: the RPC endpoint wants higher fees than {error.offered}: {error.said}",
                hint="ask another endpoint, or wait until blocks cost less; VEIL_CHAIN_FEE_MAX bounds the offer, too",
            ) from error
        raise AssertionError("unreachable: AsyncRetrying returns or raises")

    def ceiling(self, gas: int) -> FeeCeiling:
        """Returns the bound on the fees of a transaction with that gas limit."""
        return FeeCeiling(gas, self.fee_max_wei)

    def landed(self, nonce: int) -> None:
        """Notes that the nonce's transaction is mined. From then on the chain says whether it is used, also after a reorg."""
        self._used.pop(nonce, None)

    async def _send_batch(self, requests: Sequence[TransactionRequest]) -> list[Flight | Exception]:
        limits, market = await self._prepare(requests)
        free = self._free(market.nonce, len(requests))
        outcomes: dict[int, Flight | Exception] = {}
        signed: dict[int, Flight] = {}
        for index, (request, limit) in enumerate(zip(requests, limits, strict=True)):
            if isinstance(limit, Exception):
                outcomes[index] = limit
                continue
            try:
                fees = self.ceiling(limit).first(market.price)
                signed[index] = await self.sign(replace(request, gas=limit), free[len(signed)], fees)
            except VeilError as error:
                outcomes[index] = error
        refusals = await self._hand_over(list(signed.values()))
        for (index, flight), refusal in zip(signed.items(), refusals, strict=True):
            outcomes[index] = refusal or flight
        return [outcomes[index] for index in range(len(requests))]

    def _free(self, first: int, count: int) -> list[int]:
        """Returns ``count`` nonces from ``first`` on, without those that were just used."""
        now = self._clock.monotonic_s()
        self._used = {nonce: until for nonce, until in self._used.items() if until > now}
        candidates = range(first, first + count + len(self._used))
        return [nonce for nonce in candidates if nonce not in self._used][:count]

    async def _prepare(self, requests: Sequence[TransactionRequest]) -> tuple[list[int | VeilError], Market]:
        """Returns each request's gas limit or the reason why it is refused, and the market."""
        without_limit = [request for request in requests if request.gas is None]

        async def read(rpc: Rpc) -> tuple[list[int | VeilError], Market]:
            calls = [*(("eth_estimateGas", [request.call]) for request in without_limit), *self._market_calls()]
            answers = await rpc.batch(calls)
            market = self._market_in(answers[len(without_limit) :])
            estimates = iter([await self._gas_limit(rpc, *pair, market) for pair in zip(without_limit, answers, strict=False)])
            return [min(request.gas, market.block_gas) if request.gas else next(estimates) for request in requests], market

        return await reach(self._endpoints, read)

    async def _gas_limit(self, rpc: Rpc, request: TransactionRequest, answer: RpcAnswer, market: Market) -> int | VeilError:
        """Returns the gas limit, or why the request is refused. Raises if the endpoint is behind, so that it is asked again."""
        try:
            needed = _number(answer)
        except RpcRefused as error:
            if is_behind(error):
                raise
            meaning = translated(error, request.data)
            if meaning is not error:
                return meaning
            balance = int(await rpc.call(str, "eth_getBalance", request.sender, "latest"), 16)
            cannot_pay = balance < request.value_wei or (not balance and market.price.wei)
            return insufficient_funds_error(request.sender, balance, request.value_wei) if cannot_pay else error
        if needed > market.block_gas:
            return LimitExceeded(
                f"this needs {needed:,} gas, and a block of this chain has room for {market.block_gas:,}",
                hint="raise the chain's gas limit, or use another chain",
            )
        return min(with_margin(needed, GAS_MARGIN), market.block_gas)

    async def market(self) -> Market:
        """Returns the present nonce, price and block."""

        async def read(rpc: Rpc) -> Market:
            return self._market_in(await rpc.batch(self._market_calls()))

        return await reach(self._endpoints, read)

    def _market_calls(self) -> list[Call]:
        calls: list[Call] = [
            ("eth_getTransactionCount", [self._signer.address, "pending"]),
            ("eth_getBlockByNumber", ["latest", False]),
            ("eth_maxPriorityFeePerGas", []),
            ("eth_gasPrice", []),
        ]
        return calls if self._chain_id else [*calls, ("eth_chainId", [])]

    def _market_in(self, answers: Sequence[RpcAnswer]) -> Market:
        nonce, newest, tip, price, *chain_id = answers
        if chain_id:
            self._chain_id = _number(chain_id[0])
        block = newest.value(_Block)
        gas_price = self._price(block.base_fee_per_gas, tip, price)
        return Market(_number(nonce), gas_price, int(block.number, 16), int(block.gas_limit, 16))

    def _price(self, base_fee: str | None, tip: RpcAnswer, price: RpcAnswer) -> GasPrice:
        floor = self._floor_wei if self._clock.monotonic_s() < self._floor_until_s else 0
        if base_fee is None:
            return GasPrice(None, _number(price), floor)
        base = int(base_fee, 16)
        try:
            return GasPrice(base, _number(tip), floor)
        except RpcRefused:  # some endpoints only know the sum
            return GasPrice(base, max(_number(price) - base, 0), floor)

    async def sign(self, request: TransactionRequest, nonce: int, fees: Fees) -> Flight:
        """Signs the request as a transaction with that nonce, and does not send it yet."""
        transaction = {
            **fees.fields,
            "chainId": self._chain_id,
            "nonce": nonce,
            "from": request.sender,
            "data": request.data,
            "value": request.value_wei,
            "gas": request.gas,
            **({} if request.to is None else {"to": request.to}),
        }
        return Flight(transaction, await self._signer.sign_transaction(transaction), self._clock.monotonic_s())

    async def hand_over(self, flight: Flight) -> None:
        """Gives a signed transaction to the endpoint; giving the same one twice is no error.

        Raises NotTaken.
        """
        (refusal,) = await self._hand_over([flight])
        if refusal is not None:
            raise refusal

    async def is_known(self, flight: Flight) -> bool:
        """True if the endpoint has any version of the transaction. Raises ChainUnavailable."""

        async def read(rpc: Rpc) -> bool:
            calls = [("eth_getTransactionByHash", ["0x" + tx_hash.hex()]) for tx_hash in flight.hashes]
            return any(answer.optional(dict[str, Any]) for answer in await rpc.batch(calls))

        return await reach(self._endpoints, read)

    async def _hand_over(self, flights: Sequence[Flight]) -> list[Exception | None]:
        """Returns why each transaction was refused; None if it was accepted, or may have been by an endpoint that then failed."""
        tries = 0

        async def send(rpc: Rpc) -> list[Exception | None]:
            nonlocal tries
            tries += 1
            answers = await rpc.batch([("eth_sendRawTransaction", ["0x" + flight.raw.hex()]) for flight in flights])
            errors = [_refusal(answer) for answer in answers]
            if not any(errors):
                return [None] * len(flights)
            refused = [flight for flight, error in zip(flights, errors, strict=True) if error]
            account = await Account.read(rpc, self._signer.address, refused)
            return [
                classify_refusal(flight, error, account, again=tries > 1) if error else None
                for flight, error in zip(flights, errors, strict=True)
            ]

        try:
            refusals = await reach(self._endpoints, send) if flights else []
        except ChainUnavailable as error:
            logger.warning("it is unknown whether the endpoint accepted %d transactions: %s", len(flights), error.message)
            refusals = [None] * len(flights)
        self._learn(flights, refusals)
        return refusals

    def _learn(self, flights: Sequence[Flight], refusals: Sequence[Exception | None]) -> None:
        """Notes which nonces are used now, and what the endpoint wants for its gas."""
        now = self._clock.monotonic_s()
        for flight, refusal in zip(flights, refusals, strict=True):
            if refusal is None or isinstance(refusal, NonceTaken):
                self._used[flight.nonce] = now + NONCE_LAG_S
            if isinstance(refusal, TooCheap) and refusal.floor:
                offered = flight.fees.most if flight.fees.tip is None else flight.fees.tip
                self._floor_wei = max(2 * offered, FLOOR_TIP_WEI)
                self._floor_until_s = now + FLOOR_KEPT_S


def with_margin(gas: int, factor: float) -> int:
    """Returns a higher gas limit. TRANSACTION_GAS_MAX bounds it, unless ``gas`` shows that the chain allows more."""
    more = int(gas * factor)
    return more if gas > TRANSACTION_GAS_MAX else min(more, TRANSACTION_GAS_MAX)


class _Block(msgspec.Struct, frozen=True, rename="camel"):
    """Holds what a sender needs of the newest block. Chains without EIP-1559 have no base fee."""

    number: str
    gas_limit: str
    base_fee_per_gas: str | None = None


def _refusal(answer: RpcAnswer) -> RpcRefused | None:
    try:
        answer.value(str)
    except RpcRefused as error:
        return error
    return None


def _number(answer: RpcAnswer) -> int:
    return int(answer.value(str), 16)
