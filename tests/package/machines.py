"""Gives an operator a fresh Debian server: its own files, systemd, processes and cgroups, and a network without a way out.

The machines are containers of systemd-nspawn, so they share this machine's kernel and run at its speed. `make test-machine` has
Debian's own kernels.
"""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from pathlib import Path

import psutil

from bench.mesh.wires import wires
from tests.organisations.founders import Founders
from tests.organisations.operator import Operator
from tests.organisations.organisations import Organisations
from tests.organisations.pages import blocks
from tests.package.systems import CHECKOUT, DIST, HOME
from tests.storms.cluster import Network, machines
from tests.waiting import eventually

PAGE = "how-to/install.md"
JOURNALS = CHECKOUT / ".artifacts" / "package"
TIMEOUT_S = 1200.0
LOAD_IMAGE = "veil image load busybox.tar --name busybox:1.36 --dir /var/lib/veil"

SETTINGS = {"VEIL_CAPACITY_DISK_GIB": "4", "VEIL_EVALUATOR_THREADS": "1"}
"""These are needed only because all machines share one disk and one processor."""

_CGROUPS = Path("/sys/fs/cgroup")
_NSPAWN = {"SYSTEMD_NSPAWN_API_VFS_WRITABLE": "network", "SYSTEMD_SECCOMP": "0"}


class DebianMachine:
    """From :meth:`boot` on, the commands of ``operator`` run on it. /srv/veil is the folder of `make package-offline`."""

    def __init__(self, operator: Operator, system: str) -> None:
        self.operator = operator
        self.root = operator.home / "system"
        self._debian = system[:2]
        self._name = f"veil-{os.getpid()}-{operator.machine.name}"
        self._spawner: psutil.Popen | None = None
        subprocess.run(["cp", "--archive", "--reflink=auto", HOME / system, self.root], check=True)
        shutil.copy(Path(__file__).with_name("first-process"), self.root / "usr/local/sbin")
        for name, text in {
            "machine-id": os.urandom(16).hex(),
            "hostname": operator.name,
            "hosts": f"127.0.0.1 localhost\n127.0.1.1 {operator.name}",
            "resolv.conf": "nameserver 127.0.0.1",
            "apt/apt.conf.d/answer": 'APT::Get::Assume-Yes "true";',
        }.items():
            (self.root / "etc" / name).write_text(text + "\n")
        operator.home = self.root / "root"
        (operator.home / "veil.deb").symlink_to("/srv/veil/veil.deb")
        operator.environment = SETTINGS | {
            "HOME": "/root",
            "DEBIAN_FRONTEND": "noninteractive",
            "TERM": "dumb",
            "ADDRESS": operator.machine.cable.wire.address,
        }

    def boot(self) -> None:
        command = ["systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--console=passive", "--capability=all"]
        command += [f"--directory={self.root}", f"--machine={self._name}", "--resolv-conf=off", "--link-journal=no"]
        command += [f"--network-namespace-path=/run/netns/{self.operator.machine.cable.wire.namespace}"]
        command += [f"--bind-ro={DIST}/debian-{self._debian}-amd64:/srv/veil", "/usr/local/sbin/first-process"]
        entering = "".join(f"echo $$ > {group}/cgroup.procs; " for group in self._make_cgroups())
        spawner = psutil.Popen(
            ["sh", "-ec", entering + 'exec "$@"', "sh", *command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            env=os.environ | _NSPAWN,
        )
        self._spawner = spawner
        (first,) = eventually(lambda: [child for child in spawner.children() if child.name() == "systemd"], what="it boots")
        self.operator.at = ("nsenter", f"--target={first.pid}", "--all", "--wdns=/root")
        eventually(lambda: self.says("systemctl is-active multi-user.target") == "active", timeout_s=120, every_s=1)

    def cut_power(self) -> None:
        """Kills every process at once. What they have written without syncing it stays."""
        if self._spawner is None:
            return
        if children := self._spawner.children():
            JOURNALS.mkdir(parents=True, exist_ok=True)
            (JOURNALS / f"{self._name}.log").write_text(self.says("journalctl --no-pager"))
            children[0].kill()
        self._spawner.wait()
        self._spawner = None
        for group in self._cgroups():
            for folder, _, _ in os.walk(group, topdown=False):
                os.rmdir(folder)

    def receive(self, file: Path, name: str) -> None:
        """Puts a file into root's home."""
        shutil.copy(file, self.operator.home / name)

    async def install(self) -> str:
        return await self.follow("Without internet")

    async def follow(self, heading: str) -> str:
        """Types the commands below a heading of the page on installing."""
        (block,) = (block for block in blocks(PAGE) if block.typed and block.heading == heading)
        return await self.run(f"({block.text}) 2>&1")

    async def run(self, script: str) -> str:
        """Returns the output of a script, which has to succeed."""
        typed = await self.operator.types(script, timeout_s=TIMEOUT_S)
        assert typed.code == 0, f"{self.operator.name}$ {script}\n{typed.out}\n{typed.err}"
        return typed.out.strip()

    def says(self, script: str) -> str:
        """Returns the output of a script, which may fail."""
        command = [*self.operator.at, "bash", "-c", script]
        return subprocess.run(command, env=self.operator.variables, capture_output=True, text=True).stdout.strip()

    def containers(self) -> list[str]:
        """Returns the name and process ID of each running container."""
        return sorted(self.says("ctr --namespace veil tasks list | awk '/RUNNING/ {print $1, $2}'").splitlines())

    def _cgroups(self) -> list[Path]:
        """Returns the machine's group in each hierarchy. It lies within that of this process, whose limits go on holding."""
        groups = []
        for line in Path("/proc/self/cgroup").read_text().splitlines():
            _, controllers, own = line.split(":", 2)
            hierarchy = controllers.removeprefix("name=") or ("unified" if (_CGROUPS / "unified").exists() else "")
            groups.append(_CGROUPS / hierarchy / own.lstrip("/") / self._name)
        return [group for group in groups if group.parent.exists()]

    def _make_cgroups(self) -> list[Path]:
        for group in self._cgroups():
            group.mkdir()
            for name in ("cpuset.cpus", "cpuset.mems"):
                if (group.parent / name).exists():
                    (group / name).write_text((group.parent / name).read_text())
        return self._cgroups()


@contextmanager
def founders_with(
    systems: Sequence[str], network_of: Callable[[], AbstractContextManager[Network]] = wires, names: str = "abcde"
) -> Iterator[tuple[Founders, list[DebianMachine]]]:
    """Boots one machine for each of the systems of :mod:`tests.package.systems`."""
    with machines(names[: len(systems)] + "z", network_of) as cluster, ExitStack() as stack:  # the last has a tiny disk
        founders = stack.enter_context(closing(Founders(Organisations(cluster, Path("/usr/local/bin")))))
        servers = list(map(DebianMachine, founders.organisations.operators, systems))
        for server in servers:
            stack.callback(server.cut_power)
            server.receive(cluster.archive, "busybox.tar")
            server.boot()
        yield founders, servers
