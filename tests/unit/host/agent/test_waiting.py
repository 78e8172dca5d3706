"""What the agent does with an Instance that it may not start, or may not run, for now."""

import asyncio
from dataclasses import replace
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour

pytestmark = pytest.mark.looptime


async def power_cut(host: Any) -> None:
    """The containers' records are there, their processes are not; a new agent starts."""
    await host.agent.close()
    for id in host.running():
        host.machine.finish(id, 137)
    host.agent = host.new_agent()
    await host.agent.start()


async def test_after_a_power_cut_nothing_is_started_before_it_may(host: Any) -> None:
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})
    await power_cut(host)
    host.want(replace(host.instance(), starts=False))
    await host.until(lambda: host.status().reason == "WaitingForCoordinator")
    await asyncio.sleep(120)
    assert (host.running(), host.status().phase, host.gone) == (set(), "Pending", [])
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})


async def test_what_runs_goes_on_and_is_not_started_again_before_it_may(host: Any) -> None:
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})
    await host.restart_agent()
    host.want(replace(host.instance(), starts=False))
    await host.until(lambda: host.status().phase == "Running")
    host.machine.finish(host.id(), 1)
    await host.until(lambda: host.status().reason == "WaitingForCoordinator")
    await asyncio.sleep(120)
    assert host.running() == set()


async def test_what_may_not_run_is_stopped_and_kept(host: Any) -> None:
    host.machine.behaviours["serve",] = Behaviour(stdout=b"a line\n")
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})
    host.want(replace(host.instance(), starts=False, runs=False))
    await host.until(lambda: host.status().reason == "WaitingForCoordinator", 60)
    assert host.running() == set()
    assert (host.gone, host.count("delete", host.id())) == ([], 0)
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})
    assert host.count("create", host.id()) == 1
