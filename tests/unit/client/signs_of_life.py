"""For tests that shorten a client's patience, and whose node lives."""

import http.client

import pytest

from tests.waiting import ENOUGH_S
from veil.client import api, connections
from veil.client.blocking import BlockingClient

LIFE_TIMES = 300
"""Makes a minute of a fifth of a second."""


def wait_long_for_signs_of_life(monkeypatch: pytest.MonkeyPatch) -> None:
    """Clients ask for a sign of life as early as the test says, but a pause of this process does not make them miss it."""
    connect = BlockingClient._connect

    def generous(client: BlockingClient, quiet_s: float | None, *, patient: bool) -> http.client.HTTPConnection:
        return connect(client, quiet_s if patient else ENOUGH_S, patient=patient)

    monkeypatch.setattr(BlockingClient, "_connect", generous)
    for module in (api, connections):
        monkeypatch.setattr(module, "LIFE_TIMES", LIFE_TIMES)
