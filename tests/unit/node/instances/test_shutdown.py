"""A machine's shutdown stops containers in order, and costs them no try."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from tests.unit.host.agent.host import Host
from tests.unit.node.instances.journaled import binding_of
from veil.errors import ContainerFailed, StorageUnavailable
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.plan.lifecycle import SleepAction
from veil.node.instances.shutdown import Hooks, Shutdown, hooks_in

pytestmark = pytest.mark.looptime


@pytest.fixture
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    made = Host(tmp_path / "logs")
    yield made
    await made.agent.close()


async def boot(host: Host, *wanted: DesiredInstance) -> None:
    await host.restart_agent()
    host.want(*wanted)
    await host.until(lambda: len(host.running()) == len(host.agent.statuses()) == len(wanted), 5)


async def shut_down(host: Host, hooks: Hooks = ()) -> float:
    """Returns how long it took."""
    await host.agent.close()
    began_s = asyncio.get_running_loop().time()
    await Shutdown(host.runtime, "n1", host.journal.restarts, hooks).run(60)
    assert not host.running()
    return asyncio.get_running_loop().time() - began_s


@pytest.mark.parametrize("reboots", [True, False])
@pytest.mark.parametrize("code", [0, 143])
@pytest.mark.parametrize(
    "template",
    [
        {},
        {"restartPolicy": "Never", "backoffLimit": 1},
        {"initContainers": [{"name": "first", "image": "a", "command": ["serve"]}]},
    ],
)
async def test_an_interrupted_run_begins_again_uncounted(host: Host, template: dict[str, Any], code: int, reboots: bool) -> None:
    host.machine.behaviours["serve",] = Behaviour(on_sigterm=code)
    await boot(host, wanted := host.instance(**template))
    ran = host.running()
    await shut_down(host)
    if reboots:
        host.machine.reboot()
    await boot(host, wanted)
    await asyncio.sleep(1)
    assert host.running() == ran
    assert not [said for _, said in host.heard if said.restarts or said.phase in ("Failed", "Succeeded")]
    host.machine.finish(ran.pop(), 1)
    await host.until(lambda: host.status().restarts == 1 or host.status().phase == "Failed", 5)


@pytest.mark.parametrize("reboots", [True, False])
async def test_a_program_that_may_run_only_once_has_failed(host: Host, reboots: bool) -> None:
    host.machine.behaviours["serve",] = Behaviour(on_sigterm=0)
    await boot(host, wanted := host.instance(restartPolicy="Never"))
    await shut_down(host)
    if reboots:
        host.machine.reboot()
    await host.restart_agent()
    host.want(wanted)
    await asyncio.sleep(5)
    assert (host.status().phase, host.count("start")) == ("Failed", 1)


@pytest.mark.parametrize(("asked_s", "given_s"), [(20, 20), (3600, 60)])
async def test_all_get_their_grace_at_the_same_time_up_to_the_limit(host: Host, asked_s: int, given_s: int) -> None:
    host.machine.behaviours["serve",] = Behaviour(on_sigterm=None)
    await boot(host, *(host.instance(number, terminationGracePeriodSeconds=asked_s) for number in (1, 2)))
    assert await shut_down(host) == pytest.approx(given_s, abs=1)


async def test_hooks_come_from_the_journal_whatever_other_templates_say(host: Host) -> None:
    hooked = host.instance(containers=[{"name": "main", "image": "a", "lifecycle": {"preStop": {"sleep": {"seconds": 7}}}}])
    hooks = list(
        hooks_in(map(binding_of, [host.instance(2, containers=[{"name": "main", "image": "a", "lifecycle": 1}]), hooked]))
    )
    assert hooks == [(host.id(), SleepAction(7))]
    await boot(host, hooked)
    assert await shut_down(host, hooks) == pytest.approx(7, abs=1)


async def test_work_that_ended_beside_a_stopped_node_is_not_done_again(host: Host) -> None:
    await boot(host, wanted := host.instance(restartPolicy="OnFailure"))
    await host.agent.close()
    host.machine.finish(host.id(), 0)
    await shut_down(host)
    host.machine.reboot()
    await host.restart_agent()
    host.want(wanted)
    await host.until(lambda: host.status().phase == "Succeeded", 5)


async def test_one_that_was_not_stopped_holds_up_no_other_and_ends_as_usual(host: Host) -> None:
    await boot(host, *(wanted := [host.instance(number, restartPolicy="OnFailure") for number in (1, 2)]))
    host.machine.fail_next("stop", ContainerFailed("it hangs"))
    with pytest.raises(ContainerFailed):
        await shut_down(host)
    (left,) = host.running()
    await boot(host, *wanted)
    host.machine.finish(left, 0)
    await host.until(lambda: {host.status(1).phase, host.status(2).phase} == {"Running", "Succeeded"}, 5)


async def test_a_full_disk_keeps_nothing_from_stopping(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    def full(*_: object) -> None:
        raise StorageUnavailable("the disk is full")

    await boot(host, host.instance())
    monkeypatch.setattr(host.journal.restarts, "put", full)
    assert await shut_down(host) < 1
