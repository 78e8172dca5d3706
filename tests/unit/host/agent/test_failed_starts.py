"""A start that the runtime refuses counts as a run that has ended with 128, as in Kubernetes."""

import asyncio
import errno
import os
from typing import Any

import pytest

from tests.doubles.runtime import Behaviour
from tests.unit.host.agent.host import Host
from veil.errors import ContainerFailed, PreparationFailed

pytestmark = pytest.mark.looptime

NO_PROGRAM = 'exec: "nope": executable file not found in $PATH'
WRONG = {"name": "wrong", "image": "app:1", "command": ["nope"]}


@pytest.fixture(autouse=True)
def _no_program(host: Host) -> None:
    host.machine.behaviours["nope",] = Behaviour(fails_to_start=NO_PROGRAM)


@pytest.mark.parametrize(
    ("template", "starts", "reason"),
    [
        ({"restartPolicy": "Never"}, 1, "Error"),
        ({"restartPolicy": "Never", "once": True}, 1, "Error"),
        ({"restartPolicy": "Never", "backoffLimit": 0}, 1, "BackoffLimitExceeded"),
        ({"restartPolicy": "Never", "backoffLimit": 2}, 3, "BackoffLimitExceeded"),
        ({"restartPolicy": "OnFailure", "backoffLimit": 2}, 3, "BackoffLimitExceeded"),
    ],
)
@pytest.mark.parametrize("is_init", [False, True])
async def test_it_fails_when_its_tries_are_used(host: Host, template: Any, starts: int, reason: str, is_init: bool) -> None:
    wanted = host.instance(initContainers=[WRONG], **template) if is_init else host.instance(command=["nope"], **template)
    host.want(wanted)
    await host.until(lambda: host.status().phase == "Failed", 120)
    assert (host.status().reason, host.status().exit_code) == (reason, 128)
    assert "could not be started" in host.status().message
    assert host.agent.words()[host.key()][1].endswith(NO_PROGRAM)
    await host.restart_agent()
    host.want(wanted)
    await asyncio.sleep(600)
    assert (host.status().phase, host.status().exit_code, host.count("start")) == ("Failed", 128, starts)


@pytest.mark.parametrize("policy", ["Always", "OnFailure"])
async def test_it_is_restarted_and_counted_until_it_starts(host: Host, policy: str) -> None:
    host.want(host.instance(command=["nope"], restartPolicy=policy))
    await host.until(lambda: host.count("start") == 3, 60)
    assert (host.status().phase, host.status().reason, host.status().restarts) == ("Creating", "ContainerError", 2)
    (report,) = host.agent.containers(host.key())
    assert report.last_end is not None
    assert (report.last_end.reason, report.last_end.exit_code) == ("StartError", 128)
    assert report.last_end.last_words.endswith(NO_PROGRAM.encode())
    host.machine.behaviours.clear()
    await host.until(lambda: host.status().phase == "Running", 60)
    host.machine.finish(host.id(), 0)
    await host.until(lambda: host.status().exit_code == 0 and host.status().phase != "Running")


async def test_a_full_disk_costs_no_try(host: Host) -> None:
    host.machine.fail_next("start", ContainerFailed(f"write state: {os.strerror(errno.ENOSPC)}"))
    host.want(host.instance(restartPolicy="Never"))
    await host.until(lambda: host.status().phase == "Running", 60)


async def test_a_fault_of_the_node_itself_is_no_run(host: Any) -> None:
    host.machine.fail_next("start", PreparationFailed("the process that answers containers is silent"))
    host.want(host.instance(restartPolicy="Never"))
    await host.until(host.running, 60)
