"""Judges by the account's state why an endpoint refused a transaction: every client says it in other words.

What the endpoint knows by its hash was taken, whatever was answered. What it does not know is compared with the account: its
nonces, its balance, the base fee. Words only decide where servers behind one name contradict each other, and where a pool has
a rule of its own: a minimum fee, or one transaction at a time.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from decimal import ROUND_DOWN, ROUND_UP, Context
from typing import Any

from veil.chain.endpoints.endpoint import is_behind, translated
from veil.chain.endpoints.rpc import Rpc, RpcRefused
from veil.chain.transactions.flight import Flight
from veil.errors import Refused, VeilError
from veil.types import Address

_DELEGATED = re.compile(r"delegat|in-flight", re.IGNORECASE)
_TOO_EARLY = re.compile(r"nonce ?gap|future|nonce.*(too high|distant)|pool.*full", re.IGNORECASE)
_NONCE = re.compile(r"nonce|replace", re.IGNORECASE)
_POOR = re.compile(r"insufficient|balance", re.IGNORECASE)
"""These words say that several waiting transactions cost more together than the account has."""

_FEE = re.compile(r"underpriced|fee|tip|gas ?price", re.IGNORECASE)
_OVER_A_LIMIT = re.compile(r"exceed", re.IGNORECASE)
"""This word means a limit of the endpoint's own: offering more would be the wrong answer."""


class NotTaken(Exception):
    """The pool does not have the transaction, and may accept it later or in another form."""


class OneAtATime(NotTaken):
    """The account has delegated code (EIP-7702): the pool accepts its next transaction once the one before is mined."""


class NonceTaken(NotTaken):
    """Another transaction has this nonce."""


class EndpointBehind(NotTaken):
    """The endpoint has not heard of an earlier transaction or block, or is full, and may take this one in a moment."""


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
    """Holds the hashes of the refused transactions that the endpoint has all the same."""
    used: int
    """This is the first nonce that no block has."""
    free: int
    """This is the first nonce that the pool does not have either."""
    balance_wei: int
    base_fee_wei: int

    @classmethod
    async def read(cls, rpc: Rpc, address: Address, refused: Sequence[Flight]) -> "Account":
        """Asks the endpoint about the account. Raises ChainUnavailable."""
        used, free, balance, newest, *found = await rpc.batch(
            [
                ("eth_getTransactionCount", [address, "latest"]),
                ("eth_getTransactionCount", [address, "pending"]),
                ("eth_getBalance", [address, "latest"]),
                ("eth_getBlockByNumber", ["latest", False]),
                *(("eth_getTransactionByHash", [flight.hash]) for flight in refused),
            ]
        )
        known = {flight.hash for flight, answer in zip(refused, found, strict=True) if answer.optional(dict[str, Any])}
        return cls(
            known=frozenset(known),
            used=int(used.value(str), 16),
            free=int(free.value(str), 16),
            balance_wei=int(balance.value(str), 16),
            base_fee_wei=int(newest.value(dict[str, Any]).get("baseFeePerGas") or "0x0", 16),
        )


def judged(flight: Flight, error: RpcRefused, account: Account, *, again: bool) -> Exception | None:
    """Returns what ``error`` means; None where the transaction was taken.

    ``again``: it may have been by an earlier attempt, of which no answer came.
    """
    said, fees = error.said, flight.fees
    if flight.hash in account.known:
        return None
    if max(account.used, account.free) > flight.nonce:
        return NonceTaken()
    if account.balance_wei < flight.cost_wei:
        return poor(flight.transaction["from"], account.balance_wei, flight.cost_wei)
    offered = f"{(fees.most if fees.tip is None else fees.tip) / 10**9:g} gwei"
    if fees.most < account.base_fee_wei:
        return TooCheap(offered, said, floor=False)
    if _DELEGATED.search(said):
        return OneAtATime(said)
    if _TOO_EARLY.search(said) or is_behind(error):
        return EndpointBehind(said)
    if _NONCE.search(said):
        return NonceTaken()
    if _POOR.search(said):
        return poor(flight.transaction["from"], account.balance_wei, flight.cost_wei)
    if _FEE.search(said) and not _OVER_A_LIMIT.search(said):
        return TooCheap(offered, said, floor=True)
    return None if again else translated(error)


def poor(address: str, balance_wei: int, needed_wei: int) -> VeilError:
    """Returns the error for an account that cannot pay."""
    has, needed = Context(3, ROUND_DOWN).divide(balance_wei, 10**18), Context(3, ROUND_UP).divide(needed_wei, 10**18)
    return Refused(
        f"{address} cannot pay for the gas: it has {has:f} ether, and up to {needed:f} are needed",
        hint="send ether to it",
    )
