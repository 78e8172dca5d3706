"""Containers get their own figures from sysinfo(2), whatever happens to the processes that answer."""

import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from tests.integration.runtime.guests.lender import Lender, machines_programs
from tests.integration.runtime.waiting import eventually
from tests.total_memory import PRINT_TOTAL
from veil.runtime.containerd.isolation import answerer
from veil.runtime.containerd.isolation.answerer import ANSWERER, CPU_BURST_S, CPU_PART, KEEPER
from veil.runtime.machine.leftovers import cgroup_members
from veil.runtime.machine.mounts import mounts

pytestmark = pytest.mark.runtime

MEMORY_BYTES = 64 << 20
ASKS = f"while :; do {PRINT_TOTAL}; usleep 20000; done"


def processes(lender: Lender) -> dict[str, psutil.Process]:
    """Returns both processes by role once each holds a listener, and nothing before."""
    holding = {}
    for member in cgroup_members(f"{lender.private.cgroup_parent}/answers"):
        with suppress(OSError, psutil.Error, IndexError):
            if listeners(process := psutil.Process(member.pid)):
                holding[process.cmdline()[-1]] = process
    return holding if holding.keys() == {ANSWERER, KEEPER} else {}


def listeners(process: psutil.Process) -> int:
    return sum("seccomp" in str(file.readlink()) for file in Path(f"/proc/{process.pid}/fd").iterdir())


async def replaced(lender: Lender, *old: psutil.Process) -> None:
    """Asserts that an exec and the first process are answered, and waits for successors."""
    assert await lender.memory_bytes("guest") == MEMORY_BYTES
    await eventually(lambda: (new := processes(lender)) and set(old).isdisjoint(new.values()), every_s=0.05)
    count = len(lender.output("guest"))
    await eventually(lambda: len(lender.output("guest")) > count + 1)
    assert set(lender.output("guest")) == {str(MEMORY_BYTES)}


async def test_either_process_can_be_killed_without_the_node_and_both_with_it(lender: Lender) -> None:
    pid = await lender.start("guest", ASKS, memory_bytes=MEMORY_BYTES)
    await eventually(lambda: processes(lender))
    await lender.runtime.close()
    await lender.connect(own_machines=False, user_namespaces=False)
    for role in (ANSWERER, KEEPER, ANSWERER):
        (process := (await eventually(lambda: processes(lender)))[role]).kill()
        await replaced(lender, process)
    await lender.runtime.close()
    await lender.connect(user_namespaces=False)
    both = (await eventually(lambda: processes(lender))).values()
    for number in (signal.SIGSTOP, signal.SIGKILL):
        for process in both:
            process.send_signal(number)
    await replaced(lender, *both)
    assert (await lender.runtime.state("guest")).pid == pid


async def test_an_update_replaces_both_and_answers_a_call_that_was_under_way(
    lender: Lender, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The old version receives the guest's first call and hangs, as it would on memory that the guest keeps locked."""
    source, line = Path(answerer.__file__).read_text(), "        result = error = 0\n"
    hangs = f"        if self._directory.name == 'guest': Path('{tmp_path}/hangs').touch(); time.sleep(600)\n"
    (tmp_path / "old.py").write_text(source.replace(line, hangs + line))
    with monkeypatch.context() as patch:
        patch.setattr(answerer, "__file__", str(tmp_path / "old.py"))
        await lender.start("guest", ASKS, memory_bytes=MEMORY_BYTES)
    await eventually((tmp_path / "hangs").exists)
    await lender.start("other", memory_bytes=MEMORY_BYTES // 2)
    assert await lender.memory_bytes("other") == MEMORY_BYTES // 2
    old = await eventually(lambda: processes(lender))
    await lender.runtime.close()
    await lender.connect(user_namespaces=False)
    await replaced(lender, *old.values())


async def test_a_flood_of_calls_gets_a_small_part_of_a_processor(lender: Lender) -> None:
    await lender.start("guest")
    process = (await eventually(lambda: processes(lender)))[ANSWERER]
    began_s, before_s = time.monotonic(), sum(process.cpu_times()[:2])
    await lender.start("flood", "yes 1 | xargs -n 1 nproc --ignore >/dev/null")
    await eventually(lambda: sum(process.cpu_times()[:2]) - before_s > 2.5 * CPU_BURST_S)
    assert time.monotonic() - began_s > CPU_BURST_S / CPU_PART


async def test_nothing_stays_of_an_exec_or_after_the_last_container(lender: Lender) -> None:
    await lender.start("guest")
    both = await eventually(lambda: processes(lender))
    for _ in range(4):
        await lender.shell("guest", "free")
    await eventually(lambda: all(listeners(process) <= 2 for process in both.values()), despite=(OSError,))
    await lender.runtime.delete("guest")
    await lender.runtime.close()
    assert cgroup_members(lender.private.cgroup_parent) == []
    assert [point for point, _ in mounts() if point.is_relative_to(lender.private.directory)] == []
    await lender.connect(user_namespaces=False)


WRONG_CALLS = """
import ctypes, errno, os
libc = ctypes.CDLL(None, use_errno=True)
def error(result):
    return errno.errorcode[ctypes.get_errno()] if result < 0 else "none"
seccomp = {"x86_64": 317, "aarch64": 277}[os.uname().machine]
print(error(libc.sysinfo(None)), error(libc.sysinfo(ctypes.c_void_p(-8))), error(libc.sched_getaffinity(0, 0, None)))
print(error(libc.syscall(seccomp, 1, 0, None)), error(libc.syscall(seccomp, 1, 8, None)))
"""


async def test_wrong_calls_get_errors_and_a_container_gets_no_listener_of_its_own(lender: Lender) -> None:
    await lender.start("guest", mounts=machines_programs())
    printed = await lender.runtime.exec("guest", [str(Path(sys.executable).resolve()), "-c", WRONG_CALLS])
    assert printed.output == b"EFAULT EFAULT EINVAL\nEFAULT EPERM\n"


async def test_a_container_of_the_last_release_goes_on_and_restarts_in_place(lender: Lender) -> None:
    """0.8.0 had no groups and no answerer, and its files in another directory."""
    await lender.runtime.close()
    await lender.connect(None, groups=False, user_namespaces=False)
    views = lender.runtime._views
    views._containers, views._is_answered, views._prepare = views._homes[1], False, lambda: None
    pid = await lender.start("old", guest=False, memory_bytes=MEMORY_BYTES, cpu_milli=500)
    await lender.runtime.close()
    await lender.connect(user_namespaces=False)
    lender.runtime._views.renew()
    total_kb, free_kb = map(int, (await lender.shell("old", "head -n 2 /proc/meminfo")).split()[1::3])
    assert free_kb < total_kb == MEMORY_BYTES >> 10
    assert (await lender.runtime.state("old")).pid == pid
    await lender.runtime.stop("old", grace_s=0)
    await lender.runtime.start("old")
    assert await lender.runtime.missing_limits() == {}
