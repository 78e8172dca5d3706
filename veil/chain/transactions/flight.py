"""One signed transaction until it is mined: its nonce, its fees, and everything that was broadcast for them.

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
"""How many nonces that nobody uses are filled for one transaction."""


class Fees(NamedTuple):
    """Per gas, in wei: as EIP-1559 has them, or one price and no tip on a chain whose blocks have no base fee."""

    most: int
    tip: int | None

    @classmethod
    def of_market(cls, base: int, tip: int) -> "Fees":
        """Room for the base fee to double, which takes at least six full blocks."""
        return cls(2 * base + tip, tip)

    @property
    def fields(self) -> dict[str, int]:
        """What they are in a transaction."""
        if self.tip is None:
            return {"type": 0, "gasPrice": self.most}
        return {"type": 2, "maxFeePerGas": self.most, "maxPriorityFeePerGas": self.tip}


@dataclass(slots=True)
class Flight:
    """``versions``: the raw transactions, oldest first."""

    transaction: dict[str, Any]
    raw: bytes
    sent_s: float
    versions: list[bytes] = field(default_factory=list)
    first: Fees = field(init=False)
    gap_fills: int = 0
    gap_seen: int | None = None
    """The unused nonce before this one's that the last look found."""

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
        """What its account must have for it."""
        return int(self.transaction["value"]) + int(self.transaction["gas"]) * self.fees.most

    @property
    def hash(self) -> str:
        """Of the newest version, as endpoints write it."""
        return "0x" + self.hashes[0].hex()

    @property
    def hashes(self) -> list[bytes]:
        """Newest first."""
        return [bytes(keccak(raw)) for raw in reversed(self.versions)]

    def next_fees(self, market: Fees) -> Fees | None:
        """What the next version offers; None when it would be one too many, too dear, or no more than this one."""
        if len(self.versions) > REPLACEMENTS_MAX:
            return None
        now = self.fees
        tip = None if now.tip is None else max(math.ceil(now.tip * FEE_STEP), market.tip or 0)
        most = max(math.ceil(now.most * FEE_STEP), market.most, tip or 0)
        return Fees(most, tip) if now.most < most <= self.first.most * FEE_GROWTH_MAX else None

    def replaced(self, by: "Flight") -> None:
        """``by`` is its next version."""
        self.transaction, self.raw, self.sent_s = by.transaction, by.raw, by.sent_s
        self.versions.append(by.raw)
