"""One machine of a Kubernetes cluster: namespaces for processes, mounts and the host name, on a wire of its own.

Every program finds its usual ports and paths there, and what it writes to /var/lib and /var/log lands in the machine's directory.
The first process waits for the end of a pipe from this one. When it ends the kernel kills all others, so no program of the
machine outlives its owner, however the owner ends.
"""

import os
import socket
import subprocess
import time
from collections.abc import Sequence
from pathlib import Path

import psutil

from bench.mesh.wires import Wire
from veil.errors import NodeUnavailable
from veil.host.runtime.daemon import cgroup_of
from veil.host.runtime.machine import leftovers
from veil.host.runtime.machine.programs import search_path

FETCHED = Path(__file__).parents[2] / ".setup/kubernetes/bin"
SEARCH_PATH = os.pathsep.join([os.environ.get("VEIL_TEST_KUBERNETES") or str(FETCHED), search_path()])
"""VEIL_TEST_KUBERNETES is a directory that has Kubernetes' programs, etcd and CoreDNS, in place of those that make fetches."""

COMMAND_DEADLINE_S = 300.0
_KUBELET_HEALTH = ("127.0.0.1", 10248)
_POLL_S = 0.3

_FIRST_PROCESS = """
set -e
hostname "$1"
# A copy of another cluster's mounts would keep them alive.
while read -r _ _ _ _ point _; do
  case $point in /run/?* | /var/?*) umount --lazy "$point" 2> /dev/null || true ;; esac
done < /proc/self/mountinfo
mount --bind lib /var/lib
mount --bind log /var/log
mount -t tmpfs tmpfs /run
# The kubelet sets these for the whole kernel. It gets copies.
for setting in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \\
    kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
  [ -e /proc/sys/$setting ] || continue
  cat /proc/sys/$setting > /run/${setting##*/}
  mount --bind /run/${setting##*/} /proc/sys/$setting
done
mount --make-rshared /
echo ready
cat > /dev/null
exit
"""

_SILENT = """
table inet dead {
  chain coming { type filter hook prerouting priority -500; policy drop; }
  chain going { type filter hook postrouting priority -500; policy drop; }
}
"""


class KubernetesMachine:
    """Runs programs in ``directory``, the cluster's. Its pods are below ``cgroup``."""

    def __init__(self, directory: Path, name: str, wire: Wire) -> None:
        self.name = name
        self.wire = wire
        self.cgroup = cgroup_of(directory / name)
        self._directory = directory
        self._daemons: dict[str, subprocess.Popen[bytes]] = {}
        self._arguments: dict[str, tuple[str, ...]] = {}

    def __enter__(self) -> KubernetesMachine:
        own = self._directory / self.name
        for folder in ("lib", "log"):
            (own / folder).mkdir(parents=True, exist_ok=True)
        command = ["unshare", "--mount", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc"]
        command += ["sh", "-c", _FIRST_PROCESS, "machine", self.name]
        pipe = subprocess.PIPE
        with self.wire.inside():
            self._holder = subprocess.Popen(command, cwd=own, stdin=pipe, stdout=pipe, stderr=pipe, start_new_session=True)
        assert self._holder.stdout is not None
        if not self._holder.stdout.readline():
            said = self._holder.communicate()[1].decode(errors="replace").strip()
            raise NodeUnavailable(f"the machine {self.name} did not start: {said}", hint="run it as a root that may mount")
        (self._first,) = psutil.Process(self._holder.pid).children()
        return self

    def __exit__(self, *error: object) -> None:
        if self._holder.returncode is None:
            self._holder.communicate()
        while self._daemons:
            self._daemons.popitem()[1].wait()
        leftovers.remove_cgroups(self.cgroup)

    def cut_power(self) -> None:
        """Every process of the machine is gone at once, and its wire answers nothing. Its files stay."""
        self._filter(_SILENT)
        self.__exit__()

    def give_power(self) -> None:
        """Starts the machine again, with the daemons that it had."""
        self._filter("delete table inet dead")
        self.__enter__()
        self.make_cgroup()
        for program, arguments in list(self._arguments.items()):
            self.start(program, *arguments)
        if "kubelet" in self._daemons:
            self._until_kubelet_serves()

    def make_cgroup(self) -> None:
        """The kubelet wants to find it in every hierarchy."""
        for root in leftovers.cgroup_roots():
            (root / self.cgroup.lstrip("/")).mkdir(exist_ok=True)

    def start(self, program: str, *arguments: str) -> None:
        """Starts a daemon in a session of its own: the scheduler then weighs it as it weighs each of Veil's processes."""
        self._arguments[program] = arguments
        with self._log(program).open("ab") as log:
            self._daemons[program] = subprocess.Popen(
                self._entering([program, *arguments]),
                env=self._environment(),
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def kill(self, program: str) -> None:
        """Ends a daemon at once."""
        psutil.Process(self.pids()[program]).kill()
        self._daemons.pop(program).wait()

    def start_again(self, program: str) -> None:
        """Starts a daemon that was killed. One that runs stays."""
        if program not in self._daemons:
            self.start(program, *self._arguments[program])

    def run(self, *command: str) -> str:
        """Returns what the command printed. Raises NodeUnavailable when it fails."""
        done = subprocess.run(
            self._entering(command), env=self._environment(), capture_output=True, text=True, timeout=COMMAND_DEADLINE_S
        )
        if done.returncode:
            raise NodeUnavailable(f"{' '.join(command)} on {self.name}: {done.stderr.strip()[-500:]}")
        return done.stdout

    def check(self) -> None:
        """Raises NodeUnavailable with the end of its log if a daemon has ended."""
        for program, daemon in self._daemons.items():
            if daemon.poll() is not None:
                raise NodeUnavailable(f"{program} on {self.name} has ended: {self._log(program).read_text()[-2000:]}")

    def pids(self) -> dict[str, int]:
        """The daemons, by program."""
        self.check()
        return {program: psutil.Process(daemon.pid).children()[0].pid for program, daemon in self._daemons.items()}

    def _until_kubelet_serves(self) -> None:
        """A kubelet ends if containerd is still recovering its containers. It counts on a service manager to start it again."""
        end_s = time.monotonic() + COMMAND_DEADLINE_S
        while time.monotonic() < end_s:
            with self.wire.inside(), socket.socket() as probe:
                if probe.connect_ex(_KUBELET_HEALTH) == 0:
                    return
            if self._daemons["kubelet"].poll() is not None:
                self.start("kubelet", *self._arguments["kubelet"])
            time.sleep(_POLL_S)
        raise NodeUnavailable(f"the kubelet on {self.name} did not come back: {self._log('kubelet').read_text()[-2000:]}")

    def _filter(self, rules: str) -> None:
        with self.wire.inside():
            subprocess.run(["nft", "--file=-"], input=rules, env=self._environment(), text=True, check=True)

    def _entering(self, command: Sequence[str]) -> list[str]:
        namespaces = ["--mount", "--uts", "--net", "--pid"]
        return ["nsenter", f"--target={self._first.pid}", *namespaces, "env", f"--chdir={self._directory}", *command]

    def _environment(self) -> dict[str, str]:
        return {"PATH": SEARCH_PATH, "HOME": str(self._directory)}

    def _log(self, program: str) -> Path:
        return self._directory / self.name / "log" / f"{program}.log"
