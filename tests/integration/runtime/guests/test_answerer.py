"""Guests get their own figures from sysinfo(2), whatever happens to the processes that answer."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import psutil
import pytest

from bench.runtime.interrupted_calls import Counts, build_caller, count_calls
from tests.integration.runtime.guests.lender import Lender, machines_programs
from tests.integration.runtime.waiting import eventually
from tests.total_memory import PRINT_TOTAL
from veil.host.runtime.containerd import launches
from veil.host.runtime.containerd.isolation import answerer, answers
from veil.host.runtime.containerd.isolation.answerer import ANSWERER, CALLS, CALLS_MAX, CPU_BURST_S, CPU_PART, KEEPER
from veil.host.runtime.containerd.isolation.views import view_warnings
from veil.host.runtime.machine.leftovers import cgroup_members
from veil.host.runtime.machine.mounts import mounts
from veil.host.runtime.ports import ContainerSpec

pytestmark = pytest.mark.runtime

SOURCE = Path(answerer.__file__).read_text()
MEMORY_BYTES = 256 << 20
MACHINE_BYTES = psutil.virtual_memory().total
UNTRAPPED = Counts(failed=0, late_writes=0, least_bytes=MACHINE_BYTES, most_bytes=MACHINE_BYTES)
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


@contextmanager
def installing(source: str, directory: Path) -> Iterator[None]:
    """A driver that starts its first container in this block runs ``source`` as its answerer."""
    (directory / "other.py").write_text(source)
    with patch.object(answerer, "__file__", str(directory / "other.py")):
        yield


def with_line(source: str, line: str, *, before: str) -> str:
    assert source.count(before) == 1
    return source.replace(before, f"{line}\n{before}")


def received_calls(lender: Lender, id: str) -> int:
    (file,) = (lender.runtime._views._containers / id).glob(f"{CALLS}*")
    return sum(map(any, answerer._REQUEST.iter_unpack(file.read_bytes())))


async def test_no_answer_is_written_after_its_call_under_a_timer(lender: Lender, tmp_path: Path) -> None:
    """Within its part of a processor, the answerer would take minutes."""
    with installing(with_line(SOURCE, "CPU_PART = 1.0", before="CALLS_MAX = "), tmp_path):
        await lender.start("guest", mounts=[build_caller(tmp_path)], memory_bytes=MEMORY_BYTES)
    counts = await count_calls(lender.runtime, "guest", 100_000)
    assert (counts.late_writes, counts.least_bytes, counts.most_bytes) == (0, MEMORY_BYTES, MEMORY_BYTES)


async def test_a_caller_is_held_while_a_slow_answer_is_written(lender: Lender, tmp_path: Path) -> None:
    with installing(with_line(SOURCE, "            time.sleep(0.005)", before="            if os.pwrite(memory"), tmp_path):
        await lender.start("guest", mounts=[build_caller(tmp_path)], memory_bytes=MEMORY_BYTES)
    counts = await count_calls(lender.runtime, "guest", 100)
    assert (counts.late_writes, counts.least_bytes) == (0, MEMORY_BYTES)


async def test_no_call_is_trapped_for_the_owner_or_where_no_caller_can_be_held(lender: Lender, tmp_path: Path) -> None:
    mounts = [build_caller(tmp_path)]
    await lender.start("owners", guest=False, mounts=mounts, cpu_milli=900)
    await lender.runtime.close()
    with patch.object(answers, "KERNEL_HOLDING", (99, 0)):
        await lender.connect(user_namespaces=False)
        await lender.start("guest", mounts=mounts)
    for id in ("owners", "guest"):
        assert await count_calls(lender.runtime, id, 100_000) == UNTRAPPED


async def test_a_guest_inherits_no_ignored_signal_and_no_file_from_the_trap(lender: Lender) -> None:
    script = "grep SigIgn /proc/1/status; ls /proc/1/fd"
    await lender.start("guest", command=("sleep", "600"))
    await lender.start("owners", command=("sleep", "600"), guest=False)
    assert await lender.shell("guest", script) == await lender.shell("owners", script)


async def test_a_failed_trial_is_repeated_and_its_guests_are_reported(lender: Lender) -> None:
    await lender.runtime.close()
    with patch.object(answers, "_trap_program", lambda: ["false"]):
        await lender.connect(user_namespaces=False)
        await lender.start("guest", memory_bytes=MEMORY_BYTES)
    assert "while the trap failed; drain the node once (1 left)" in view_warnings(lender.private.socket, "lender")[0]
    await lender.runtime.stop("guest", grace_s=0)
    await lender.runtime.start("guest")
    assert await lender.memory_bytes("guest") == MEMORY_BYTES
    assert view_warnings(lender.private.socket, "lender") == []


@contextmanager
def released_listeners(lender: Lender) -> Iterator[None]:
    """Containers that are made in this block get their listeners from runc, as in 0.9.0."""
    views = lender.runtime._views
    add_to = views.add_to

    def add_as_released(runtime: dict[str, Any], spec: ContainerSpec) -> dict[str, Any]:
        runtime = add_to(runtime, spec)
        runtime["linux"]["seccomp"] = {
            "defaultAction": "SCMP_ACT_ALLOW",
            "listenerPath": str(views._answers.address),
            "listenerMetadata": spec.id,
            "syscalls": [{"names": ["sysinfo", "sched_getaffinity"], "action": "SCMP_ACT_NOTIFY"}],
        }
        return runtime

    with patch.multiple(views, add_to=add_as_released, trap_command=lambda id: []):
        yield


async def test_the_execs_of_a_container_of_0_9_share_one_budget(lender: Lender, tmp_path: Path) -> None:
    with (
        installing(with_line(SOURCE, "UNHELD_BURST_S = CPU_BURST_S", before="CALLS_MAX = "), tmp_path),
        released_listeners(lender),
    ):
        await lender.start("old", mounts=[build_caller(tmp_path)])
    process = (await eventually(lambda: processes(lender)))[ANSWERER]
    began_s, before_s = time.monotonic(), sum(process.cpu_times()[:2])
    for _ in range(4):
        await lender.shell("old", "/caller 1000000 0 >/dev/null 2>&1 &")
    await eventually(lambda: sum(process.cpu_times()[:2]) - before_s > 4 * CPU_BURST_S)
    assert time.monotonic() - began_s > CPU_BURST_S / CPU_PART


@pytest.mark.parametrize("guest", [True, False])
async def test_the_kernel_answers_a_container_of_0_9_until_it_restarts(lender: Lender, tmp_path: Path, guest: bool) -> None:
    """The released answerer runs, and hangs in the container's first call."""
    command = ["git", "show", "4e439584:veil/runtime/containerd/isolation/answerer.py"]
    released = subprocess.check_output(command, cwd=Path(__file__).parent, text=True)
    hangs = f"        Path('{tmp_path}/hangs').touch(); time.sleep(600)"
    with (
        installing(with_line(released, hangs, before="        result = error = 0"), tmp_path),
        released_listeners(lender),
        patch.object(launches, "_LAUNCHER", launches._LAUNCHER.replace("+trap", "+unknown")),
    ):
        await lender.start("old", ASKS, guest=guest, mounts=[build_caller(tmp_path)], memory_bytes=MEMORY_BYTES, cpu_milli=900)
    await eventually((tmp_path / "hangs").exists)
    await eventually(lambda: processes(lender))
    await lender.runtime.close()
    await lender.connect()
    assert set(await eventually(lambda: lender.output("old"))) == {str(MACHINE_BYTES)}
    assert replace(await count_calls(lender.runtime, "old", 10_000), failed=0) == UNTRAPPED
    assert int(await lender.shell("old", "nproc")) == len(os.sched_getaffinity(0))
    assert "(1 left)" in view_warnings(lender.private.socket, "lender")[0]
    await lender.runtime.stop("old", grace_s=0)
    await lender.runtime.start("old")
    assert await lender.memory_bytes("old") == (MEMORY_BYTES if guest else MACHINE_BYTES)
    await eventually(lambda: not view_warnings(lender.private.socket, "lender"))


async def test_an_update_replaces_both_and_answers_the_calls_that_were_under_way(lender: Lender, tmp_path: Path) -> None:
    """The old version hangs in the guest's first call, as it would on memory that the guest keeps locked.

    There are more callers than slots, and one is killed while it is held.
    """
    hangs = "        if self._directory.name == 'guest': time.sleep(600)"
    callers = f"for _ in $(seq {CALLS_MAX + 4}); do uptime >/dev/null & done; wait 2>/dev/null; {ASKS}"
    with installing(with_line(SOURCE, hangs, before="        uptime = "), tmp_path):
        pid = await lender.start("guest", callers, memory_bytes=MEMORY_BYTES)
    await eventually(lambda: received_calls(lender, "guest") == CALLS_MAX, despite=(ValueError,))
    psutil.Process(pid).children()[0].kill()
    await lender.start("other", memory_bytes=MEMORY_BYTES // 2)
    assert await lender.memory_bytes("other") == MEMORY_BYTES // 2
    old = await eventually(lambda: processes(lender))
    await lender.runtime.close()
    await lender.connect(user_namespaces=False)
    await replaced(lender, *old.values())


async def test_a_flood_of_calls_gets_a_small_part_of_a_processor(lender: Lender, tmp_path: Path) -> None:
    await lender.start("guest")
    process = (await eventually(lambda: processes(lender)))[ANSWERER]
    began_s, before_s = time.monotonic(), sum(process.cpu_times()[:2])
    await lender.start("flood", "/caller 1000000 0", mounts=[build_caller(tmp_path)])
    await eventually(lambda: sum(process.cpu_times()[:2]) - before_s > 4 * CPU_BURST_S)
    assert time.monotonic() - began_s > CPU_BURST_S / CPU_PART


async def test_nothing_stays_of_an_exec_or_after_the_last_container(lender: Lender) -> None:
    await lender.start("guest")
    both = await eventually(lambda: processes(lender))
    for _ in range(4):
        await lender.shell("guest", "free")
    await lender.start("brief")
    await lender.runtime.delete("brief")
    await eventually(lambda: both[ANSWERER].num_threads() == 3)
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


async def test_a_container_of_0_8_goes_on_and_restarts_in_place(lender: Lender) -> None:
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
