"""How long what ends may take: the operator's word goes before the Workload's."""

import asyncio
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from veil.host.agent.grace import Grace

pytestmark = pytest.mark.looptime


@pytest.mark.parametrize(("most_s", "taken_s"), [(3600, 600), (20, 20), (0, 0)])
async def test_a_deleted_instance_runs_on_no_longer_than_the_operator_allows(host: Any, most_s: int, taken_s: int) -> None:
    """Also one that began when nothing was said, and whose containers carry the longer time."""
    host.machine.behaviours["stubborn",] = Behaviour(on_sigterm=None)
    host.want(host.instance(command=["stubborn"], terminationGracePeriodSeconds=600))
    await host.until(lambda: host.running() == {host.id()})
    host.want(grace=Grace(most_s=most_s))
    assert await host.until(lambda: not host.machine.records, 700) == pytest.approx(taken_s, abs=2)


async def test_a_program_that_ends_in_time_is_not_killed(host: Any) -> None:
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})
    host.want(grace=Grace(most_s=20))
    await host.until(lambda: not host.machine.records)
    await asyncio.sleep(60)
    assert host.machine.signals == [(host.id(), "TERM")]


async def test_an_evicted_instance_ends_at_once_also_in_its_grace_period(host: Any) -> None:
    """Another one that was deleted with it has its time."""
    host.machine.behaviours["stubborn",] = Behaviour(on_sigterm=None)
    host.want(*(host.instance(number, command=["stubborn"], terminationGracePeriodSeconds=600) for number in (1, 2)))
    await host.until(lambda: len(host.running()) == 2)
    host.want()
    await asyncio.sleep(60)
    assert host.running() == {host.id(1), host.id(2)}
    host.want(grace=Grace(at_once=frozenset([host.key(1)])))
    await host.until(lambda: host.running() == {host.id(2)}, 0.5)
    host.want(grace=Grace(at_once=frozenset([host.key(1)])))
    await asyncio.sleep(500)
    assert host.running() == {host.id(2)}
    await host.until(lambda: not host.machine.records, 60)
    assert host.gone == [host.key(1), host.key(2)]
    assert host.runtime.overlaps == []


async def test_one_that_runs_is_ended_at_once(host: Any) -> None:
    host.machine.behaviours["stubborn",] = Behaviour(on_sigterm=None)
    host.want(host.instance(command=["stubborn"], terminationGracePeriodSeconds=600))
    await host.until(lambda: host.running() == {host.id()})
    host.want(grace=Grace(at_once=frozenset([host.key()])))
    await host.until(lambda: not host.machine.records, 0.5)


async def test_an_agent_that_is_closed_leaves_what_ends_to_the_next_one(host: Any) -> None:
    host.machine.behaviours["stubborn",] = Behaviour(on_sigterm=None)
    host.want(host.instance(command=["stubborn"], terminationGracePeriodSeconds=5))
    await host.until(lambda: host.running() == {host.id()})
    host.want()
    await asyncio.sleep(1)
    await host.restart_agent()
    host.want()
    assert await host.until(lambda: not host.machine.records, 10) == pytest.approx(5, abs=0.5)
