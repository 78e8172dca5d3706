"""A Docker Swarm of one node for the time of a bench: a dockerd, a containerd and a network of its own."""

import asyncio
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.mesh.wires import Wires
from tests.integration.runtime import private_dockerd
from veil.errors import NodeUnavailable
from veil.host.runtime import daemon
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.docker import DockerRuntime
from veil.host.runtime.images.busybox import BUSYBOX_IMAGE, build_busybox

COMMAND_DEADLINE_S = 60.0
BRIDGE, BRIDGE_ADDRESS = "docker0", "172.17.0.1/16"
"""What dockerd makes by itself where it may; containers have a network of their own on it."""


def unavailable() -> str | None:
    """Why a Swarm cannot run here, in words for a person; None if it can."""
    return daemon.why_unavailable() or private_dockerd.available() or (None if _program() else "there is no docker command")


class Swarm:
    """What a user of its command can do. Containers are below ``cgroup_parent``; ``pids`` are its daemons."""

    def __init__(self, socket: Path, cgroup_parent: str, pids: list[int]) -> None:
        self.pids = pids
        self.cgroup_parent = cgroup_parent
        self._socket = socket

    def create(self, name: str, replicas: int, cpu_milli: int, command: tuple[str, ...]) -> None:
        """A service of containers that may use so much."""
        options = ["--detach", "--quiet", "--no-resolve-image", "--stop-grace-period", "0s"]
        options += ["--replicas", str(replicas), "--limit-cpu", str(cpu_milli / 1000)]
        program, *arguments = command
        self.run("service", "create", "--name", name, *options, "--entrypoint", program, BUSYBOX_IMAGE, *arguments)

    def remove(self, name: str) -> None:
        self.run("service", "rm", name)

    def run(self, *arguments: str) -> None:
        """Raises NodeUnavailable with what was printed."""
        command = [str(_program()), "--host", f"unix://{self._socket}", *arguments]
        done = subprocess.run(command, capture_output=True, text=True, timeout=COMMAND_DEADLINE_S)
        if done.returncode:
            raise NodeUnavailable(f"docker {' '.join(arguments[:2])}: {done.stderr.strip()}", hint="see what dockerd needs")


@contextmanager
def swarm(network: Wires) -> Iterator[Swarm]:
    """One that is ready, with the image of development clusters. See :func:`unavailable` first."""
    with tempfile.TemporaryDirectory(prefix="veil-swarm-", ignore_cleanup_errors=True) as name:
        directory, wire = Path(name), network.add()
        below = PrivateContainerd(directory / "c", directory / "containerd.log")
        below_pid = asyncio.run(below.start())
        try:
            _make_bridge(wire.namespace)
            docker = private_dockerd.PrivateDockerd(directory, below, bridge=BRIDGE)
            with wire.inside():
                docker.start()
            try:
                asyncio.run(_import_image(docker.socket, directory))
                made = Swarm(docker.socket, below.cgroup_parent, [below_pid, int((directory / "pid").read_text())])
                made.run("swarm", "init", "--advertise-addr", wire.address)
                yield made
                made.run("swarm", "leave", "--force")
            finally:
                docker.stop()
        finally:
            asyncio.run(below.stop())


def _make_bridge(namespace: str) -> None:
    for step in (f"link add {BRIDGE} type bridge", f"address add {BRIDGE_ADDRESS} dev {BRIDGE}", f"link set {BRIDGE} up"):
        subprocess.run(["ip", "-n", namespace, *step.split()], check=True, capture_output=True)


async def _import_image(socket: Path, directory: Path) -> None:
    runtime = DockerRuntime(socket, directory / "driver", namespace="bench")
    await runtime.start_driver()
    build_busybox(directory / "busybox.tar")
    await runtime.import_image(BUSYBOX_IMAGE, directory / "busybox.tar")
    await runtime.close()


def _program() -> str | None:
    """The docker command, wherever dockerd was found."""
    beside = [str(Path(path).parent / "bin") for path in private_dockerd.SEARCH_PATH.split(os.pathsep) if path]
    return shutil.which("docker", path=os.pathsep.join([private_dockerd.SEARCH_PATH, *beside]))
