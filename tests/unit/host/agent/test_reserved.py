"""An Instance that is promised and not bound yet is made ready, and nothing of it ever runs before it is bound."""

import asyncio
import random
from dataclasses import replace
from typing import Any

import pytest

from tests.seeds import SEED
from veil.errors import ContainerFailed
from veil.host.agent.backoff import BACKOFF_FIRST_S
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.ports import ContainerState

pytestmark = pytest.mark.looptime


def reserved(host: Any, number: int = 1, **options: Any) -> DesiredInstance:
    wanted: DesiredInstance = replace(host.instance(number, **options), reserved=True)
    return wanted


def states(host: Any) -> dict[str, ContainerState]:
    return {id: record.view.state for id, record in host.machine.records.items()}


async def test_it_is_made_and_started_once_it_is_bound(host: Any) -> None:
    host.want(reserved(host))
    await host.until(lambda: states(host) == {host.id(): ContainerState.CREATED})
    await asyncio.sleep(600)
    assert (host.count("create"), host.count("start"), host.heard) == (1, 0, [])
    host.want(host.instance())
    await host.until(lambda: host.status().phase == "Running")
    assert (host.count("create"), host.count("start"), host.status().restarts) == (1, 1, 0)


async def test_one_that_is_never_bound_leaves_nothing_and_is_not_spoken_of(host: Any) -> None:
    host.want(reserved(host))
    await host.until(lambda: states(host) == {host.id(): ContainerState.CREATED})
    host.want()
    await host.until(lambda: host.gone == [host.key()])
    assert (states(host), host.heard, host.agent.statuses()) == ({}, [], {})
    assert list(host.log_dir.glob("*/*")) == []


async def test_a_new_agent_starts_it_no_sooner(host: Any) -> None:
    host.want(reserved(host))
    await host.until(lambda: states(host) == {host.id(): ContainerState.CREATED})
    await host.restart_agent()
    await asyncio.sleep(60)
    host.want(reserved(host))
    await asyncio.sleep(60)
    assert (states(host), host.count("start")) == ({host.id(): ContainerState.CREATED}, 0)
    await host.restart_agent()
    host.want()
    await host.until(lambda: not states(host))


async def test_init_containers_wait_too(host: Any) -> None:
    host.want(reserved(host, initContainers=[{"name": "first", "image": "app:1", "command": ["serve"]}]))
    await host.until(lambda: states(host) == {host.id(container="first"): ContainerState.CREATED})
    await asyncio.sleep(60)
    assert (len(states(host)), host.count("start")) == (1, 0)


async def test_what_ran_for_another_binding_ends(host: Any) -> None:
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()})
    host.want(reserved(host))
    await host.until(lambda: states(host) == {host.id(): ContainerState.CREATED})
    assert host.count("start") == 1


def listening(host: Any, *, own: bool, **port: int) -> DesiredInstance:
    container = {"name": "main", "image": "app:1", "command": ["serve"], "ports": [{"containerPort": 80, **port}]}
    return replace(reserved(host, network="bridge", containers=[container]), own=own)


@pytest.mark.parametrize(("own", "port"), [(False, {}), (True, {"hostPort": 8080})], ids=["a guest", "a host port"])
async def test_a_network_is_made_only_for_what_is_bound(host: Any, own: bool, port: dict[str, int]) -> None:
    wanted = listening(host, own=own, **port)
    host.want(wanted)
    await host.until(lambda: host.count("pull") == 1)
    await asyncio.sleep(60)
    assert (host.links.attached, states(host)) == ({}, {})
    host.want(replace(wanted, reserved=False))
    await host.until(lambda: host.running() == {host.id()})


@pytest.mark.parametrize("is_bound", [True, False])
async def test_the_owner_s_network_and_container_are_made_ahead(host: Any, is_bound: bool) -> None:
    wanted = listening(host, own=True)
    host.want(wanted)
    await host.until(lambda: states(host) == {host.id(): ContainerState.CREATED})
    await asyncio.sleep(60)
    assert (len(host.links.attached), host.count("start"), host.heard) == (1, 0, [])
    if is_bound:
        host.want(replace(wanted, reserved=False))
        await host.until(lambda: host.running() == {host.id()})
        assert host.count("create") == 1
    else:
        host.want()
        await host.until(lambda: host.gone == [host.key()])
        assert (host.links.attached, states(host)) == ({}, {})


async def test_what_could_not_be_made_ready_holds_nothing_up(host: Any) -> None:
    host.machine.fail_next("create", ContainerFailed("not now"))
    host.want(reserved(host))
    await host.until(lambda: host.count("create") == 1)
    await asyncio.sleep(1)
    host.want(host.instance())
    await host.until(lambda: host.running() == {host.id()}, BACKOFF_FIRST_S / 2)


@pytest.mark.long(in_ci=True)
async def test_nothing_runs_unbound_in_any_order_of_events(host: Any) -> None:
    """Reserved, bound, given up, in any order that placement allows, while agents are killed and containers end."""
    print(f"SEED={SEED}")
    draw = random.Random(SEED)
    now: dict[int, str] = dict.fromkeys(range(1, 5), "none")
    made = {"none": lambda n: None, "reserved": lambda n: reserved(host, n), "bound": host.instance}

    async def step() -> None:
        number = draw.choice(list(now))
        if now[number] == "none" and host.id(number) in states(host):
            return  # placement promises a replica again once it is gone
        now[number] = draw.choice({"none": ["reserved"], "reserved": ["none", "bound"], "bound": ["none", "bound"]}[now[number]])
        if draw.random() < 0.15:
            await host.restart_agent()
        if draw.random() < 0.15 and host.running():
            host.machine.finish(draw.choice(sorted(host.running())), 1)
        host.want(*(one for number, what in now.items() if (one := made[what](number)) is not None))

    for _ in range(300):
        await step()
        for _ in range(draw.randrange(4)):
            await asyncio.sleep(0.004)
            assert not host.running() & {host.id(number) for number, what in now.items() if what == "reserved"}
    await asyncio.sleep(700)
    wanted = {"reserved": ContainerState.CREATED, "bound": ContainerState.RUNNING}
    assert states(host) == {host.id(number): wanted[what] for number, what in now.items() if what != "none"}
    assert host.runtime.overlaps == []


async def test_nothing_is_made_ahead_for_a_claim(host: Any) -> None:
    volume = {"name": "data", "claim": {"size": "1Mi", "name": "files", "uid": "0a" * 16}}
    container = {"name": "main", "image": "app:1", "command": ["serve"], "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    host.want(replace(reserved(host, containers=[container], volumes=[volume]), has_claims=False, own=True))
    await host.until(lambda: host.count("pull") == 1)
    await asyncio.sleep(60)
    assert (states(host), list(host.log_dir.parent.glob("claims*/*/*"))) == ({}, [])
