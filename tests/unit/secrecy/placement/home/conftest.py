"""Gives the simulated clusters of this folder signatures that cost nothing."""

import pytest

from tests.unit.secrecy.placement.simulator.doubles import use_cheap_signatures


@pytest.fixture(autouse=True)
def _cheap(monkeypatch):
    use_cheap_signatures(monkeypatch)
