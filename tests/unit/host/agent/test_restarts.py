"""A replica that somebody restarts begins anew, and its neighbours go on."""

import asyncio
from typing import Any

import pytest

from veil.errors import NotFound
from veil.host.agent.restarts import RestartSession

pytestmark = pytest.mark.looptime


@pytest.fixture(autouse=True)
def no_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Virtual time does not stand still while a thread works."""

    async def at_once(function: Any, *arguments: Any, **named: Any) -> Any:
        return function(*arguments, **named)

    monkeypatch.setattr(asyncio, "to_thread", at_once)


async def test_it_ends_and_begins_anew(host: Any) -> None:
    await host.restart_agent()  # in virtual time
    host.want(host.instance(1), host.instance(2))
    await host.until(lambda: host.running() == {host.id(1), host.id(2)})
    before = {number: host.machine.records[host.id(number)] for number in (1, 2)}
    ending = host.agent.sessions.restart(host.key(1))
    assert await ending.read() is None
    assert host.machine.records.get(host.id(1)) is not before[1], "the end that is told of is the old one's"
    await host.until(lambda: host.machine.records.get(host.id(1)) not in (None, before[1]))
    await host.until(lambda: host.status(1).phase == "Running")
    assert host.machine.records[host.id(1)] is not before[1]
    assert host.machine.records[host.id(2)] is before[2]
    assert host.status(1).restarts == 0, "a new beginning is no failure"
    await asyncio.sleep(60)
    assert host.status(1).phase == "Running", "once is enough"


def test_less_time_than_its_template_gives() -> None:
    plenty = RestartSession(None), RestartSession(60)
    assert [one.allows(30.0) for one in (*plenty, RestartSession(0))] == [30.0, 30.0, 0]


async def test_who_waits_hears_of_one_that_is_not_wanted_any_more(host: Any) -> None:
    await host.restart_agent()
    host.want(host.instance(1))
    await host.until(lambda: host.running() == {host.id(1)})
    ending = host.agent.sessions.restart(host.key(1))
    host.want()
    async with asyncio.timeout(60):
        assert await ending.wait() == 0


async def test_what_is_not_here(host: Any) -> None:
    host.want(host.instance(1))
    with pytest.raises(NotFound):
        host.agent.sessions.restart(host.key(2))
