"""Guests in real containers write on a file system of the share's size, through changes of the share and a reboot."""

import os
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from tests.integration.agent.containerd_machine import Machine
from tests.integration.agent.volumes.guests import has_quotas, lend, run, shell, shut_down, sizes_mib, with_volumes
from tests.waiting import until
from veil.host.agent.plan.keys import container_id
from veil.host.runtime.machine.fixed_disk import JOURNAL_BYTES, MIB
from veil.host.runtime.machine.mounts import unmount_below
from veil.host.runtime.machine.trees import sync_disk
from veil.node.conditions.guest_disk import guest_disk_verdict

pytestmark = [
    pytest.mark.runtime,
    pytest.mark.skipif(shutil.which("mkfs.xfs") is None, reason="no mkfs.xfs: apt-get install xfsprogs"),
]


def reason(machine: Machine) -> str:
    return guest_disk_verdict(machine.volumes.guests, machine.agent.warnings).reason


async def test_no_mount_of_a_guest_moves_with_the_hosts_disk(machine: Machine, tmp_path: Path) -> None:
    await lend(machine, 512)
    alone, linked, owners = with_volumes(1), with_volumes(2, network="bridge"), with_volumes(3, own=True)
    await run(machine, alone, linked, owners)
    assert machine.runtime.has_user_namespaces
    await shell(machine, alone, "df -Pak")  # the first command in a container may write
    before = [await shell(machine, instance, "df -Pak") for instance in (alone, linked, owners)]
    subprocess.run(["fallocate", "-l", "256M", tmp_path / "load"], check=True)
    after = [await shell(machine, instance, "df -Pak") for instance in (alone, linked, owners)]
    (tmp_path / "load").unlink()
    assert (after[:2], after[2] != before[2]) == (before[:2], True)
    places = {"/", "/scratch", "/data", "/part", "/etc/hosts", "/dev/termination-log"}
    places -= {"/data", "/part"} if has_quotas(machine.volumes.guests.disk) else set()
    for guest, expected in ((alone, places), (linked, {*places, "/etc/resolv.conf"})):
        assert {place for place, size in (await sizes_mib(machine, guest)).items() if size == 512} == expected
        assert await shell(machine, guest, "touch /new /bin/sh && stat -c %u:%a / && grep -c $HOSTNAME /etc/hosts") == "0:755\n1"
    assert reason(machine) == "Mounted"
    await run(machine)
    assert not machine.volumes.instances()


async def test_the_limit_is_hard_and_follows_the_share_while_the_guest_runs(machine: Machine) -> None:
    await lend(machine, 512)
    await run(machine, guest := with_volumes(1))
    pids, fill = await machine.pids(), "dd if=/dev/zero of=/more bs=1M count=100"
    await shell(machine, guest, "echo kept > /data/rows")
    (upper,) = machine.directory.glob("share/instances/*/run/containers/main/layer/upper")
    subprocess.run(["fallocate", "-l", "450M", upper / "most"], check=True)
    assert "No space left" in await shell(machine, guest, fill)
    await lend(machine, 1024)
    assert "No space left" not in await shell(machine, guest, fill)
    assert (await sizes_mib(machine, guest))["/"] == 1024
    assert await machine.agent.disk_bytes(guest.key) >= 550 * MIB

    await shell(machine, guest, "truncate -s 0 /most /more")
    await machine.agent._evictions.look()
    await lend(machine, 600)
    use = machine.agent.guest_disk_use
    assert ((use.file_bytes - JOURNAL_BYTES) // MIB, use.is_closed, machine.agent.disk_within_requests_bytes) == (600, False, 0)
    assert (await shell(machine, guest, "cat /data/rows"), await machine.pids()) == ("kept", pids)


async def test_a_claim_moves_into_a_new_share_and_back_when_nothing_uses_it(machine: Machine) -> None:
    await run(machine, guest := with_volumes(1))
    await shell(machine, guest, "echo kept > /data/rows; chown 70:71 /data/rows")
    await machine.agent.close()
    machine.agent = machine.new_agent()  # which has not started that container
    await machine.agent.start()
    await lend(machine, 512)
    second = replace(guest, key=guest.key._replace(replica=1))
    await run(machine, guest, second)
    sizes = await sizes_mib(machine, second)
    assert (sizes["/"], sizes["/data"] > 512, reason(machine)) == (512, True, "GuestsOnHostDisk")

    for size_mib in (512, None):
        await lend(machine, size_mib)
        await machine.volumes.guest_claims.sync()
        await shell(machine, guest, f"echo {size_mib} > /data/last")
        await run(machine)
        await run(machine, guest)
        assert ((await sizes_mib(machine, guest))["/data"] == 512) == (size_mib == 512)
        assert await shell(machine, guest, "cd /data; cat rows last; stat -c %u:%g rows") == f"kept\n{size_mib}\n70:71"
    await machine.agent.sync_guest_disk()
    assert not list(machine.directory.glob("share*"))


async def test_after_a_reboot_a_guest_waits_for_the_mount_and_finds_its_files(machine: Machine) -> None:
    await lend(machine, 512)
    await run(machine, guest := with_volumes(1, network="bridge"))
    await shell(machine, guest, "echo 1 > /data/a; echo 2 > /scratch/a; echo 3 > /a")
    await machine.agent.close()
    await machine.runtime._remove_task(container_id(guest.key, "main"))
    await machine.networks.remove(guest.key.text)
    unmount_below(machine.directory)
    disk = machine.volumes.guests.disk
    whole = disk.file.rename(disk.file.with_name("whole"))
    disk.file.write_bytes(bytes(MIB))

    machine.agent = machine.new_agent()
    await machine.agent.start()
    machine.agent.set_desired({guest.key: guest})
    await machine.until(lambda pids: "VolumeUnavailable" in str(machine.agent.words()))
    await machine.volumes.guest_claims.sync()
    assert (reason(machine), machine.agent.guest_disk_use.is_closed, os.listdir(disk.point)) == ("GuestDiskFailed", True, [])

    await machine.agent.close()
    whole.rename(disk.file)
    machine.agent = machine.new_agent()
    await machine.agent.start()
    await run(machine, guest)
    assert await shell(machine, guest, "cat /data/a /scratch/a; test -e /a || echo new root") == "1\n2\nnew root"
    assert (await sizes_mib(machine, guest))["/etc/resolv.conf"] == 512


@pytest.mark.parametrize("restarts", [False, True])
async def test_after_an_io_error_guests_restart_on_their_files_and_nothing_else_does(machine: Machine, restarts: bool) -> None:
    await lend(machine, 512)
    guest, owners = with_volumes(1, network="bridge", shareProcessNamespace=True), with_volumes(2, own=True)
    main = guest.spec["containers"][0]
    guest.spec["initContainers"] = [{**main, "name": "first", "command": ["true"]}]
    job = with_volumes(3, containers=[{**main, "command": ["true"]}], restartPolicy="Never")
    wanted = {instance.key: instance for instance in (guest, owners, job)}

    async def is_settled(guests_restarts: int) -> bool:
        await machine.agent.sync_guest_disk()
        seen = {key: (status.phase, status.restarts) for key, status in machine.agent.statuses().items()}
        return seen == {guest.key: ("Running", guests_restarts), owners.key: ("Running", 0), job.key: ("Succeeded", 0)}

    machine.agent.set_desired(wanted)
    await until(lambda: is_settled(0), 60, state=machine.agent.statuses)
    await shell(machine, guest, "echo 1 > /data/a; echo 2 > /scratch/a; echo 3 > /part/a")
    sync_disk(machine.volumes.guests.disk.point)
    shut_down(machine.volumes.guests.disk)
    if restarts:
        await machine.agent.close()
        machine.agent = machine.new_agent()
        await machine.agent.start()
        machine.agent.set_desired(wanted)
    await until(lambda: is_settled(1), 60, every_s=0.2, state=machine.agent.statuses)
    assert await shell(machine, guest, "touch /new /data/new && cat /data/a /scratch/a /part/a") == "1\n2\n3"
    assert reason(machine) == "Mounted"
