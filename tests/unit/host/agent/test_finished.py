"""An Instance that has ended for good keeps its status and logs, and gives back the rest."""

import asyncio
import errno
from dataclasses import replace
from typing import Any

import pytest

from tests.unit.host.agent.host import Host
from veil.base.types import LogOptions
from veil.errors import RuntimeUnavailable
from veil.host.agent.agent import RESYNC_S
from veil.host.agent.containers import Containers
from veil.host.agent.logs.container_logs import Logs
from veil.host.agent.logs.index import load
from veil.host.agent.machine.evictions import Eviction
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.ports import Container

pytestmark = pytest.mark.looptime

PORT = {"containerPort": 80, "hostPort": 8080}
MAIN = {"name": "main", "image": "app:1", "ports": [PORT], "volumeMounts": [{"name": "scratch", "mountPath": "/scratch"}]}
SCRATCH = {"name": "scratch", "emptyDir": {"medium": "Memory"}}


async def start(host: Host, **template: Any) -> DesiredInstance:
    wanted = host.instance(**{"containers": [MAIN], "volumes": [SCRATCH], "restartPolicy": "Never", **template})
    host.want(wanted)
    await host.until(lambda: host.id() in host.running(), 30)
    return wanted


@pytest.mark.parametrize("once", [False, True])
@pytest.mark.parametrize(("code", "phase"), [(0, "Succeeded"), (3, "Failed")])
async def test_the_next_pod_gets_its_port(host: Host, code: int, phase: str, once: bool) -> None:
    first = await start(host, once=once)
    host.machine.finish(host.id(), code)
    await host.until(lambda: host.status().phase == phase, 30)
    host.want(first, host.instance(2, containers=[MAIN], volumes=[SCRATCH]))
    await host.until(lambda: host.running() == {host.id(2)}, 30)
    assert list(host.links.attached) == [host.key(2).text]
    assert [attached.instance for attached in host.isolation.attached] == [host.key(2).text]


async def test_it_is_released_once_and_shows_the_same_as_before(host: Host) -> None:
    await start(host)
    (running,) = host.agent.containers(host.key())
    host.machine.finish(host.id(), 3)
    await host.until(lambda: bool(host.unmounted), 30)
    heard = list(host.heard)
    await asyncio.sleep(3 * RESYNC_S)
    (finished,) = host.agent.containers(host.key())
    assert finished.address == running.address != 0
    assert (host.heard, host.status().exit_code, host.count("start")) == (heard, 3, 1)
    assert [home.name for home in host.unmounted] == [host.key().text]


async def test_one_that_waits_for_its_next_try_keeps_its_address_and_volumes(host: Host) -> None:
    await start(host, restartPolicy="OnFailure")
    for restarts in (1, 2):
        host.machine.finish(host.id(), 3)
        await host.until(lambda restarts=restarts: host.status().restarts == restarts and bool(host.running()), 60)  # type: ignore[misc]
    assert (list(host.links.attached), host.unmounted) == ([host.key().text], [])


async def test_its_last_output_is_noted_and_its_files_are_then_left_alone(host: Host) -> None:
    await start(host)
    log = host.machine.records[host.id()].spec.stdout
    log.write_bytes(b"done\n")
    host.machine.finish(host.id(), 0)
    await host.until(lambda: bool(host.unmounted), 30)
    await asyncio.sleep(RESYNC_S)
    assert [piece async for piece in host.agent.sessions.logs(host.key(), LogOptions())] == [b"done\n"]
    log.write_bytes(b"done\nno container wrote this\n")
    await asyncio.sleep(RESYNC_S)
    assert [arrival.end for arrival in load(log)] == [len(b"done\n")]


async def test_one_that_the_runtime_cannot_release_keeps_all_until_it_can(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    answers = [False, RuntimeUnavailable("it restarts"), True]

    async def release(id: str) -> bool:
        assert (list(host.links.attached), host.unmounted) == ([host.key().text], [])
        if isinstance(answer := answers.pop(0), Exception):
            raise answer
        return bool(answer)

    monkeypatch.setattr(host.runtime, "release", release, raising=False)
    await start(host, once=True)
    host.machine.finish(host.id(), 3)
    await host.until(lambda: not host.links.attached, 3 * RESYNC_S)
    assert not answers
    assert [status.reason for _, status in host.heard if status.phase == "Failed"] == ["Error"]


async def test_logs_on_a_full_disk_do_not_keep_its_port(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(logs: Logs, instance: str) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(Logs, "stop_tending", fail)
    await start(host)
    host.machine.finish(host.id(), 0)
    await host.until(lambda: not host.links.attached, 30)
    assert host.status().phase == "Succeeded"


async def test_a_restart_does_not_run_it_again(host: Host) -> None:
    await start(host)
    host.machine.finish(host.id(), 0)
    await host.until(lambda: host.status().phase == "Succeeded", 30)
    await host.agent.sessions.restart(host.key()).wait()
    await asyncio.sleep(3 * RESYNC_S)
    assert (host.status().phase, host.running(), host.links.attached) == ("Succeeded", set(), {})


@pytest.mark.parametrize("code", [0, 3])
async def test_a_restart_that_was_accepted_before_its_end_is_carried_out(
    host: Host, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    await start(host)
    await asyncio.sleep(RESYNC_S)
    containers_of = Containers.of

    async def ask_for_a_restart_meanwhile(*arguments: Any) -> list[Container]:
        monkeypatch.undo()
        host.agent.sessions.restart(host.key())
        return await containers_of(*arguments)

    monkeypatch.setattr(Containers, "of", ask_for_a_restart_meanwhile)
    host.machine.finish(host.id(), code)
    await host.until(lambda: host.count("start") == 2 and host.status().phase == "Running", 5)
    assert [status for _, status in host.heard if status.has_ended] == [], "a final status gives its room away"


@pytest.mark.parametrize("lacks", ["has_claims", "starts"])
async def test_one_that_missed_its_deadline_waits_for_nothing(host: Host, lacks: str) -> None:
    """Its claim is being restored, or its node is cut off. If it were shown as waiting, it could be restarted."""
    wanted = await start(host, restartPolicy="OnFailure", activeDeadlineSeconds=20)
    await host.until(lambda: host.status().phase == "Failed", 90)
    host.want(replace(wanted, has_claims=lacks != "has_claims", starts=lacks != "starts"))
    await asyncio.sleep(2 * RESYNC_S)
    assert (host.status().phase, host.status().reason) == ("Failed", "DeadlineExceeded")
    host.agent.sessions.restart(host.key())
    host.want(wanted)
    await asyncio.sleep(5)
    assert (host.status().phase, host.running()) == ("Failed", set())


async def test_one_that_was_stopped_for_good_does_not_start_when_that_is_withdrawn(host: Host) -> None:
    wanted = await start(host, once=True, restartPolicy="OnFailure")
    host.want(replace(wanted, stop_s=0))
    await host.until(lambda: host.status().phase == "Failed", 30)
    host.want(wanted)
    await asyncio.sleep(2 * RESYNC_S)
    assert (host.status().phase, host.running()) == ("Failed", set())


async def test_a_restart_while_it_is_fenced_does_not_run_it_twice(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    wanted = await start(host, once=True)
    stop = host.runtime.stop

    async def reconnect_and_ask_for_a_restart(id: str, *, grace_s: float) -> Container:
        host.want(wanted)
        host.agent.sessions.restart(host.key())
        return await stop(id, grace_s=grace_s)

    monkeypatch.setattr(host.runtime, "stop", reconnect_and_ask_for_a_restart)
    host.want(replace(wanted, runs=False, starts=False))
    await asyncio.sleep(2 * RESYNC_S)
    assert (host.status().phase, host.count("start")) == ("Failed", 1)


async def test_an_eviction_that_comes_after_its_end_does_not_start_it_again(host: Host) -> None:
    wanted = await start(host, restartPolicy="OnFailure")
    host.machine.finish(host.id(), 0)
    await host.until(lambda: host.status().phase == "Succeeded", 30)
    host.agent._evictions._evict(host.key(), Eviction("it was measured while it ended", for_the_node=False))
    await asyncio.sleep(2 * RESYNC_S)
    await host.restart_agent()
    host.want(wanted)
    await asyncio.sleep(2 * RESYNC_S)
    assert (host.status().phase, host.running()) == ("Succeeded", set())


async def test_a_container_that_only_seemed_lost_runs_on(host: Host) -> None:
    await start(host)
    record = host.machine.records[host.id()]
    running = record.view
    host.machine.forget_end(host.id())
    await host.until(lambda: host.status().phase == "Failed", 2 * RESYNC_S)
    record.view = running
    await host.until(lambda: host.status().phase == "Running", 2 * RESYNC_S)
    assert host.running() == {host.id()}
