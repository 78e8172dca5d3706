"""Tracks one signed transaction until it is mined: its nonce, its fees, and everything that was broadcast for them.

A transaction that waits too long is replaced by one with the same nonce and higher fees. Any of the versions may be the one that
is mined, so all of them are looked for.
"""

from dataclasses import dataclass, field
from typing import Any

from eth_hash.auto import keccak

from veil.cluster.chain.transactions.fees import Fees

GAP_FILLS_MAX = 16
"""How many unused nonces are filled for one transaction."""


@dataclass(slots=True)
class Flight:
    """Tracks one nonce's transaction; ``versions`` are its raw forms, oldest first."""

    transaction: dict[str, Any]
    raw: bytes
    sent_s: float
    versions: list[bytes] = field(default_factory=list)
    not_replaced: str = ""
    """Says why the newest version could not be replaced, if that was tried."""
    gap_fills: int = 0
    gap_seen: int | None = None
    """The last check of the pool found this nonce unused, below the transaction's own."""
    used_seen: int | None = None
    """The checks so far found all nonces below this one mined."""

    def __post_init__(self) -> None:
        self.versions.append(self.raw)

    @property
    def nonce(self) -> int:
        return int(self.transaction["nonce"])

    @property
    def gas(self) -> int:
        return int(self.transaction["gas"])

    @property
    def fees(self) -> Fees:
        if "gasPrice" in self.transaction:
            return Fees(self.transaction["gasPrice"], None)
        return Fees(self.transaction["maxFeePerGas"], self.transaction["maxPriorityFeePerGas"])

    @property
    def cost_wei(self) -> int:
        """Returns what the account must have for the transaction."""
        return int(self.transaction["value"]) + self.gas * self.fees.most

    @property
    def hash(self) -> str:
        """Returns the hash of the newest version, as endpoints write it."""
        return "0x" + self.hashes[0].hex()

    @property
    def hashes(self) -> list[bytes]:
        """Returns the hashes of all versions, newest first."""
        return [bytes(keccak(raw)) for raw in reversed(self.versions)]

    def replaced(self, by: Flight) -> None:
        """Makes ``by`` the newest version."""
        self.transaction = by.transaction
        self.raw = by.raw
        self.sent_s = by.sent_s
        self.versions.append(by.raw)
        self.not_replaced = ""
