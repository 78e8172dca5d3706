"""What a round tells whoever traces it, on both sides."""

import pytest

from tests.unit.secrecy.placement.coordinator.opened_round import Opened, accept_of, offers
from tests.unit.secrecy.placement.simulator.table import Asked
from veil.base.monitoring import traces
from veil.model.wire.placement.rounds import Release


@pytest.fixture
def told(monkeypatch):
    found = []
    monkeypatch.setattr(traces, "_tell", found.append)
    return lambda role: [one for one in found if one.role == role]


def test_a_coordinator_tells_of_a_round_once_it_is_over(table, told):
    opened = Opened(table)
    ((winner, _),) = offers(opened.release(opened.commit_all()))
    assert told("coordinator") == []
    opened.answer(winner, accept_of(table, 0))
    opened.round.end()
    (ended,) = told("coordinator")
    assert (ended.round, list(ended.steps_ms)) == (table.round, ["committed", "decided", "accepted"])
    assert ended.facts == {"outcome": "Placed", "epoch": 1, "candidates": 4}


def test_a_member_tells_what_it_did_of_it(table, told):
    request, asked = table.request(), Asked(table)
    asked.give_telemetry()
    assert isinstance(asked.ask(request), Release)
    (ended,) = told("member")
    assert (ended.round, list(ended.steps_ms)) == (table.round, ["checked", "released"])
    assert ended.facts == {"outcome": "Released", "epoch": 1}
