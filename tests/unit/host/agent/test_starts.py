"""What the agent does side by side when it starts Instances."""

import asyncio
from typing import Any

import pytest

from veil.base.concurrency.slots import namespace_share
from veil.host.agent.executor import STARTS_AT_ONCE
from veil.host.agent.machine.consent import Consent
from veil.host.runtime.ports import Container, ContainerSpec

pytestmark = pytest.mark.looptime


async def test_a_start_does_not_wait_behind_creations(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    create, begun, go_on = host.runtime.create, [], asyncio.Event()

    async def slow(spec: ContainerSpec) -> Container:
        begun.append(spec.id)
        if len(begun) > 1:
            await go_on.wait()
        made: Container = await create(spec)
        return made

    monkeypatch.setattr(host.runtime, "create", slow)
    host.want(*map(host.instance, range(3 * STARTS_AT_ONCE)))
    await host.until(lambda: len(host.running()) == 1)
    assert len(begun) == 1 + namespace_share(STARTS_AT_ONCE)
    go_on.set()
    await host.until(lambda: len(host.running()) == 3 * STARTS_AT_ONCE)


async def test_the_image_is_fetched_while_the_network_is_made(host: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    attach, go_on = host.links.attach, asyncio.Event()

    async def slow(*arguments: Any, own: bool) -> Any:
        await go_on.wait()
        return await attach(*arguments, own=own)

    monkeypatch.setattr(host.links, "attach", slow)
    host.want(host.instance(network="bridge"))
    await host.until(lambda: host.count("pull") == 1)
    assert not host.running()
    go_on.set()
    await host.until(lambda: host.status().phase == "Running")
    assert [status.reason for _, status in host.heard] == ["ContainerCreating", ""]


async def test_no_image_is_fetched_for_what_the_operator_forbids(host: Any) -> None:
    host.consent = Consent(network=False)
    await host.restart_agent()
    host.want(host.instance(hostNetwork=True))
    await host.until(lambda: host.status().reason == "NetworkForbidden")
    assert host.count("pull") == 0
