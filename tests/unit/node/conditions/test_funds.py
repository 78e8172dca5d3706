"""Whether the operator can pay: asked rarely, and more often while it cannot."""

from types import SimpleNamespace
from typing import Any

import pytest

from tests.unit.node.world import OPERATOR
from veil.base.monitoring import metrics
from veil.node.conditions.funds import FUNDED_S, GAS_NEEDED, PERIOD_S, Funds


class Endpoint:
    def __init__(self) -> None:
        self.balance, self.price, self.asked, self.time_s = 0, 10, 0, 0.0

    def current(self) -> Endpoint:
        return self

    def monotonic_s(self) -> float:
        return self.time_s

    async def batch(self, calls: Any) -> list[Any]:
        self.asked += 1
        assert [name for name, _ in calls] == ["eth_getBalance", "eth_gasPrice"]
        return [SimpleNamespace(value=lambda kind, number=number: hex(number)) for number in (self.balance, self.price)]


@pytest.fixture
def endpoint() -> Endpoint:
    return Endpoint()


async def test_an_empty_account_is_a_problem_until_it_has_enough(endpoint: Endpoint) -> None:
    funds = Funds(endpoint, OPERATOR, endpoint)  # type: ignore[arg-type]
    await funds.sync()
    assert OPERATOR in funds.problem
    endpoint.balance = GAS_NEEDED * 10
    await funds.sync()
    assert funds.problem == ""
    assert metrics.REGISTRY.get_sample_value("veil_operator_balance_wei") == GAS_NEEDED * 10
    while endpoint.time_s < 2 * FUNDED_S:
        endpoint.time_s += PERIOD_S
        await funds.sync()
    assert endpoint.asked == 4


async def test_gas_that_costs_nothing_needs_no_ether(endpoint: Endpoint) -> None:
    endpoint.price = 0
    funds = Funds(endpoint, OPERATOR, endpoint)  # type: ignore[arg-type]
    await funds.sync()
    assert funds.problem == ""
