"""Work that is to end: how often it is tried, and how long it may take. In virtual time."""

import asyncio
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from veil.host.agent.machine.evictions import Eviction
from veil.host.agent.status import BACKOFF_LIMIT_EXCEEDED, DEADLINE_EXCEEDED, EVICTED, POD_FAILURE_POLICY

pytestmark = pytest.mark.looptime

LONG_S = 310.0
"""Longer than any pause between two tries."""


def ends(host: Any, code: int) -> None:
    host.machine.behaviours["serve",] = Behaviour(exit_code=code)


@pytest.mark.parametrize(
    ("policy", "limit", "starts"), [("Never", 2, 3), ("OnFailure", 2, 3), ("OnFailure", 0, 1), ("Never", None, 1)]
)
async def test_what_failed_is_tried_as_often_as_it_may(host: Any, policy: str, limit: int | None, starts: int) -> None:
    ends(host, 3)
    host.want(host.instance(restartPolicy=policy, **({} if limit is None else {"backoffLimit": limit})))
    await host.until(lambda: host.status().phase == "Failed", 600)
    await asyncio.sleep(LONG_S)
    said = host.status()
    assert host.count("start") == starts
    assert (said.phase, said.reason, said.exit_code) == ("Failed", "Error" if limit is None else BACKOFF_LIMIT_EXCEEDED, 3)
    assert host.count("create") == (starts if policy == "Never" else 1), "another try begins with the image's own files"


async def test_some_failures_are_final_and_others_do_not_count(host: Any) -> None:
    rules = [
        {"action": "FailJob", "onExitCodes": {"containerName": "main", "operator": "In", "values": [42]}},
        {"action": "Ignore", "onExitCodes": {"operator": "In", "values": [7]}},
        {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]},
    ]
    ends(host, 7)
    host.want(host.instance(restartPolicy="Never", backoffLimit=0, podFailurePolicy={"rules": rules}))
    await host.until(lambda: host.count("start") == 4, 600)
    del host.machine.behaviours["serve",]
    await host.until(lambda: host.running() == {host.id()}, 600)
    host.agent._evictions._evict(host.key(), Eviction("too much", for_the_node=False))
    await host.until(lambda: not host.running(), 60)
    await host.until(lambda: host.running() == {host.id()}, 600)
    assert host.status().restarts == 0
    ends(host, 42)
    host.agent._evictions._evict(host.key(), Eviction("too much", for_the_node=False))
    await host.until(lambda: host.status().phase == "Failed", 600)
    assert (host.status().reason, host.status().exit_code) == (POD_FAILURE_POLICY, 42)


async def test_one_success_is_enough(host: Any) -> None:
    ends(host, 1)
    host.want(host.instance(restartPolicy="Never", backoffLimit=6))
    await host.until(lambda: host.count("start") == 2, 60)
    ends(host, 0)
    await host.until(lambda: host.status().phase == "Succeeded", 60)
    await asyncio.sleep(LONG_S)
    assert host.status().phase == "Succeeded"


@pytest.mark.parametrize("policy", ["Always", "OnFailure", "Never"])
async def test_what_takes_too_long_is_ended(host: Any, policy: str) -> None:
    """Also over a restart of the node, and whatever it ends with."""
    wanted = host.instance(restartPolicy=policy, activeDeadlineSeconds=60)
    host.want(wanted)
    await host.until(lambda: host.running() == {host.id()})
    await asyncio.sleep(30)
    await host.restart_agent()
    host.want(wanted)
    await asyncio.sleep(25)
    assert host.running() == {host.id()}
    await host.until(lambda: host.status().phase == "Failed", 10)
    assert (host.status().reason, host.running()) == (DEADLINE_EXCEEDED, set())
    await asyncio.sleep(LONG_S)
    assert (host.status().phase, host.count("start")) == ("Failed", 1)


async def test_what_ended_in_time_stays_as_it_ended(host: Any) -> None:
    ends(host, 0)
    host.want(host.instance(restartPolicy="Never", activeDeadlineSeconds=60))
    await host.until(lambda: host.status().phase == "Succeeded", 10)
    await asyncio.sleep(LONG_S)
    assert host.status().phase == "Succeeded"


async def test_an_eviction_is_one_of_its_tries(host: Any) -> None:
    host.want(host.instance(restartPolicy="Never", backoffLimit=1))
    for _ in range(2):
        await host.until(lambda: host.running() == {host.id()}, 600)
        host.agent._evictions._evict(host.key(), Eviction("too much", for_the_node=False))
        await host.until(lambda: not host.running(), 60)
    await asyncio.sleep(LONG_S)
    assert (host.status().phase, host.status().reason) == ("Failed", EVICTED)
