"""A guest sees the share, and meets nothing of the owner's load."""

import os
import socket
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from tests.integration.runtime.guests.guest_readings import LOAD, READ_ALL, assert_own_use, changes, parse
from tests.integration.runtime.guests.lender import SHARE, WHOLE, Lender
from tests.integration.runtime.unpacked import runsc
from tests.integration.runtime.waiting import eventually
from veil.errors import ContainerFailed
from veil.host.runtime.classes import offered_classes
from veil.host.runtime.containerd.isolation.proc_files import memory_limit
from veil.host.runtime.machine.cgroups import limits_below, roots
from veil.host.runtime.ports import ContainerState, Mount

pytestmark = pytest.mark.runtime

MIB = 1 << 20


def renew(lender: Lender) -> None:
    assert lender.runtime._views is not None
    lender.runtime._views.renew()


def guests_bytes(lender: Lender) -> int:
    return memory_limit(roots(), f"{lender.private.cgroup_parent}/guests")


@pytest.mark.parametrize("user_namespace", [True, False])
async def test_nothing_that_a_guest_reads_follows_the_machines_load(lender: Lender, tmp_path: Path, user_namespace: bool) -> None:
    """Its root is left out: the agent gives that a file system, and the machine proof compares it too."""
    lender.runtime._user_namespaces &= user_namespace
    await lender.start("guest")
    before = parse(await lender.shell("guest", READ_ALL))
    await lender.start("owners", guest=False, cpu_milli=500)
    await lender.shell("owners", "dd if=/dev/zero of=/dev/shm/held bs=1M count=40")
    with subprocess.Popen([sys.executable, "-c", LOAD, tmp_path], stdout=subprocess.PIPE) as load:
        try:
            assert load.stdout.readline()
            await lender.runtime.limit(replace(WHOLE, memory_bytes=SHARE.memory_bytes // 2), SHARE)  # the node itself has grown
            renew(lender)
            after = parse(await lender.shell("guest", READ_ALL))
        finally:
            load.kill()
    del before["statfs /"], after["statfs /"]
    assert changes(before, after) == {}
    assert_own_use(after, SHARE.memory_bytes)
    for name in (name for name in after if name.startswith("statfs")):
        blocks, _, _, files, _ = map(int, after[name].split())
        assert max(blocks * 4096, files * 1024) <= SHARE.memory_bytes, name


async def test_a_guest_keeps_what_programs_need(lender: Lender) -> None:
    await lender.start("guest", hostname="mine", sysctls={"net.ipv4.tcp_fin_timeout": "17"})
    expected = {
        "nproc": str(len(os.sched_getaffinity(0))),
        "echo $OMP_NUM_THREADS": "1",
        "taskset 1 nproc": "1",
        "cat /sys/devices/system/cpu/cpu*/topology/core_cpus_list /sys/devices/system/cpu/online | xargs": "0 0",
        "cat /sys/class/net/lo/mtu /sys/class/net/lo/statistics/rx_bytes | xargs": "65536 0",
        "grep -c lo: /proc/net/dev": "1",
        "cat /proc/sys/kernel/hostname /proc/sys/net/ipv4/tcp_fin_timeout | xargs": "mine 17",
        "grep nr_free_pages\\  /proc/vmstat": "nr_free_pages 0",
        "touch /dev/null && head -c 3 /dev/urandom | wc -c": "3",
        "touch /proc/vmstat /proc/uptime /sys/new /proc/sys/kernel/hostname 2>&1 | grep -c Read-only": "4",
    }
    assert await lender.shell("guest", "; ".join(expected)) == "\n".join(expected.values())


@pytest.mark.parametrize("workdir", ["/sys/devices", "/proc/tty", "/proc/self/root/sys"])
async def test_a_guest_cannot_begin_below_a_cover(lender: Lender, workdir: str) -> None:
    with pytest.raises(ContainerFailed):
        await lender.start("guest", workdir=workdir)


async def test_a_volume_below_sys_stays_and_its_links_open_nothing(lender: Lender, tmp_path: Path) -> None:
    (volume := tmp_path / "volume").mkdir()
    (volume / "virtual").symlink_to("/sys/class")
    await lender.start("honest", mounts=[Mount(source=volume, destination="/sys/kernel/mm")])
    assert await lender.shell("honest", "ls /sys/kernel/mm /sys/class | xargs") == "/sys/class: net /sys/kernel/mm: virtual"
    with pytest.raises(ContainerFailed, match="cannot be hidden"):
        await lender.start("linked", mounts=[Mount(source=volume, destination="/sys/devices")])


async def test_a_guest_in_the_machines_network_finds_its_cards_and_not_its_disk(lender: Lender) -> None:
    await lender.start("guest", network="host")
    assert await lender.shell("guest", "for link in /sys/class/net/*; do [ -e $link ] || echo $link; done") == ""
    assert await lender.shell("guest", "cat /etc/hosts") == Path("/etc/hosts").read_text().strip()
    assert await lender.shell("guest", "stat -f -c %b /etc/hosts /etc/resolv.conf") == "0\n0"


async def test_the_owners_containers_run_out_of_their_own_memory(lender: Lender) -> None:
    """The guest is the largest process, and so the kernel's first choice under a common limit."""
    await lender.runtime.limit(replace(WHOLE, memory_bytes=224 * MIB), replace(SHARE, memory_bytes=160 * MIB))
    await lender.start("guest", "dd if=/dev/zero bs=130M count=1 | (head -c 1 >/dev/null; echo holds; sleep 600)")
    await eventually(lambda: lender.output("guest"))
    await lender.start("owners", guest=False)
    assert "137" in (await lender.shell("owners", "dd if=/dev/zero of=/dev/null bs=120M count=1; echo $?")).splitlines()
    assert await lender.shell("guest", "pidof dd")


async def test_a_smaller_share_spares_what_is_requested(lender: Lender) -> None:
    await lender.start("idle", memory_request_bytes=256 * MIB)
    await lender.runtime.limit(WHOLE, replace(SHARE, memory_bytes=96 * MIB))
    assert guests_bytes(lender) == SHARE.memory_bytes


async def test_the_limits_follow_the_share_and_spare_guests_that_are_leaving(lender: Lender) -> None:
    runtime, smaller = lender.runtime, replace(SHARE, memory_bytes=96 * MIB, cpu_milli=300)
    assert await runtime.limit(WHOLE, None) == []
    await lender.start("modest")
    await lender.start("large", memory_bytes=256 * MIB, cpu_milli=800)
    assert await lender.memory_bytes("modest") == WHOLE.memory_bytes
    for share in (SHARE, smaller):
        assert await runtime.limit(WHOLE, share) == []
        assert guests_bytes(lender) == SHARE.memory_bytes
    assert (await lender.shell("large", "dd if=/dev/zero of=/dev/null bs=128M count=1; echo $?")).endswith("\n0")
    await runtime.delete("large")
    await runtime.limit(WHOLE, smaller, notice=True)
    assert guests_bytes(lender) == SHARE.memory_bytes
    assert await runtime.limit(WHOLE, smaller) == []
    renew(lender)
    assert await lender.memory_bytes("modest") == smaller.memory_bytes
    await lender.start("later")
    assert replace(smaller, pids=0) in limits_below(lender.private.cgroup_parent), "a start lifts the quota only for itself"
    assert await runtime.limit(WHOLE, None) == []
    assert guests_bytes(lender) == WHOLE.memory_bytes
    assert (await runtime.state("modest")).state is ContainerState.RUNNING


@pytest.mark.parametrize("guest", [True, False])
async def test_a_container_can_pin_threads(lender: Lender, guest: bool) -> None:
    await lender.start("it", guest=guest, cpu_milli=500)
    last = max(os.sched_getaffinity(0))
    assert await lender.shell("it", f"taskset {1 << last:x} grep Cpus_allowed_list /proc/self/status | cut -f 2") == str(last)


async def test_what_stays_visible(lender: Lender) -> None:
    """The manual admits these."""
    await lender.start("guest")
    facts = ("/proc/version", "/proc/sys/kernel/threads-max", "/sys/devices/system/cpu/possible")
    assert await lender.shell("guest", f"cat {' '.join(facts)}") == "".join(Path(fact).read_text() for fact in facts).strip()
    assert int((await lender.shell("guest", "cat /proc/1/schedstat")).split()[1]) > 0
    with socket.socket():
        covered, real = (
            await lender.shell("guest", "grep -ho 'alloc [0-9]*' /proc/net/sockstat /proc/1/net/sockstat")
        ).splitlines()
    assert covered == "alloc 0" != real


async def test_a_guest_under_gvisor_lives_in_the_share(lender: Lender, tmp_path: Path) -> None:
    if (program := runsc()) is None:
        pytest.skip("no runsc here: `make test-gvisor` fetches it")
    await lender.runtime.close()
    await lender.connect(user_namespaces=False, classes=offered_classes([("gvisor", str(program))], "", tmp_path / "launchers"))
    await lender.start("guest", runtime_class="gvisor", memory_bytes=64 * MIB, read_only_root=True)
    (limits,) = limits_below(f"{lender.private.cgroup_parent}/guests")
    assert await lender.memory_bytes("guest") == limits.memory_bytes
