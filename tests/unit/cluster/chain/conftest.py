"""Chains in memory that share a ledger."""

import pytest

from tests.doubles.chain.ledger import Ledger
from tests.doubles.chain.registry import FakeChain
from tests.unit.cluster.chain.events.projected import operator


@pytest.fixture
def chains() -> list[FakeChain]:
    ledger = Ledger(operator(0))
    return [FakeChain(ledger, operator(index)) for index in range(3)]


@pytest.fixture
def chain(chains: list[FakeChain]) -> FakeChain:
    chains[0].ledger.acl = False
    return chains[0]
