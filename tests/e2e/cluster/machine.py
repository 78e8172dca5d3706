"""A cluster as the machine sees it, whatever Veil says: its processes, its containers, and a power cut.

Processes are found by the cluster's directory in their command line, which nobody else has; what they started belongs to them.
"""

import threading
from collections import Counter
from contextlib import suppress
from pathlib import Path

import psutil

from tests.first_process import first_process, runs_its_program
from veil.host.runtime.machine.detached import read_record
from veil.host.runtime.machine.leftovers import cgroup_roots, remove_cgroups
from veil.host.runtime.machine.mounts import unmount_below

GONE_DEADLINE_S = 60.0
LOOK_S = 0.2
_BUNDLES = "nodes/*/containerd/state/io.containerd.runtime.v2.task/*/*/address"


def processes_of(directory: Path) -> list[psutil.Process]:
    """Every process of the cluster in ``directory``: chain, nodes, containerds, shims and what runs in containers."""
    found: dict[int, psutil.Process] = {}
    for process in psutil.process_iter(["cmdline"]):
        if any(f"{directory}/" in f"{word}/" for word in process.info["cmdline"] or []):
            try:
                found |= {one.pid: one for one in (process, *process.children(recursive=True))}
            except psutil.NoSuchProcess:
                continue
    return list(found.values())


def running(directory: Path) -> dict[str, dict[str, int]]:
    """Node → container id → its first process, for all containers that run."""
    return {node.name: _tasks(node) or _plain(node) for node in sorted(directory.glob("nodes/*"))}


def _tasks(node: Path) -> dict[str, int]:
    """Those of containerd: each has a cgroup of its name below its node's, where what serves them has one as well."""
    found: dict[str, int] = {}
    for root in cgroup_roots():
        groups = [root / _cgroup_of(node) / group for group in ("", "guests", "own")]
        for file in (file for group in groups for file in group.glob("*/cgroup.procs")):
            try:
                pids = [int(pid) for pid in file.read_text().split()]
            except OSError:
                continue
            first = first_process(pids)
            if first is not None and file.parent.name != "services" and runs_its_program(first):
                found[file.parent.name] = first
    return found


def _plain(node: Path) -> dict[str, int]:
    mains = {path.parent.name: read_record(path) for path in node.glob("processes/*/main")}
    return {id: main.pid for id, main in mains.items() if main is not None and main.alive()}


def cgroups_of(directory: Path) -> set[Path]:
    """Those that hold its containers."""
    found = {root / _cgroup_of(node) for node in directory.glob("nodes/*") for root in cgroup_roots()}
    return {group for group in found if group.exists()}


def _cgroup_of(node: Path) -> str:
    """As the node's settings have it, without the slash at the begin."""
    lines = (node / "node.env").read_text().splitlines()
    return next((line.partition("=/")[2] for line in lines if line.startswith("VEIL_CGROUP_PARENT=")), "veil-none")


def _freeze(directory: Path) -> set[psutil.Process]:
    """Stops all of the cluster's processes, also those that begin while the others are being listed."""
    frozen: set[psutil.Process] = set()
    while found := set(processes_of(directory)) - frozen:
        for process in found:
            with suppress(psutil.NoSuchProcess):
                process.suspend()
        frozen |= found
    return frozen


def cut_power(directory: Path) -> None:
    """Kill every process at once and take away what a reboot takes away; files stay as they are in that moment."""
    sockets = [Path(file.read_text().removeprefix("unix://")) for file in directory.glob(_BUNDLES)]
    killed = _freeze(directory)
    assert killed, f"nothing runs in {directory}: this cuts nobody's power"
    for process in killed:
        with suppress(psutil.NoSuchProcess):
            process.kill()
    _, left = psutil.wait_procs(killed, timeout=GONE_DEADLINE_S)
    assert not [one for one in left if one.is_running() and one.status() != psutil.STATUS_ZOMBIE], f"do not die: {left}"
    assert not processes_of(directory), "somebody started something meanwhile"
    unmount_below(directory)
    for socket in sockets:
        socket.unlink(missing_ok=True)
    for node in directory.glob("nodes/*"):
        remove_cgroups(f"/{_cgroup_of(node)}")


class Watched:
    """Looks at the containers all the time, and notes replicas that run on two nodes."""

    def __init__(self, directory: Path) -> None:
        self.twins: Counter[str] = Counter()
        """By container id: in how many looks it ran twice."""
        self.looks = 0
        self._directory = directory
        self._over = threading.Event()
        self._thread = threading.Thread(target=self._look)

    def __enter__(self) -> Watched:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._over.set()
        self._thread.join()

    def _look(self) -> None:
        while not self._over.wait(LOOK_S):
            found = Counter(id for ids in running(self._directory).values() for id in ids)
            self.twins.update(id for id, count in found.items() if count > 1)
            self.looks += 1
