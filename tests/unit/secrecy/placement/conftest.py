"""Gives tests one round laid out on a table, and prints at the end what the simulator has looked at."""

import pytest

from tests.unit.secrecy.placement.simulator.nodes import FIRST_SEED, TALLY
from tests.unit.secrecy.placement.simulator.table import Table


@pytest.fixture(autouse=True, scope="session")
def _tally():
    yield
    print(f"\nfrom seed {FIRST_SEED}: " + ", ".join(f"{count} {what}" for what, count in TALLY.items()))


@pytest.fixture
def table():
    """A cluster of four nodes with one workload, at the moment before its round."""
    return Table()
