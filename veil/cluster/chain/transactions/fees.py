"""Decides which fees a transaction offers: at first, when it waits, and in place of another. They never exceed a ceiling.

An endpoint says what gas costs, and nothing proves it right. The ceiling (VEIL_CHAIN_FEE_MAX) bounds what a lie can cost.
"""

import math
from dataclasses import dataclass
from typing import NamedTuple

from veil.base.settings.values import WEI_PER
from veil.errors import Refused

GWEI = WEI_PER["gwei"]

GAS_PRICE_MAX_WEI = 10_000 * GWEI
"""Each unit of gas may cost this much while no ceiling is set.

The default is per unit, because no single total would do: chains whose coin is cheap ask for thousands of gwei, and a deployment
needs 250 times the gas of a transfer. A total that allowed those would not protect small transactions.
"""

FEE_STEP = 1.25
"""A replacement offers this many times the fees of the version before it."""

FEE_STEP_LEAST = 1.125
"""Pools want 1.10 (geth) to 1.125 (others) times the fee and the tip of the version before."""

FEE_GROWTH_MAX = 4
"""How many times the usual fees are offered at most to get past a refusal."""

INSISTED_TIP_MAX_WEI = 100 * GWEI
"""Refusals raise the tip at most to this, or to FEE_GROWTH_MAX times the usual tip if that is more.

The bound is needed because a full pool refuses any offer, in the same words as a pool with a minimum fee.
"""


class Fees(NamedTuple):
    """Holds fees per gas in wei: as EIP-1559 has them, or one price and no tip on a chain whose blocks have no base fee."""

    most: int
    tip: int | None

    @property
    def fields(self) -> dict[str, int]:
        """Returns the fees as fields of a transaction."""
        if self.tip is None:
            return {"type": 0, "gasPrice": self.most}
        return {"type": 2, "maxFeePerGas": self.most, "maxPriorityFeePerGas": self.tip}

    def times(self, factor: float) -> Fees:
        """Returns higher fees, each by one wei at least: geth replaces nothing whose tip stays 0."""

        def raised(wei: int) -> int:
            return max(math.ceil(wei * factor), wei + 1)

        return Fees(raised(self.most), None if self.tip is None else raised(self.tip))

    def at_least(self, other: Fees) -> Fees:
        return Fees(max(self.most, other.most), None if self.tip is None else max(self.tip, other.tip or 0))

    def at_most(self, wei: int) -> Fees:
        return Fees(min(self.most, wei), None if self.tip is None else min(self.tip, wei))


@dataclass(frozen=True, slots=True)
class GasPrice:
    """Holds what an endpoint says that gas costs, in wei. Without a base fee, ``tip`` is the whole price."""

    base: int | None
    tip: int
    insisted: int = 0
    """The endpoint's refusals suggest this tip."""

    @property
    def wei(self) -> int:
        """Returns what one unit of gas costs now."""
        return (self.base or 0) + self.tip

    @property
    def usual(self) -> Fees:
        """Returns fees with room for the base fee to double, which takes at least six full blocks."""
        tip = max(self.tip, min(self.insisted, max(INSISTED_TIP_MAX_WEI, FEE_GROWTH_MAX * self.tip)))
        return Fees(tip, None) if self.base is None else Fees(2 * self.base + tip, tip)

    def is_above(self, fees: Fees) -> bool:
        """True if ``fees`` are less than blocks cost now."""
        return fees.most < self.wei or (fees.tip is not None and fees.tip < self.tip)


@dataclass(frozen=True, slots=True)
class FeeCeiling:
    """Bounds the fees of a transaction with a limit of ``gas``. ``fee_max_wei`` is VEIL_CHAIN_FEE_MAX, if that is set."""

    gas: int
    fee_max_wei: int | None

    @property
    def per_gas_wei(self) -> int:
        return GAS_PRICE_MAX_WEI if self.fee_max_wei is None else self.fee_max_wei // self.gas

    def first(self, price: GasPrice) -> Fees:
        """Returns what a new transaction offers. Raises Refused while gas costs more than the ceiling allows."""
        self._check(price)
        return price.usual.at_most(self.per_gas_wei)

    def after(self, before: Fees, price: GasPrice) -> Fees:
        """Returns what the version after ``before`` offers. Raises Refused if the ceiling allows no raise that a pool accepts."""
        self._check(price)
        least = before.times(FEE_STEP_LEAST).most
        if least > self.per_gas_wei:
            raise self._ceiling_error(least)
        return before.times(FEE_STEP).at_least(price.usual).at_most(self.per_gas_wei)

    def bids(self, price: GasPrice) -> list[Fees]:
        """Returns rising offers for replacing a transaction whose fees are unknown. Raises Refused as :meth:`first` does.

        A transaction that offers less than blocks cost has a lower tip than the last offer.
        """
        self._check(price)
        usual = price.usual
        last = usual.times(FEE_GROWTH_MAX).at_least(Fees(usual.most, usual.times(FEE_STEP).most))
        return [fees.at_most(self.per_gas_wei) for fees in (usual.times(FEE_STEP), usual.times(FEE_GROWTH_MAX), last)]

    def _check(self, price: GasPrice) -> None:
        if price.wei > self.per_gas_wei:
            raise self._ceiling_error(price.wei)

    def _ceiling_error(self, wanted_wei: int) -> Refused:
        wanted, allowed = (self.gas * wei / WEI_PER["ether"] for wei in (wanted_wei, self.per_gas_wei))
        return Refused(
            f"the transaction could cost {wanted:g} ether ({self.gas:,} gas at {wanted_wei / GWEI:g} gwei), "
            f"and VEIL_CHAIN_FEE_MAX allows {allowed:g}",
            hint="compare the price with another endpoint's; if it is right, wait until it falls or raise VEIL_CHAIN_FEE_MAX",
        )
