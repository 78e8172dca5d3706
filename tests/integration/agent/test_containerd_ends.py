"""Containers of a real containerd run out of memory, and are stopped for a shutdown."""

import asyncio
import sys
from dataclasses import replace
from typing import Any

import psutil
import pytest

from tests.doubles.disk_key import write_peer_key
from tests.integration.agent.containerd_machine import Machine, desired
from tests.unit.node.instances.journaled import binding_of
from veil.base.processes.child import environment
from veil.base.types import LogOptions
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.mounts import mounts_below
from veil.host.runtime.ports import ContainerSpec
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


def held_of_the_machine(machine: Machine, instance: str) -> list[str]:
    """Returns the shims and mounts of an Instance. Its network is a mount too."""
    commands = (" ".join(process.info["cmdline"] or ()) for process in psutil.process_iter(["cmdline"]))
    shims = [command for command in commands if instance in command and str(machine.private.socket) in command]
    points = (*mounts_below(machine.directory), *mounts_below(machine.private.socket.parent))
    return [*shims, *(str(point) for point in points if instance in str(point))]


async def test_a_finished_pod_holds_only_files_and_keeps_its_ends_without_the_journal(machine: Machine) -> None:
    wait = "until [ -e /data/go ]; do sleep 0.05; done; "
    side = shell("side", wait + "echo done; exit 3", ports=[{"containerPort": 80}])
    side["volumeMounts"].append({"name": "scratch", "mountPath": "/scratch"})
    one = run(
        machine,
        containers=[shell("main", wait + "exec tail /dev/zero"), side],
        volumes=[{"name": "data", "claim": {"size": "1Mi"}}, {"name": "scratch", "emptyDir": {"medium": "Memory"}}],
        restartPolicy="Never",
        shareProcessNamespace=True,
    )
    await machine.until(lambda pids: len(pids) == 3)
    held = " ".join(held_of_the_machine(machine, one.key.text))
    assert all(part in held for part in ("containerd-shim", "/memory", "/shm", "/netns")), held
    (data,) = machine.directory.glob("claims/*/*/")
    (data / "go").touch()
    await machine.until(lambda pids: not held_of_the_machine(machine, one.key.text))
    assert machine.agent.statuses()[one.key].phase == "Failed"
    assert [piece async for piece in machine.agent.sessions.logs(one.key, LogOptions(container="side"))] == [b"done\n"]
    ends = [await machine.runtime.state(f"{one.key.text}-{name}") for name in ("main", "side")]
    assert [(end.exit_code, end.out_of_memory) for end in ends] == [(137, True), (3, False)]


async def test_a_released_container_starts_again_and_then_has_its_new_end(machine: Machine) -> None:
    script = "[ -e /ran ] && exec sleep 1000; : > /ran; exit 3"
    log = machine.directory / "again.log"
    spec = ContainerSpec(id="again", image=BUSYBOX_IMAGE, command=("sh", "-c", script), stdout=log, stderr=log)
    await machine.runtime.create(spec)
    await machine.runtime.start(spec.id)
    await machine.until(lambda pids: not pids)
    ended = await machine.runtime.state(spec.id)
    for _ in range(2):
        assert await machine.runtime.release(spec.id)
        assert await machine.runtime.state(spec.id) == ended
    await machine.runtime.start(spec.id)
    assert not await machine.runtime.release(spec.id)
    assert list(await machine.pids()) == [spec.id], "what runs is left alone"
    await machine.runtime.stop(spec.id, grace_s=0)
    await machine.runtime.release(spec.id)
    assert (await machine.runtime.state(spec.id)).exit_code == 137
    await machine.runtime.delete(spec.id)
