"""Installs the program :mod:`veil.host.runtime.containerd.isolation.answerer`, and makes the node one of its keepers."""

import os
import re
import subprocess
import sys
import threading
from pathlib import Path

from veil.base import presence
from veil.base.durable import replace_file
from veil.base.processes import subprocesses
from veil.errors import PreparationFailed
from veil.host.runtime.containerd.isolation import answerer, trap
from veil.host.runtime.machine.cgroups import UNLIMITED, roots, set_limits
from veil.host.runtime.machine.leftovers import cgroup_members, kill_all, remove_cgroups

START_DEADLINE_S = 30.0

KERNEL_LEAST = (5, 9)
"""From this version on, Veil covers a guest's /proc and /sys."""

KERNEL_HOLDING = (5, 19)
"""From this version on, Linux can hold a caller still while its answer is written."""

GUESTS_READ = "guests read this machine's memory and load by sysinfo(2)"

_PTRACE_SCOPE = Path("/proc/sys/kernel/yama/ptrace_scope")


def is_kernel_too_old() -> bool:
    return _kernel_version() < KERNEL_LEAST


def why_unanswered() -> str:
    """Returns why this machine cannot answer guests' sysinfo(2), and how to change that; empty if it can. Blocks."""
    if _kernel_version() < KERNEL_HOLDING:
        return "Linux is older than 5.19; install a newer kernel"
    if os.uname().machine not in trap.MACHINES:
        return f"Veil does not know the system calls of {os.uname().machine}; lend an x86-64 or arm64 machine"
    if presence.exists(_PTRACE_SCOPE) and _PTRACE_SCOPE.read_text().strip() == "3":
        return "kernel.yama.ptrace_scope is 3; boot with 2 or less"
    try:
        subprocesses.run(_trap_program(), capture_output=True, text=True, timeout=START_DEADLINE_S, check=True)
    except subprocess.CalledProcessError as error:  # a process can have only one listener
        return f"{error.stderr.strip()}; run the node outside of any sandbox that traps system calls"
    except (OSError, subprocess.TimeoutExpired) as error:
        return f"the trial of the trap did not run: {error}; check that the machine has memory and processes to spare"
    return ""


def _trap_program() -> list[str]:
    """Returns a command that also runs with containerd's variables."""
    libraries = os.environ.get("LD_LIBRARY_PATH")
    prefix = ["env", f"LD_LIBRARY_PATH={libraries}"] if libraries else []
    return [*prefix, sys.executable, "-I", "-S", trap.__file__]


def _kernel_version() -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", os.uname().release)[:2]))


class Answers:
    """Keeps the answerer of ``home`` running in ``cgroup``; it listens at ``address``. Every method blocks."""

    def __init__(self, home: Path, address: Path, cgroup: str) -> None:
        self.address = address
        self._home = home
        self._cgroup = cgroup
        self._keeping: tuple[answerer.Keeper, threading.Thread] | None = None

    def start(self) -> None:
        """Returns once an answerer runs.

        An answerer of another version is replaced soon after. Raises OSError, ContainerFailed.
        """
        if self._keeping is None or not self._keeping[1].is_alive() or not presence.exists(self._home / answerer.PROGRAM):
            self.leave()
            self._install()
            keeper = answerer.Keeper(self._home, str(self.address))
            self._keeping = keeper, threading.Thread(target=keeper.run, name="keeper", daemon=True)
            self._keeping[1].start()
        keeper = self._keeping[0]
        if not keeper.connected.wait(START_DEADLINE_S):
            raise PreparationFailed(
                f"the process that answers containers does not start: {keeper.problem or 'it is silent'}",
                hint=f"see {self._home / answerer.ANSWERER}.log",
            )

    def trap_command(self, id: str) -> list[str]:
        """Returns the command to put in front of the shim of container ``id``, so that its calls come here."""
        return [*_trap_program(), str(self.address), id]

    def leave(self) -> None:
        """Lets the processes go on without the node."""
        if self._keeping is not None:
            keeper, thread = self._keeping
            keeper.stop()
            thread.join()
            self._keeping = None

    def end(self) -> None:
        """Ends the processes. Without the program's copy neither can start the other again."""
        self.leave()
        (self._home / answerer.PROGRAM).unlink(missing_ok=True)
        kill_all(cgroup_members(self._cgroup))
        remove_cgroups(self._cgroup)
        self.address.unlink(missing_ok=True)

    def _install(self) -> None:
        set_limits(self._cgroup, UNLIMITED)
        (self._home / answerer.CGROUPS).write_text("".join(f"{root}{self._cgroup}/cgroup.procs\n" for root in roots()))
        (self._home / answerer.PYTHON).unlink(missing_ok=True)
        (self._home / answerer.PYTHON).symlink_to(Path(sys.executable).resolve())
        answerer.write_uptime(self._home)
        (self._home / answerer.UPTIME).chmod(0o444)
        replace_file(self._home / answerer.PROGRAM, Path(answerer.__file__).read_bytes())
