"""A word that works once, and the two halves that come of it."""

import pytest

from tests.doubles.clocks import HandClock
from veil.api.console.sessions import IDLE_S, LASTS_S, TICKET_S, Halves, LoginSessions
from veil.base.types import SystemRandom


@pytest.fixture
def clock() -> HandClock:
    return HandClock(1000.0)


@pytest.fixture
def sessions(clock: HandClock) -> LoginSessions[str]:
    return LoginSessions(clock, SystemRandom())


def opened(sessions: LoginSessions[str], ticket: str) -> Halves:
    halves = sessions.open(ticket)
    assert halves is not None
    return halves


def test_both_halves_are_needed_and_of_one_session(sessions: LoginSessions[str]) -> None:
    one, other = opened(sessions, sessions.ticket("node-1")), opened(sessions, sessions.ticket("node-1"))
    assert sessions.find(one)
    assert sessions.find(other)
    for wrong in (Halves(one.cookie, ""), Halves("", one.key), Halves(one.cookie, other.key), Halves("", "")):
        assert not sessions.find(wrong)


def test_a_session_ends_however_much_it_is_used(sessions: LoginSessions[str], clock: HandClock) -> None:
    used, until_s = opened(sessions, sessions.ticket("node-1")), clock.time_s + LASTS_S
    while clock.time_s <= until_s:
        assert sessions.find(used)
        assert sessions.visitors() == ["node-1"]
        clock.time_s += IDLE_S / 2
    assert not sessions.find(used)
    assert sessions.visitors() == []


def test_who_uses_a_ticket_again_gets_nothing_and_ends_the_first_session(sessions: LoginSessions[str]) -> None:
    ticket = sessions.ticket("node-1")
    halves, other = opened(sessions, ticket), opened(sessions, sessions.ticket("node-1"))
    assert sessions.open(ticket) is None
    assert not sessions.find(halves)
    assert sessions.find(other)


def test_tickets_and_sessions_end(sessions: LoginSessions[str], clock: HandClock) -> None:
    late, used = sessions.ticket("node-1"), opened(sessions, sessions.ticket("node-1"))
    clock.time_s += TICKET_S + 1
    assert sessions.open(late) is None
    assert sessions.open("") is None
    assert sessions.find(used)
    for _ in range(3):
        clock.time_s += IDLE_S - 1
        assert sessions.find(used), "it was used"
    clock.time_s += IDLE_S + 1
    assert not sessions.find(used)
    assert not sessions.find(used)


def test_signing_out_ends_a_session(sessions: LoginSessions[str]) -> None:
    halves = opened(sessions, sessions.ticket("node-1"))
    sessions.end(halves)
    assert not sessions.find(halves)
