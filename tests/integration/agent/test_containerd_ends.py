"""Containers of a real containerd run out of memory, and are stopped for a shutdown."""

import asyncio
import sys
from dataclasses import replace
from typing import Any

import pytest

from tests.doubles.disk_key import write_peer_key
from tests.integration.agent.containerd_machine import Machine, desired
from tests.unit.node.instances.journaled import binding_of
from veil.base.processes.child import environment
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.model.wire.needs import ContainerResources
from veil.model.wire.objects import Resources
from veil.node.lock import only_node

pytestmark = pytest.mark.runtime


def shell(name: str, script: str, **more: Any) -> dict[str, Any]:
    mounts = [{"name": "data", "mountPath": "/data"}]
    return {"name": name, "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script], "volumeMounts": mounts, **more}


def run(machine: Machine, **template: Any) -> DesiredInstance:
    (one,) = desired(1).values()
    spec = {**one.spec, "volumes": [{"name": "data", "claim": {"size": "1Mi"}}], **template}
    one = replace(one, spec=spec, resources=Resources(containers={"main": ContainerResources(memory_bytes=32 << 20)}))
    machine.agent.set_desired({one.key: one})
    return one


async def test_the_kernels_kill_is_told_from_the_same_exit_code(machine: Machine) -> None:
    once = "[ -e /ran ] && exec sleep 1000; : > /ran; "
    one = run(machine, containers=[shell("main", once + "exec tail /dev/zero"), shell("side", once + "exit 137")])
    await machine.until(lambda pids: [each.restarts for each in machine.agent.containers(one.key)] == [1, 1])
    ends = [(each.last_end.reason, each.last_end.exit_code) for each in machine.agent.containers(one.key) if each.last_end]
    assert ends == [("OOMKilled", 137), ("Error", 137)]
    assert not (await machine.runtime.stop(f"{one.key.text}-main", grace_s=0)).out_of_memory, "each run counts for itself"


async def stop_containers(machine: Machine) -> tuple[int | None, str]:
    write_peer_key(machine.directory)
    settings = {
        "VEIL_NODE_NAME": machine.node,
        "VEIL_CHAIN_RPC": "http://127.0.0.1:1",
        "VEIL_CONTRACT_ADDRESS": "0x" + "11" * 20,
        "VEIL_CONTAINERD_SOCKET": str(machine.private.socket),
        "VEIL_CONTAINERD_NAMESPACE": "agent",
        "VEIL_CGROUP_PARENT": machine.private.cgroup_parent,
    }
    command = (sys.executable, "-m", "veil", "node", "stop-containers", "--dir", str(machine.directory))
    process = await asyncio.create_subprocess_exec(*command, env=environment() | settings, stderr=asyncio.subprocess.PIPE)
    _, said = await process.communicate()
    return process.returncode, said.decode()


async def test_a_shutdown_runs_the_hook_and_stops_sidecars_last_and_all_come_back(machine: Machine) -> None:
    script = "trap 'echo {0} >> /data/order; exit 1' TERM; : > /data/{0}.up; sleep 1000 & wait"
    hook = {"preStop": {"exec": {"command": ["sh", "-c", "echo hook >> /data/order"]}}}
    one = run(
        machine,
        containers=[shell("main", script.format("main"), lifecycle=hook)],
        initContainers=[shell("side", script.format("side"), restartPolicy="Always")],
        restartPolicy="OnFailure",
        terminationGracePeriodSeconds=20,
    )
    machine.journal.bindings.put(binding_of(one))
    await machine.until(lambda pids: len(list(machine.directory.glob("claims/*/*/*.up"))) == 2)
    with only_node(machine.directory):
        assert "a node runs" in (await stop_containers(machine))[1]
    await machine.agent.close()
    code, said = await stop_containers(machine)
    order = [path.read_text().split() for path in machine.directory.glob("claims/*/*/order")]
    for path in machine.directory.glob("claims/*/*/*.up"):
        path.unlink()
    machine.agent = machine.new_agent()
    await machine.agent.start()
    assert (code, order, await machine.pids()) == (0, [["hook", "main", "side"]], {}), said
    machine.agent.set_desired({one.key: one})
    await machine.until(
        lambda pids: len(list(machine.directory.glob("claims/*/*/*.up"))) == 2 and machine.agent.statuses()[one.key].ready
    )
    assert machine.agent.statuses()[one.key].restarts == 0
