"""`veil node reset` takes an agent's containers, mounts, links and rules off a machine with a real containerd."""

import asyncio
import os
import shutil
import signal
import subprocess
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil
import pytest
from click.testing import Result

from tests.integration.agent.containerd_machine import Machine, desired, subnet_of
from tests.unit.cli.node_reset.commands import make_node, reset
from tests.waiting import until
from veil.base.types import NOTHING
from veil.cli.node_reset import machine as removal
from veil.host.agent.network.isolation import OWN_PORTS
from veil.host.agent.network.networks import bridge_name
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE
from veil.host.runtime.machine.forwarding import let_pass
from veil.host.runtime.machine.leftovers import cgroup_roots
from veil.host.runtime.machine.mounts import bind, mount_tmpfs, unmount, unmount_below

pytestmark = pytest.mark.runtime

Start = Callable[..., Awaitable[Machine]]

SERVER = "trap 'echo stopped >> /data/rows; exit 1' TERM; echo started >> /data/rows; sleep 1000 & wait"


def instance(number: int, script: str = SERVER, **template: Any) -> DesiredInstance:
    (plain,) = desired(number).values()
    volumes = [{"name": "data", "claim": {"size": "1Mi"}}, {"name": "memory", "emptyDir": {"medium": "Memory"}}]
    mounts = [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes]
    main = {"name": "main", "image": BUSYBOX_IMAGE, "command": ["sh", "-c", script], "volumeMounts": mounts}
    spec = {"containers": [main], "volumes": volumes, "network": "bridge", "terminationGracePeriodSeconds": 20}
    return replace(plain, spec=spec | template)


def rows(machine: Machine) -> list[str]:
    return [row for path in sorted(machine.directory.glob("claims/*/*/rows")) for row in path.read_text().split()]


@pytest.fixture
async def start(private: PrivateContainerd, archive: Path) -> AsyncIterator[Start]:
    """Runs Instances until they have written so many rows, and ends the agent as a stopped node's."""
    machines: list[Machine] = []

    async def start(
        directory: Path, *instances: DesiredInstance, written: int = 1, lends: bool = False, daemon: PrivateContainerd = private
    ) -> Machine:
        machines.append(machine := Machine(daemon, make_node(directory), own_machines=True))
        make_node(
            directory,
            VEIL_NODE_NAME=machine.node,
            VEIL_RUNTIME="containerd",
            VEIL_CONTAINERD_SOCKET=str(daemon.socket),
            VEIL_CONTAINERD_NAMESPACE="agent",
            VEIL_CGROUP_PARENT=daemon.cgroup_parent,
            VEIL_NETWORK_SUBNET=str(machine.subnet),
        )
        machine.share = replace(NOTHING, disk_bytes=512 << 20) if lends else None
        await machine.runtime.start_driver()
        await machine.runtime.import_image(BUSYBOX_IMAGE, archive)
        await machine.agent.start()
        await machine.agent.sync_guest_disk()
        await let_pass(machine.subnet, OWN_PORTS)
        machine.agent.set_desired({wanted.key: wanted for wanted in instances})
        phases = [["Running"], ["Running", "Succeeded"]][len(instances) - 1]
        await machine.until(lambda _: sorted(status.phase for status in machine.agent.statuses().values()) == phases)
        await until(lambda: len(rows(machine)) >= written)
        await machine.agent.close()
        await machine.runtime.close()
        machine.journal.close()
        return machine

    yield start
    for machine in machines:
        await machine.private.stop()
        unmount_below(machine.directory)
        await machine.networks.clear()
        machine.volumes.guests.disk.remove()
    await private.stop()
    shutil.rmtree(private.directory / "root")
    await private.start()


def traces(machine: Machine) -> set[str]:
    """Returns the kinds of things that the machine's own tools show of the node."""

    def printed(*command: str) -> str:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout

    daemon, addresses = machine.private, str(machine.subnet.network_address)[:-1]
    commands = [" ".join(process.info["cmdline"] or ()) for process in psutil.process_iter(["cmdline"])]
    seen = {
        "process": any(f"{daemon.directory}/" in command and "config.toml" not in command for command in commands),
        "namespace": daemon.process and printed("ctr", "--address", str(daemon.socket), "namespaces", "list", "--quiet"),
        "layer": [*daemon.directory.glob("root/*/snapshots/*"), *daemon.directory.glob("root/*/blobs/*/*")],
        "file": [*daemon.directory.glob("veil-*/*"), *daemon.directory.glob("veil-*.sock")],
        "cgroup": any(os.path.exists(f"{root}{daemon.cgroup_parent}") for root in cgroup_roots()),
        "mount": any(f"{path}/" in printed("findmnt", "--raw") for path in (machine.directory, daemon.directory)),
        "loop": f"{machine.directory}/" in printed("losetup", "--list"),
        "link": addresses in printed("ip", "address") + printed("ip", "route"),
        "table": bridge_name(machine.directory / "networks") in printed("nft", "list", "tables"),
        "rule": addresses in printed("iptables-save"),
    }
    return {kind for kind, is_seen in seen.items() if is_seen}


async def reset_of(machine: Machine, *options: str, fails: bool = False, **variables: str) -> Result:
    result = await asyncio.to_thread(reset, machine.directory, "--yes", *options, **variables)
    assert bool(result.exit_code) == fails, result.output
    return result


async def test_nothing_is_left_and_the_node_goes_on_with_its_claims(start: Start, tmp_path: Path) -> None:
    work = instance(1), instance(2, "echo computed >> /data/rows", restartPolicy="OnFailure")
    machine = await start(tmp_path / "a", *work, written=2, lends=True)
    assert traces(machine) == {"process", "namespace", "layer", "file", "cgroup", "mount", "loop", "link", "table", "rule"}
    for _ in range(2):
        await reset_of(machine)
        assert not traces(machine)
    machine = await start(tmp_path / "a", *work, written=4, lends=True)
    assert rows(machine) == ["started", "stopped", "started", "computed"]
    await reset_of(machine, "--delete-keys", "--delete-claims")
    assert (traces(machine), machine.directory.exists()) == (set(), False)


async def test_another_node_keeps_all_that_it_shares_also_its_name(start: Start, tmp_path: Path) -> None:
    first = await start(tmp_path / "a", instance(1))
    name = next(name for name in "bcde" if subnet_of(tmp_path / name) != first.subnet)
    second = await start(tmp_path / name, instance(2))
    before = traces(second)
    assert "stays with its images" in (await reset_of(first, VEIL_NODE_NAME=second.node)).stderr
    assert (rows(first), rows(second), traces(second)) == (["started", "stopped"], ["started"], before)
    await reset_of(second)
    assert not traces(first) | traces(second)


async def test_a_directory_that_was_deleted_under_its_containers_needs_no_settings(start: Start, tmp_path: Path) -> None:
    machine = await start(tmp_path / "a", instance(1))
    shutil.rmtree(machine.directory, ignore_errors=True)
    wrong = {"VEIL_CONTAINERD_SOCKET": str(tmp_path / "none"), "VEIL_CGROUP_PARENT": f"{machine.private.cgroup_parent}-none"}
    await reset_of(machine, fails=False, VEIL_NETWORK_SUBNET=str(machine.subnet), **wrong)
    await until(lambda: not traces(machine), state=lambda: traces(machine))


async def test_it_fails_with_what_is_left_and_goes_on_later(
    start: Start, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(removal, "SETTLE_S", 0)
    machine = await start(tmp_path / "a", instance(1), lends=True)
    daemon = machine.private.process
    assert daemon is not None
    daemon.send(signal.SIGKILL)
    await daemon.wait_gone()
    assert "start containerd" in (await reset_of(machine, fails=True)).stderr
    assert "table" in traces(machine), "a container that runs stays behind the firewall"
    await machine.private.start()
    with (machine.directory / "share" / "in-use").open("w"):
        assert f"mount {machine.directory}/share" in (await reset_of(machine, "--delete-claims", fails=True)).stderr
    assert rows(machine) == ["started", "stopped"]
    monkeypatch.undo()
    await reset_of(machine)
    assert not traces(machine)


async def test_the_nodes_own_containerd_goes_too_also_after_a_crash(
    start: Start, tmp_path_factory: pytest.TempPathFactory
) -> None:
    directory = tmp_path_factory.mktemp("a")
    daemon = PrivateContainerd(directory / "containerd", directory / "containerd.log")
    pid = await daemon.start()
    machine = await start(directory, instance(1), daemon=daemon)
    os.kill(pid, signal.SIGKILL)
    await until(lambda: daemon.process is None)
    await reset_of(machine)
    assert (rows(machine), traces(machine), daemon.process) == (["started", "stopped"], set(), None)


@pytest.mark.usefixtures("private")
def test_the_operators_mounts_stay_and_nothing_is_deleted_through_one(tmp_path: Path) -> None:
    directory = make_node(tmp_path / "a")
    (data := tmp_path / "data").mkdir()
    (data / "rows").touch()
    (disk := directory / "claims").mkdir()
    try:
        mount_tmpfs(disk, 1 << 20)
        for point in (directory / "volumes/v1/parts/0", operators := disk / f"{'0' * 64}.1/data"):
            point.mkdir(parents=True)
            bind(data, point)
        assert f"{operators} is mounted" in reset(directory, "--yes", "--delete-keys", "--delete-claims").stderr
        unmount(operators)
        assert reset(directory, "--yes", "--delete-keys", "--delete-claims").exit_code == 0
        assert ([*directory.rglob("*")], disk.is_mount(), (data / "rows").exists()) == ([disk], True, True)
    finally:
        unmount_below(directory)
