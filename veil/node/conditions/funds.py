"""Checks that the operator's account can pay for the transactions by which the node publishes its address and placements."""

from veil.base.monitoring import metrics
from veil.base.types import Address, Clock
from veil.cluster.chain.endpoints.failover import Endpoints

PERIOD_S = 15.0
FUNDED_S = 600.0
"""How often the balance is read while the account has enough."""

GAS_NEEDED = 300_000
"""What a registration or a small append costs at most (docs/reference/gas.md)."""


class Funds:
    """Watches the operator's balance, level-triggered. A chain whose gas costs nothing needs no ether."""

    def __init__(self, endpoints: Endpoints, operator: Address, clock: Clock) -> None:
        self._endpoints = endpoints
        self._operator = operator
        self._clock = clock
        self._checked_s = float("-inf")
        self.problem = ""

    async def sync(self) -> None:
        """Reads the balance, if that is due. Raises ChainUnavailable."""
        now_s = self._clock.monotonic_s()
        if not self.problem and now_s - self._checked_s < FUNDED_S:
            return
        calls = [("eth_getBalance", [self._operator, "latest"]), ("eth_gasPrice", [])]
        balance, price = [int(answer.value(str), 16) for answer in await self._endpoints.current().batch(calls)]
        self._checked_s = now_s
        metrics.BALANCE.set(balance)
        message = f"the operator's account {self._operator} has no ether to pay for transactions: send ether to it"
        self.problem = message if balance < GAS_NEEDED * price else ""
