"""One organisation's machine: its cable, its disk, its containerd, its node, and what a service manager does for the last two."""

import asyncio
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Coroutine
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TypeVar

import psutil

from tests.storms.cables import Cable
from tests.waiting import GaveUp, until
from veil.errors import RuntimeUnavailable
from veil.host.runtime.containerd.driver import ContainerdRuntime
from veil.host.runtime.daemon import PrivateContainerd
from veil.host.runtime.machine.detached import ProcessId, identify
from veil.host.runtime.machine.leftovers import kill_all

T = TypeVar("T")

VEIL = (sys.executable, "-m", "veil")
CONTAINERD_NAMESPACE = "veil"
RESTART_S = 2.0
"""How long a service manager waits before it starts again what has ended."""

PARTS = {"meshd": "veil.cluster.mesh.meshd", "evald": "veil.secrecy.fhe.evaluation.evald", "controllers": "controllers"}
"""The node's children, and the word that each has in its command line."""

UP_TIMEOUT_S = 120.0

_POLL_S = 0.2


@dataclass(frozen=True, slots=True)
class Answer:
    """How a command ended."""

    code: int
    out: str
    err: str

    def __str__(self) -> str:
        said = " | ".join((self.out + self.err).split("\n"))[-400:]
        return f"code {self.code}: {said}" if self.code else "done"


class Machine:
    """Everything of it is below ``directory``, but for what the kernel has of its containers."""

    def __init__(self, name: str, directory: Path, cable: Cable) -> None:
        self.name = name
        self.directory = directory
        self.cable = cable
        self.node_directory = directory / "node"
        self.containerd = PrivateContainerd(directory / "containerd", directory / "containerd.log")
        self.resting: set[str] = set()
        """Which of ``node`` and ``containerd`` the service manager leaves down."""
        self.service = [*VEIL, "node", "run", "--dir", str(self.node_directory)]
        """The command that the service manager starts as the node."""
        self._node: subprocess.Popen[bytes] | None = None

    # what runs on it

    @property
    def log_file(self) -> Path:
        return self.directory / "node.log"

    def process(self, part: str) -> ProcessId | None:
        """``node``, ``containerd`` or one of PARTS, if it lives."""
        if part == "containerd":
            return self.containerd.process
        if self._node is None or self._node.poll() is not None:
            return None
        if part == "node":
            return identify(self._node.pid)
        return next((process for process in self._children() if _says(process, PARTS[part])), None)

    def node_processes(self) -> list[ProcessId]:
        """The node and all its children; none if it does not live."""
        node = self.process("node")
        return [node, *self._children()] if node is not None else []

    def shims(self) -> list[ProcessId]:
        found = []
        for process in psutil.process_iter(["cmdline"]):
            command = process.info["cmdline"] or [""]
            if "containerd-shim" in command[0] and str(self.containerd.socket) in command:
                found.append(identify(process.pid))
        return [process for process in found if process is not None]

    def _children(self) -> list[ProcessId]:
        assert self._node is not None
        try:
            children = psutil.Process(self._node.pid).children(recursive=True)
        except psutil.NoSuchProcess:
            return []
        return [process for process in (identify(child.pid) for child in children) if process is not None]

    # power and services

    def start_node(self) -> None:
        environment = {name: value for name, value in os.environ.items() if not name.startswith("VEIL_")}
        with self.log_file.open("ab") as log, self.cable.wire.inside():
            self._node = subprocess.Popen(
                self.service, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, start_new_session=True
            )

    async def start_containerd(self) -> None:
        await asyncio.to_thread(self._inside, self.containerd.start)

    async def keep_up(self) -> None:
        """What a service manager does, for as long as this runs."""
        down_since: dict[str, float] = {}
        while True:
            for part in ("containerd", "node"):
                if part in self.resting or self.process(part) is not None:
                    down_since.pop(part, None)
                elif time.monotonic() - down_since.setdefault(part, time.monotonic()) < RESTART_S:
                    continue
                elif part == "node":
                    self.start_node()
                else:
                    with contextlib.suppress(RuntimeUnavailable):  # on a full disk: it is tried again
                        await self.start_containerd()
            await asyncio.sleep(_POLL_S)

    async def until_up(self) -> None:
        """Until node and containerd take connections, or UP_TIMEOUT_S: then whoever asks for what runs finds out.

        It is for a node that cannot accept work yet: amid faults, or before the first keys. Else see ``tests/readiness.py``.
        """
        sockets = (self.containerd.socket, self.node_directory / "api.sock")
        with contextlib.suppress(GaveUp):
            await until(lambda: all(map(_accepts, sockets)), UP_TIMEOUT_S, every_s=_POLL_S)

    def cut_power(self) -> None:
        """Every process, mount and cgroup of it is gone at once, and what a machine keeps in memory. Files stay."""
        self.resting |= {"node", "containerd"}
        kill_all([*self.node_processes(), *([self.containerd.process] if self.containerd.process is not None else [])])
        if self._node is not None:
            self._node.wait()
        self._inside(self.containerd.stop)
        shutil.rmtree(self.containerd.directory / "state", ignore_errors=True)

    def give_power(self) -> None:
        self.resting -= {"node", "containerd"}

    # its images and its people

    async def import_image(self, name: str, archive: Path) -> None:
        await self._with_runtime(lambda runtime: runtime.import_image(name, archive))

    async def remove_image(self, name: str) -> None:
        await self._with_runtime(lambda runtime: runtime.remove_image(name))

    async def veil(self, *arguments: str, timeout_s: float = 60.0) -> Answer:
        """Run `veil` as the machine's operator does."""
        kubeconfig = self.node_directory / "api" / "kubeconfig"
        environment = {name: value for name, value in os.environ.items() if not name.startswith("VEIL_")}
        environment |= {"VEIL_KUBECONFIG": str(kubeconfig), "VEIL_DIR": str(self.node_directory), "NO_COLOR": "1"}
        process = await asyncio.create_subprocess_exec(
            *("nsenter", f"--net=/run/netns/{self.cable.wire.namespace}", *VEIL, *arguments),
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=environment,
        )
        try:
            out, err = await asyncio.wait_for(process.communicate(), timeout_s)
        except TimeoutError:
            return Answer(-signal.SIGKILL, "", f"not within {timeout_s:.0f} s")
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
        return Answer(process.returncode or 0, out.decode(errors="replace"), err.decode(errors="replace"))

    async def _with_runtime(self, act: Callable[[ContainerdRuntime], Coroutine[Any, Any, object]]) -> None:
        daemon = self.containerd
        runtime = ContainerdRuntime(daemon.socket, namespace=CONTAINERD_NAMESPACE, snapshotter=daemon.snapshotter)
        await runtime.start_driver()
        try:
            await act(runtime)
        finally:
            await runtime.close()

    def _inside(self, act: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """In an event loop of its own, whose threads and processes are at this machine's end of the wire."""
        with self.cable.wire.inside():
            return asyncio.run(act())


def _says(process: ProcessId, word: str) -> bool:
    try:
        return word in Path(f"/proc/{process.pid}/cmdline").read_text(errors="replace")
    except OSError:
        return False


def _accepts(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as client:
        try:
            client.connect(str(path))
        except OSError:
            return False
    return True
