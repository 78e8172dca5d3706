"""What the containers of a guest's Pod share, also with those of `kubectl debug`, on real containerd."""

from dataclasses import replace

import pytest

from tests.integration.agent.containerd_machine import Machine, desired
from tests.waiting import ENOUGH_S, until
from veil.base.types import LogOptions, Obj
from veil.host.agent.plan.keys import PAUSE, container_id
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.ports import ExecSession
from veil.model.wire.objects import Resources
from veil.model.wire.peers.containers import ContainerReport

pytestmark = pytest.mark.runtime

(KEY,) = desired(1)
STAY = "exec sleep 1000"
NETWORKS = pytest.mark.parametrize("network", ["bridge", "none"])


@pytest.fixture
def own_machines() -> bool:
    return True


def container(name: str, script: str = STAY) -> Obj:
    return {"name": name, "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script]}


async def run(machine: Machine, *containers: Obj, **fields: object) -> None:
    template = {"containers": list(containers), "terminationGracePeriodSeconds": 0, "network": "bridge", **fields}
    machine.agent.set_desired({KEY: replace(desired(1)[KEY], spec=template, resources=Resources(containers={}))})
    await machine.until(lambda pids: container_id(KEY, containers[-1]["name"]) in pids, ENOUGH_S)


async def output(machine: Machine, name: str, script: str) -> str:
    return (await machine.runtime.exec(container_id(KEY, name), ["sh", "-c", script])).output.decode().strip()


async def debug(machine: Machine, name: str, script: str, **fields: object) -> None:
    def begun() -> list[ContainerReport]:
        return [
            report for report in machine.agent.containers(KEY) if report.name == name and (report.started_s or report.is_over)
        ]

    await machine.agent.sessions.add_ephemeral(KEY, container(name, script) | fields)
    await until(begun, ENOUGH_S)
    assert begun()[0].last_end is None


async def rest_of(session: ExecSession) -> tuple[str, int]:
    text = b""
    while (piece := await session.read()) is not None:
        text += piece[1]
    return text.decode(), await session.wait()


@pytest.mark.parametrize("rules", [{"podRules": {}}, {}], ids=["kubernetes", "stored"])
async def test_containers_share_memory_and_ipc_by_the_rules(machine: Machine, rules: Obj) -> None:
    await run(machine, container("main"), container("side"), **rules)
    mine = await output(machine, "main", "touch /dev/shm/m /dev/mqueue/q; readlink /proc/1/ns/ipc")
    assert (mine == await output(machine, "side", "readlink /proc/1/ns/ipc")) == bool(rules)
    assert await output(machine, "side", "echo $(ls /dev/shm) $(ls /dev/mqueue)") == ("m q" if rules else "")
    assert (await output(machine, "side", "cat /proc/1/uid_map")).split()[1] != "0"


@NETWORKS
async def test_shared_processes_outlast_a_container_and_end_with_the_pod(machine: Machine, network: str) -> None:
    main, side = container("main", "exec tail -f /dev/null"), container("side")
    await run(machine, main, side, shareProcessNamespace=True, restartPolicy="Never", network=network)
    assert await output(machine, "side", "cat /proc/1/comm; killall tail") == "pause"
    await machine.until(lambda pids: pids.keys() == {container_id(KEY, name) for name in ("side", PAUSE)}, ENOUGH_S)
    await output(machine, "side", "killall sleep")
    await machine.until(lambda pids: not pids, ENOUGH_S)


async def test_a_guest_never_sees_the_runtime_prepare_a_container(machine: Machine) -> None:
    """Until runc has changed its root, the new process lists the machine's mounts. A container's begin with its own root."""
    look = "while :; do for p in /proc/[0-9]*; do read first < $p/mountinfo && "
    look += 'case $first in *" - overlay "*) ;; *) : > /tmp/seen;; esac; done; done 2>/dev/null'
    await run(machine, container("main", look))
    await machine.runtime.update(container_id(KEY, "main"), cpu_milli=1000)
    for number in range(3):
        await debug(machine, f"debug-{number}", STAY, targetContainerName="main")
    assert await output(machine, "main", "ls /tmp") == ""


@NETWORKS
async def test_a_terminal_in_the_processes_of_a_target(machine: Machine, network: str) -> None:
    await run(machine, container("main"), network=network)
    before = await machine.pids()
    await debug(machine, "debug", "exec sh", targetContainerName="main", stdin=True, tty=True)
    await (await machine.agent.sessions.attach(KEY, "debug")).close()
    session = await machine.agent.sessions.attach(KEY, "debug")
    await session.resize(99, 33)
    await session.write(b"echo $(cat /proc/1/comm; stty size); exit 7\n")
    text, code = await rest_of(session)
    assert ("sleep 33 99" in text, code) == (True, 0)
    assert b"sleep 33 99" in b"".join([piece async for piece in machine.agent.sessions.logs(KEY, LogOptions(container="debug"))])
    assert await machine.pids() == before


async def test_piped_input_ends(machine: Machine) -> None:
    await run(machine, container("main"))
    await debug(machine, "debug", "wc -c", stdin=True)
    session = await machine.agent.sessions.attach(KEY, "debug")
    await session.write(bytes(500_000))
    await session.end_input()
    assert await rest_of(session) == ("500000\n", 0)
