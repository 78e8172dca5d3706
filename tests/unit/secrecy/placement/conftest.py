"""Gives tests one round laid out on a table, and prints at the end what the simulator has looked at."""

import os

import pytest

from tests.doubles.verdicts import compare_verdicts
from tests.unit.secrecy.placement.simulator.digests import HistoryDigest
from tests.unit.secrecy.placement.simulator.nodes import FIRST_SEED, TALLY
from tests.unit.secrecy.placement.simulator.table import Table


@pytest.fixture(autouse=True, scope="session")
def _tally():
    yield
    print(f"\nfrom seed {FIRST_SEED}: " + ", ".join(f"{count} {what}" for what, count in TALLY.items()))


@pytest.fixture(autouse=True)
def _digest(request, monkeypatch):
    """Appends a line for each test to the file that VEIL_SIM_DIGESTS names."""
    path = os.environ.get("VEIL_SIM_DIGESTS")
    digest = HistoryDigest(monkeypatch) if path else None
    yield
    if path:
        with open(path, "a") as lines:
            print(request.node.nodeid, digest, file=lines)


@pytest.fixture(autouse=True)
def _compared_verdicts(monkeypatch):
    compare_verdicts(monkeypatch)


@pytest.fixture
def table():
    """A cluster of four nodes with one workload, at the moment before its round."""
    return Table()
