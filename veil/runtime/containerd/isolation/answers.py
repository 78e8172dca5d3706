"""Installs the program :mod:`veil.runtime.containerd.isolation.answerer`, and makes the node one of its keepers."""

import os
import re
import shutil
import subprocess
import sys
import threading
from pathlib import Path

from veil.durable import replace_file
from veil.errors import ContainerFailed
from veil.processes import subprocesses
from veil.runtime.containerd.isolation import answerer
from veil.runtime.machine.cgroups import UNLIMITED, roots, set_limits
from veil.runtime.machine.leftovers import cgroup_members, kill_all, remove_cgroups
from veil.runtime.machine.programs import search_path

START_DEADLINE_S = 30.0

KERNEL_LEAST = (5, 9)
"""From this version on, Linux reports that a listener has no process left."""

_PTRACE_SCOPE = Path("/proc/sys/kernel/yama/ptrace_scope")


def is_kernel_too_old() -> bool:
    return _version(os.uname().release, "") < KERNEL_LEAST


def why_unanswered() -> str:
    """Returns why this machine cannot answer containers' system calls; empty if it can. Blocks."""
    if is_kernel_too_old():
        return "Linux is older than 5.9"
    if os.uname().machine not in answerer.SYSINFO_CALLS:
        return f"Veil does not know the system calls of {os.uname().machine}"
    if _PTRACE_SCOPE.exists() and _PTRACE_SCOPE.read_text().strip() == "3":
        return "kernel.yama.ptrace_scope is 3"
    try:
        command = [shutil.which("runc", path=search_path()) or "runc", "--version"]
        printed = subprocesses.run(command, capture_output=True, text=True, timeout=START_DEADLINE_S, check=True).stdout
    except (OSError, subprocess.SubprocessError) as error:
        return f"runc does not say its version: {error}"
    if _version(printed, "runc version ") < (1, 1) or _version(printed, "libseccomp: ") < (2, 5):
        return "runc is older than 1.1, or its libseccomp older than 2.5"
    return ""


def _version(text: str, after: str) -> tuple[int, ...]:
    match = re.search(rf"{after}v?(\d+)\.(\d+)", text)
    return tuple(map(int, match.groups())) if match else ()


class Answers:
    """Keeps the answerer of ``home`` running in ``cgroup``; runc reaches it at ``address``. Every method blocks."""

    def __init__(self, home: Path, address: Path, cgroup: str) -> None:
        self.address = address
        self._home, self._cgroup = home, cgroup
        self._keeping: tuple[answerer.Keeper, threading.Thread] | None = None

    def start(self) -> None:
        """Returns once an answerer runs.

        An answerer of another version is replaced soon after. Raises OSError, ContainerFailed.
        """
        if self._keeping is None or not self._keeping[1].is_alive() or not (self._home / answerer.PROGRAM).exists():
            self.leave()
            self._install()
            keeper = answerer.Keeper(self._home, str(self.address))
            self._keeping = keeper, threading.Thread(target=keeper.run, name="keeper", daemon=True)
            self._keeping[1].start()
        keeper = self._keeping[0]
        if not keeper.connected.wait(START_DEADLINE_S):
            raise ContainerFailed(
                f"the process that answers containers does not start: {keeper.problem or 'it is silent'}",
                hint=f"see {self._home / answerer.ANSWERER}.log",
            )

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
