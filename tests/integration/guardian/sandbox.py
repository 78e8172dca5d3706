"""Kills a run of the tests beside a living one and beside a user's own node, and compares the machine before and after.

It is started in namespaces of its own (network, mounts, processes), so that what others do meanwhile is not seen: all that is
there was made here. Its argument is an empty folder, with a short path because of sockets.
"""

import glob
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from tests.guardian.removal import remove
from tests.guardian.runs import Run
from tests.integration.guardian.everything import READY
from tests.waiting import blocking_until
from veil.cluster.chain.devchain import COPY_PERIOD_S
from veil.host.runtime.machine.detached import identify
from veil.host.runtime.machine.leftovers import cgroup_roots
from veil.host.runtime.machine.mounts import mount_tmpfs, mounts

ROOT = Path(__file__).parents[3]
PATIENCE_S = 120.0
KEPT = (Path("/run/veil"), Path("/run/containerd"))
"""Where there is something for each containerd, and for each container."""

FILES = ("*/[!p]*", "*/p[!y]*", "*/pytest-of-*/pytest-[0-9]*")
"""Of each run. Its folder of folders stays, with a link to the last one."""

EVERYTHING = Path(__file__).with_name("everything.py")

WAITING = f"sleep {COPY_PERIOD_S} "

State = dict[str, set[str]]


class Machine:
    """As it looks from here."""

    def __init__(self, place: Path) -> None:
        self._place = place
        self._cgroups: set[Path] = set()
        self._of_others = {point for point, _ in mounts()}
        """Mounted before this place was apart. They go when others remove what they are on."""

    def state(self) -> State:
        return {
            "nftables": {line for line in _said("nft", "list", "tables").splitlines() if "veil" in line},
            "iptables": {line for table in ("filter", "nat") for line in _said("iptables", "-t", table, "-S").splitlines()},
            "links": {line.split(":")[1].split("@")[0].strip() for line in _said("ip", "-o", "link").splitlines()},
            "network namespaces": {path.name for path in Path("/run/netns").glob("*")},
            "mounts": {str(point) for point, _ in mounts() if point not in self._of_others},
            "control groups": {str(path) for path in self._own_cgroups()},
            "processes": set(_processes()),
            "files": {path for pattern in FILES for path in _listed(self._place, pattern)},
            "containers' files": {path for place in KEPT for path in _listed(place, "*/*")},
        }

    def _own_cgroups(self) -> set[Path]:
        """Those that have, or had, processes of here: others are numbered 0."""
        for root in cgroup_roots():
            for path, _, _ in os.walk(root):
                if "/veil-" in path and any(pid != "0" for pid in _read(Path(path, "cgroup.procs")).split()):
                    self._cgroups.add(Path(path))
        return {path for path in self._cgroups if path.exists()}


def main(place: Path) -> None:
    _have_own_files()
    machine = Machine(place)
    empty = machine.state()
    user = _start(place / "user", sys.executable, "-m", "tests.integration.guardian.everything", str(place / "user"))
    process = identify(user.pid)
    assert process is not None
    try:
        _kill_beside(machine, place, empty)
        assert user.poll() is None
    finally:
        _kill(user)
        remove(Run(process, place / "user"))
    _compare(machine, empty, "afterwards")


def _kill_beside(machine: Machine, place: Path, empty: State) -> None:
    """First one run beside another one and the user's node, then the other one."""
    with_user = machine.state()
    missing = [kind for kind in empty if not with_user[kind] - empty[kind]]
    assert not missing, f"nothing was made of {missing}"
    living = _run(place / "living")
    with_both = machine.state()
    _kill(_run(place / "killed"))
    _compare(machine, with_both, "beside a living run and a user's node")
    _kill(living)
    _compare(machine, with_user, "beside a user's node")


def _have_own_files() -> None:
    """What the machine keeps of networks and containers."""
    mount_tmpfs(Path("/run"), 1 << 30)
    Path("/run/lock").mkdir()
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for table in ("filter", "nat"):  # iptables makes the kernel's own chains when it is first asked
        _said("iptables", "-t", table, "-S")


def _run(temporary: Path) -> subprocess.Popen[bytes]:
    return _start(temporary, sys.executable, "-m", "pytest", "-q", "-s", "-p", "no:cacheprovider", str(EVERYTHING))


def _start(temporary: Path, *command: str) -> subprocess.Popen[bytes]:
    """Returns once it has made everything."""
    temporary.mkdir()
    started = subprocess.Popen(command, cwd=ROOT, env={**os.environ, "TMPDIR": str(temporary)})
    _until(lambda: _listed(temporary, READY) + _listed(temporary, f"*/{READY}"), f"{temporary.name} has made everything")
    return started


def _kill(run: subprocess.Popen[bytes]) -> None:
    assert run.poll() is None
    run.send_signal(signal.SIGKILL)
    run.wait()


def _compare(machine: Machine, before: State, where: str) -> None:
    def differences() -> list[str]:
        now = machine.state()
        left = [f"left of {kind}: {sorted(now[kind] - before[kind])}" for kind in before if now[kind] - before[kind]]
        return left + [f"lost of {kind}: {sorted(before[kind] - now[kind])}" for kind in before if before[kind] - now[kind]]

    _until(lambda: not differences(), f"{where} all is as before", differences)


def _until(condition: Callable[[], object], what: str, why: Callable[[], object] = lambda: "") -> None:
    blocking_until(condition, PATIENCE_S, what=what, every_s=0.2, state=why)
    print(what, flush=True)


def _processes() -> list[str]:
    """But this one, and those by which a chain's shell waits: there is always another one.

    By when each began, not by its command: a shell may become the program that it starts.
    """
    found = []
    for entry in Path("/proc").glob("[0-9]*"):
        state = _read(entry / "stat").rpartition(") ")[2].split()
        command = _read(entry / "cmdline").replace("\0", " ")[:200]
        if state and state[0] != "Z" and int(entry.name) != os.getpid() and command != WAITING:
            found.append(f"{entry.name}, begun at {state[19]}")
    return found


def _listed(place: Path, pattern: str) -> list[str]:
    """Unlike ``Path.glob`` of Python 3.11, this passes over a folder that a guardian removes meanwhile."""
    return glob.glob(f"{glob.escape(str(place))}/{pattern}", include_hidden=True)


def _read(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""


def _said(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout


if __name__ == "__main__":
    main(Path(sys.argv[1]))
