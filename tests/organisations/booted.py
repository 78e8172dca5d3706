"""Gives an organisation's machine a real systemd, in a container that shares this machine's programs and runs at its speed.

Its node starts plain processes and takes no workloads. `make test-machine` has containerd under systemd.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import psutil

from tests.organisations.operator import Operator
from tests.waiting import eventually
from veil.cluster.members_chain.programs.install import FOLDERS, PINNED, program

PREFIX = "/opt/veil"
SETTINGS = {"VEIL_RUNTIME": "process", "VEIL_NODE_TAINTS": "keys=only", "VEIL_EVALUATOR_THREADS": "1", FOLDERS: "/opt/chain"}
"""There is no VEIL_DIR: the commands use their default."""


class BootedMachine:
    """From :meth:`boot` on, the commands of ``operator`` run in the container. ``programs``: the folder with `veil`."""

    def __init__(self, operator: Operator, programs: Path) -> None:
        self._operator = operator
        self._root = operator.home / "root"
        self._spawner: psutil.Popen | None = None
        self._lay_out()
        self._install(programs.parent)

    def boot(self) -> None:
        lent = ["/usr", sys.base_prefix, "/etc/alternatives", f"{sys.prefix}:/opt/dependencies"]
        lent += [f"{program(name)}:/opt/chain/{name}" for name in PINNED]
        command = ["systemd-nspawn", "--boot", "--quiet", "--register=no", "--console=passive", f"--directory={self._root}"]
        command += ["--keep-unit", "--resolv-conf=off", "--link-journal=no", f"--machine=veil-{os.getpid()}"]
        command += [f"--network-namespace-path=/run/netns/{self._operator.machine.cable.wire.namespace}"]
        command += [f"--bind-ro={one}" for one in lent]
        self._spawner = spawner = psutil.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        (first,) = eventually(lambda: [one for one in spawner.children() if one.name() == "systemd"], timeout_s=30, what="boot")
        self._operator.at = ("nsenter", f"--target={first.pid}", "--all", "--wdns=/root")
        own = {"HOME": "/root", "PATH": f"{PREFIX}/bin:/usr/sbin:/usr/bin", "ADDRESS": self._operator.machine.cable.wire.address}
        self._operator.environment = SETTINGS | own
        eventually(lambda: self.says("systemctl is-active multi-user.target") == "active", timeout_s=60, what="systemd is up")

    def says(self, script: str) -> str:
        return subprocess.run([*self._operator.at, "sh", "-c", script], capture_output=True, text=True).stdout.strip()

    def cut_power(self) -> None:
        """Kills every process at once. What they have written without syncing it stays."""
        if self._spawner is not None:
            print(self.says("journalctl --no-pager --quiet --priority warning --lines 30 --unit 'veil-*'"))
            for first in self._spawner.children():
                first.kill()
            self._spawner.wait()
            self._spawner = None

    def _lay_out(self) -> None:
        for name in ("etc", "root", "usr", "var/log/journal"):
            (self._root / name).mkdir(parents=True)
        for name in ("bin", "sbin", "lib", "lib64"):
            (self._root / name).symlink_to(f"usr/{name}")
        for name in ("os-release", "passwd", "group", "ld.so.cache"):
            shutil.copy(f"/etc/{name}", self._root / "etc")
        (self._root / "etc/machine-id").write_text(os.urandom(16).hex())  # a first boot would enable all services in /usr
        (self._root / "etc/hosts").write_text("127.0.0.1 localhost\n")

    def _install(self, environment: Path) -> None:
        copy = shutil.copytree(environment, self._root / PREFIX.lstrip("/"), symlinks=True)
        (copy / "bin/python").unlink()
        (copy / "bin/python").symlink_to(Path(sys.executable).resolve())
        for path in (copy / "bin/veil", *copy.glob("lib/*/site-packages/dependencies.pth")):
            path.write_text(path.read_text().replace(str(environment), PREFIX).replace(sys.prefix, "/opt/dependencies"))
