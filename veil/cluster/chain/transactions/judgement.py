"""Judges by the account's state why an endpoint refused a transaction, because every client words its refusals differently.

If the endpoint knows the transaction by its hash, it has accepted it, whatever it answered. Otherwise the transaction is compared
with the account's nonces and balance, and with the base fee. The message decides only where servers behind one name contradict
each other, and where a pool has a rule of its own: a minimum fee, or one transaction at a time.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from decimal import ROUND_DOWN, ROUND_UP, Context
from typing import Any

from veil.base.types import Address
from veil.cluster.chain.endpoints.endpoint import is_behind, translated
from veil.cluster.chain.endpoints.rpc import Rpc, RpcRefused
from veil.cluster.chain.transactions.flight import Flight
from veil.errors import Refused, VeilError

_DELEGATED = re.compile(r"delegat|in-flight", re.IGNORECASE)
_TOO_EARLY = re.compile(r"nonce ?gap|future|nonce.*(too high|distant)|pool.*full", re.IGNORECASE)
_NONCE = re.compile(r"nonce|replace", re.IGNORECASE)
_POOR = re.compile(r"insufficient|balance", re.IGNORECASE)
"""These words say that several waiting transactions cost more together than the account has."""

_FEE = re.compile(r"underpriced|fee|tip|gas ?price", re.IGNORECASE)
_OVER_A_LIMIT = re.compile(r"exceed", re.IGNORECASE)
"""This word signals a limit of the endpoint's own, so offering more would not help."""


class NotTaken(Exception):
    """The pool does not have the transaction, and may accept it later or in another form."""


class OneAtATime(NotTaken):
    """The account has delegated code (EIP-7702): the pool accepts its next transaction once the one before is mined."""


class NonceTaken(NotTaken):
    """Another transaction has this nonce."""


class EndpointBehind(NotTaken):
    """The endpoint has not heard of an earlier transaction or block, or is full, and may accept this one in a moment."""


class TooCheap(NotTaken):
    """Blocks cost more than the transaction offers; or, with ``floor``, the endpoint accepts nothing at that price."""

    def __init__(self, offered: str, said: str, *, floor: bool) -> None:
        super().__init__()
        self.offered = offered
        self.said = said
        self.floor = floor


@dataclass(frozen=True, slots=True)
class Account:
    """Holds what an endpoint says of an account after it refused transactions."""

    known: frozenset[str]
    """Holds the hashes of the refused transactions that the endpoint has anyway."""
    used: int
    """This is the first nonce that no block has."""
    free: int
    """This is the first nonce that the pool does not have either."""
    balance_wei: int
    base_fee_wei: int

    @classmethod
    async def read(cls, rpc: Rpc, address: Address, refused: Sequence[Flight]) -> Account:
        """Asks the endpoint about the account. Raises ChainUnavailable."""
        used, free, balance, newest, *lookups = await rpc.batch(
            [
                ("eth_getTransactionCount", [address, "latest"]),
                ("eth_getTransactionCount", [address, "pending"]),
                ("eth_getBalance", [address, "latest"]),
                ("eth_getBlockByNumber", ["latest", False]),
                *(("eth_getTransactionByHash", [flight.hash]) for flight in refused),
            ]
        )
        known = {flight.hash for flight, answer in zip(refused, lookups, strict=True) if answer.optional(dict[str, Any])}
        return cls(
            known=frozenset(known),
            used=int(used.value(str), 16),
            free=int(free.value(str), 16),
            balance_wei=int(balance.value(str), 16),
            base_fee_wei=int(newest.value(dict[str, Any]).get("baseFeePerGas") or "0x0", 16),
        )


def classify_refusal(flight: Flight, error: RpcRefused, account: Account, *, again: bool) -> Exception | None:
    """Returns the exception that ``error`` stands for, or None if the endpoint has accepted the transaction.

    ``again`` says that an earlier attempt got no answer, so this endpoint or another may have accepted the transaction then.
    No refusal counts after that: the sender watches the transaction, and finds out.
    """
    message = error.said
    fees = flight.fees
    if again or flight.hash in account.known:
        return None
    if max(account.used, account.free) > flight.nonce:
        return NonceTaken()
    if account.balance_wei < flight.cost_wei:
        return insufficient_funds_error(flight.transaction["from"], account.balance_wei, flight.cost_wei)
    offered = f"{(fees.most if fees.tip is None else fees.tip) / 10**9:g} gwei"
    if fees.most < account.base_fee_wei:
        return TooCheap(offered, message, floor=False)
    if _DELEGATED.search(message):
        return OneAtATime(message)
    if _TOO_EARLY.search(message) or is_behind(error):
        return EndpointBehind(message)
    if _NONCE.search(message):
        return NonceTaken()
    if _POOR.search(message):
        return insufficient_funds_error(flight.transaction["from"], account.balance_wei, flight.cost_wei)
    if _FEE.search(message) and not _OVER_A_LIMIT.search(message):
        return TooCheap(offered, message, floor=True)
    return translated(error)


def insufficient_funds_error(address: str, balance_wei: int, needed_wei: int) -> VeilError:
    """Returns the error for an account that cannot pay."""
    balance = Context(3, ROUND_DOWN).divide(balance_wei, 10**18)
    needed = Context(3, ROUND_UP).divide(needed_wei, 10**18)
    return Refused(
        f"{address} cannot pay for the gas: it has {balance:f} ether, and up to {needed:f} are needed",
        hint="send ether to it",
    )
