"""Tracks one signed transaction until it is mined: its nonce, its fees, and everything that was broadcast for them.

A transaction that waits too long is replaced by one with the same nonce and higher fees. Any of the versions may be the one
that is mined, so that all of them are looked for.
"""

import math
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from eth_hash.auto import keccak

FEE_STEP = 1.25
"""What a replacement offers over the version before it. Pools want 1.10 (geth) to 1.125 (others)."""

FEE_GROWTH_MAX = 4.0
"""No replacement offers more than this times the first version's fee."""

REPLACEMENTS_MAX = 4
"""How often one transaction is replaced."""

GAP_FILLS_MAX = 16
"""How many unused nonces are filled for one transaction."""


class Fees(NamedTuple):
    """Holds fees per gas in wei: as EIP-1559 has them, or one price and no tip on a chain whose blocks have no base fee."""

    most: int
    tip: int | None

    @classmethod
    def of_market(cls, base: int, tip: int) -> "Fees":
        """Returns fees with room for the base fee to double, which takes at least six full blocks."""
        return cls(2 * base + tip, tip)

    @property
    def fields(self) -> dict[str, int]:
        """Returns the fees as fields of a transaction."""
        if self.tip is None:
            return {"type": 0, "gasPrice": self.most}
        return {"type": 2, "maxFeePerGas": self.most, "maxPriorityFeePerGas": self.tip}


@dataclass(slots=True)
class Flight:
    """Tracks one nonce's transaction; ``versions`` are its raw forms, oldest first."""

    transaction: dict[str, Any]
    raw: bytes
    sent_s: float
    versions: list[bytes] = field(default_factory=list)
    first: Fees = field(init=False)
    gap_fills: int = 0
    gap_seen: int | None = None
    """The last look found this unused nonce before the transaction's own."""

    def __post_init__(self) -> None:
        self.versions.append(self.raw)
        self.first = self.fees

    @property
    def nonce(self) -> int:
        return int(self.transaction["nonce"])

    @property
    def fees(self) -> Fees:
        if "gasPrice" in self.transaction:
            return Fees(self.transaction["gasPrice"], None)
        return Fees(self.transaction["maxFeePerGas"], self.transaction["maxPriorityFeePerGas"])

    @property
    def cost_wei(self) -> int:
        """Returns what the account must have for the transaction."""
        return int(self.transaction["value"]) + int(self.transaction["gas"]) * self.fees.most

    @property
    def hash(self) -> str:
        """Returns the hash of the newest version, as endpoints write it."""
        return "0x" + self.hashes[0].hex()

    @property
    def hashes(self) -> list[bytes]:
        """Returns the hashes of all versions, newest first."""
        return [bytes(keccak(raw)) for raw in reversed(self.versions)]

    def next_fees(self, market: Fees) -> Fees | None:
        """Returns what the next version offers; None when it would be one too many, too expensive, or no more than this one."""
        if len(self.versions) > REPLACEMENTS_MAX:
            return None
        now = self.fees
        tip = None if now.tip is None else max(math.ceil(now.tip * FEE_STEP), market.tip or 0)
        most = max(math.ceil(now.most * FEE_STEP), market.most, tip or 0)
        return Fees(most, tip) if now.most < most <= self.first.most * FEE_GROWTH_MAX else None

    def replaced(self, by: "Flight") -> None:
        """Makes ``by`` the newest version."""
        self.transaction, self.raw, self.sent_s = by.transaction, by.raw, by.sent_s
        self.versions.append(by.raw)
