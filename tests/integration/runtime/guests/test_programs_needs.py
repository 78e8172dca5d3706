"""What ordinary programs need of a guest's container: room above their request, their own figures, and each other's memory."""

import os
import shutil
import struct
import sys
from pathlib import Path

import pytest

from tests.integration.runtime.guests.lender import SHARE, Lender, machines_programs
from tests.waiting import until
from veil.host.runtime.containerd.isolation.limits import weights_below
from veil.host.runtime.machine.cgroups import limits_below
from veil.host.runtime.ports import ContainerState

pytestmark = pytest.mark.runtime

MIB = 1 << 20
PYTHON = os.path.realpath(sys.executable)

HOLD = "import sys, time; held = b'x' * (int(sys.argv[1]) << 20); print('held', flush=True); time.sleep(600)"

BUSY = """
import os, time
def used(): return sum(map(int, open('/proc/stat').readline().split()[1:4]))
def changes():
    before, until = used(), time.process_time() + 1
    while time.process_time() < until: pass
    return used() > before
print(sum(changes() for _ in range(4)))
"""

READ_PARENT = """
import ctypes, os
text = ctypes.create_string_buffer(b'shared')
copy = ctypes.create_string_buffer(6)
local, remote = ((ctypes.c_size_t * 2)(ctypes.addressof(buffer), 6) for buffer in (copy, text))
print(ctypes.CDLL(None).process_vm_readv(os.getpid(), local, 1, remote, 1, 0), copy.raw.decode())
"""


async def python(lender: Lender, id: str, program: str, *arguments: str) -> str:
    return (await lender.runtime.exec(id, [PYTHON, "-c", program, *arguments])).output.decode().strip()


async def hold(lender: Lender, id: str, mib: int, **fields: int) -> None:
    await lender.start(id, command=(PYTHON, "-c", HOLD, str(mib)), mounts=machines_programs(), **fields)


async def test_a_container_uses_more_than_its_request_and_is_the_first_to_yield(lender: Lender) -> None:
    await hold(lender, "limited", 250, memory_bytes=280 * MIB)
    await hold(lender, "modest", 200, memory_request_bytes=230 * MIB, cpu_request_milli=500)
    await hold(lender, "above", 100, memory_request_bytes=16 * MIB)
    await until(lambda: all(lender.output(id) for id in ("limited", "modest", "above")))
    guests = f"{lender.private.cgroup_parent}/guests"
    assert sorted(limits.memory_bytes >> 20 for limits in limits_below(guests)) == [0, 0, 280]
    assert {limits.cpu_milli for limits in limits_below(guests)} == {0}
    assert weights_below(guests) == pytest.approx(520, abs=30)
    await python(lender, "above", HOLD, str(SHARE.memory_bytes >> 20))
    assert {container.state for container in await lender.runtime.list() if container.id != "above"} == {ContainerState.RUNNING}


async def test_a_program_that_reads_its_use_gets_new_figures_each_time(lender: Lender) -> None:
    await lender.start("guest", mounts=machines_programs())
    assert await python(lender, "guest", BUSY) == "4"


async def test_no_process_has_started_after_the_uptime(lender: Lender) -> None:
    await lender.start("guest")
    started, uptime = (await lender.shell("guest", "cut -d' ' -f22 /proc/self/stat; cut -d' ' -f1 /proc/uptime")).split()
    assert int(started) / os.sysconf("SC_CLK_TCK") <= float(uptime)


async def test_the_numa_node_has_the_containers_memory_and_processors(lender: Lender) -> None:
    for id, memory_bytes in (("small", 64 * MIB), ("large", 128 * MIB)):
        await lender.start(id, memory_bytes=memory_bytes)
    for id, memory_kb in (("small", "65536"), ("large", "131072")):
        first_line = await lender.shell(id, "cd /sys/devices/system/node/node0; test -d cpu0/topology && head -n 1 meminfo")
        assert first_line.split() == ["Node", "0", "MemTotal:", memory_kb, "kB"]


async def test_a_process_reads_the_memory_of_its_own_kind(lender: Lender) -> None:
    await lender.start("guest", mounts=machines_programs())
    assert await python(lender, "guest", READ_PARENT) == "6 shared"


@pytest.mark.parametrize("user_namespace", [True, False])
@pytest.mark.parametrize("user", ["0", "1000"])
async def test_a_program_with_pings_capability_starts_and_does_not_get_it(
    lender: Lender, user: str, user_namespace: bool
) -> None:
    lender.runtime._user_namespaces &= user_namespace
    net_raw = 1 << 13
    await lender.start("guest", user=user)
    root = Path(f"/proc/{(await lender.runtime.state('guest')).pid}/root")
    shutil.copy(root / "bin/busybox", root / "bin/capable")
    os.setxattr(root / "bin/capable", "security.capability", struct.pack("<5I", 0x02000001, net_raw, 0, 0, 0))
    for program in ("/bin/busybox", "/bin/capable"):
        lines = (await lender.shell("guest", f"exec -a grep {program} ^Cap /proc/self/status")).splitlines()
        assert [line[:6] for line in lines if int(line.split()[1], 16) & net_raw] == ["CapBnd"], lines
