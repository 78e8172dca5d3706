"""Runs a private containerd for development clusters and tests. A machine can have many, and none leaves a trace.

Everything it needs is below one directory: content, state, socket, runc's state. It runs detached, so that containers and
daemon outlive the process that started it; starting again on the same directory adopts the running one. ``stop`` removes what is
outside the directory too: containers, shims and their sockets, mounts, cgroups. The caller removes the directory itself.
"""

import asyncio
import contextlib
import hashlib
import json
import logging
import os
import shutil
import signal
import socket
from pathlib import Path

import psutil

from veil.base import presence
from veil.errors import ConfigInvalid, RuntimeUnavailable
from veil.host.runtime.containerd.shims import known_sockets, socket_of
from veil.host.runtime.machine import leftovers
from veil.host.runtime.machine.detached import ProcessId, identify, read_record, spawn
from veil.host.runtime.machine.disk_use import remove_tree
from veil.host.runtime.machine.mounts import unmount_below
from veil.host.runtime.machine.programs import search_path

log = logging.getLogger(__name__)

START_DEADLINE_S = 15.0
STOP_DEADLINE_S = 10.0
MAX_SOCKET_PATH_BYTES = 107 - len(".ttrpc")
"""sockaddr_un holds 108 bytes with the final zero (unix(7)); containerd's second socket has the longer name."""

_POLL_S = 0.01
_CAP_SYS_ADMIN = 21
_PROGRAMS = ("containerd", "containerd-shim-runc-v2", "runc")
_STATES = Path("/run/veil")
"""The roots of running containers are here: their unprivileged users must reach them, and home directories are closed."""
_TASKS = "io.containerd.runtime.v2.task"
_PLUGINS_OFF = (
    "io.containerd.grpc.v1.cri",
    "io.containerd.internal.v1.restart",
    "io.containerd.snapshotter.v1.aufs",
    "io.containerd.snapshotter.v1.btrfs",
    "io.containerd.snapshotter.v1.devmapper",
    "io.containerd.snapshotter.v1.zfs",
)
"""These plugins are off, but not the v1 Linux runtime: without it containerd 1.6 kills tasks. The restart monitor would fight
the agent.
"""


def why_unavailable() -> str | None:
    """Returns why containerd cannot run here, in words for a person; None if it can."""
    if os.geteuid() != 0:
        return "containerd needs root"
    missing = [program for program in _PROGRAMS if shutil.which(program, path=search_path()) is None]
    if missing:
        return f"not installed: {', '.join(missing)} (Debian packages containerd and runc)"
    if not _capability(_CAP_SYS_ADMIN):
        return "this root may not mount (no CAP_SYS_ADMIN): a container without privileges, probably"
    if not any(os.access(path, os.W_OK) for path in leftovers.cgroup_roots()):
        return "no writable cgroup file system"
    return None


def cgroup_of(directory: Path) -> str:
    """Returns the control group below which everything runs that belongs to ``directory``, an absolute path."""
    return "/veil-" + hashlib.sha256(bytes(directory)).hexdigest()[:16]


class PrivateContainerd:
    """Runs one daemon in ``directory``, which logs to ``log_file``. All attributes are known before it runs."""

    def __init__(self, directory: Path, log_file: Path) -> None:
        self.directory = directory.absolute()
        self.log_file = log_file.absolute()
        self.socket = self.directory / "containerd.sock"
        self.runc_root = self.directory / "runc"
        self.cgroup_parent = cgroup_of(self.directory)
        if len(bytes(self.socket)) > MAX_SOCKET_PATH_BYTES:
            raise ConfigInvalid(f"the path {self.socket} is too long for a socket", hint="use a directory with a shorter path")

    @property
    def snapshotter(self) -> str:
        """The snapshotter is ``overlayfs``, or ``native`` where overlay mounts are impossible. Decided at the first start."""
        return (self.directory / "snapshotter").read_text()

    @property
    def process(self) -> ProcessId | None:
        """The daemon's process, if it lives."""
        process = read_record(self._record)
        return process if process is not None and process.alive() else None

    def has_containers(self) -> bool:
        """True if containers of the daemon run, or have ended and are remembered; also when the daemon itself does not live."""
        return bool(self._shims())

    async def start(self) -> int:
        """Starts the daemon if it does not run, and returns its pid once it accepts connections. Raises RuntimeUnavailable."""
        if (reason := why_unavailable()) is not None:
            raise RuntimeUnavailable(f"containerd cannot run here: {reason}", hint="use the process runtime instead")
        process = self.process
        if process is None:
            await asyncio.to_thread(self._prepare)
            process = await spawn(
                ["containerd", "--config", str(self.directory / "config.toml")],
                record=self._record,
                env={**os.environ, "PATH": search_path()},
                cwd=self.directory,
                stdout=self.log_file,
                stderr=self.log_file,
            )
        await self._until_it_accepts(process)
        return process.pid

    async def stop(self) -> None:
        """Stops the daemon and all it runs, and removes their mounts, cgroups and sockets, also if it was not running."""
        sockets: list[Path] = []
        if self.process is not None:
            with contextlib.suppress(RuntimeUnavailable):
                sockets = await known_sockets(self.socket)
        await asyncio.to_thread(self._stop, sockets)

    @property
    def _record(self) -> Path:
        return self.directory / "process"

    @property
    def _state(self) -> Path:
        return self.directory / "state"

    @property
    def _open_state(self) -> Path:
        """The directory to which the link ``state`` leads."""
        return _STATES / self.cgroup_parent.lstrip("/")

    def _prepare(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True, mode=0o711)
        if not presence.exists(self._state):  # it may also exist as a real directory, which an older release made
            self._state.unlink(missing_ok=True)
            remove_tree(self.runc_root)  # its containers are gone: after a stop, or the machine's restart
            self._open_state.mkdir(parents=True, exist_ok=True, mode=0o711)
            self._state.symlink_to(self._open_state)
        self.log_file.parent.mkdir(parents=True, exist_ok=True)
        snapshotter = self.directory / "snapshotter"
        if not presence.exists(snapshotter):
            snapshotter.write_text("overlayfs" if leftovers.overlay_works(self.directory / "probe") else "native")
        self.socket.unlink(missing_ok=True)
        (self.directory / "config.toml").write_text(self._config())

    def _config(self) -> str:
        """Returns ``config.toml`` in version 2, which containerd 1.6 and 2 both read. JSON's strings and lists are valid TOML."""
        settings = {"root": self.directory / "root", "state": self._state.resolve()}
        lines = ["version = 2", *(f"{key} = {_toml(path)}" for key, path in settings.items())]
        lines += ["oom_score = 0", f"disabled_plugins = {json.dumps(_PLUGINS_OFF)}"]
        lines += ["[grpc]", f"address = {_toml(self.socket)}"]
        lines += ["[ttrpc]", f"address = {_toml(self.socket.with_name(self.socket.name + '.ttrpc'))}"]
        lines += ["[debug]", 'level = "warn"']
        lines += ['[plugins."io.containerd.internal.v1.opt"]', f"path = {_toml(self.directory / 'opt')}"]
        return "\n".join(lines) + "\n"

    async def _until_it_accepts(self, process: ProcessId) -> None:
        try:
            async with asyncio.timeout(START_DEADLINE_S):
                while not _accepts(self.socket):
                    if not process.alive():
                        break
                    await asyncio.sleep(_POLL_S)
                else:
                    return
        except TimeoutError:
            pass
        raise RuntimeUnavailable(f"containerd in {self.directory} did not start", hint=f"see {self.log_file}")

    def _stop(self, known_sockets: list[Path]) -> None:
        """Stops the daemon first, so that it does not react when the other processes die."""
        if (process := self.process) is not None:
            process.send(signal.SIGTERM)
            if not process.wait_gone_sync(STOP_DEADLINE_S):
                process.send(signal.SIGKILL)
                process.wait_gone_sync(STOP_DEADLINE_S)
        shim_sockets = [*known_sockets, *self._shim_sockets()]
        leftovers.kill_all(self._shims())
        leftovers.kill_all(leftovers.cgroup_members(self.cgroup_parent))
        for path in shim_sockets:
            path.unlink(missing_ok=True)
        for directory in (self.directory, self._open_state):
            unmount_below(directory)
        leftovers.kill_all(leftovers.cgroup_members(self.cgroup_parent))  # the answerer is restarted until its files are gone
        remove_tree(self._open_state)
        if not presence.is_symlink(self._state):
            remove_tree(self._state)
        leftovers.remove_cgroups(self.cgroup_parent)
        for path in (self._record, *presence.glob(self.directory, "*.sock"), self.socket.with_name(self.socket.name + ".ttrpc")):
            path.unlink(missing_ok=True)

    def _shims(self) -> list[ProcessId]:
        shims = []
        for process in psutil.process_iter(["cmdline"]):
            command = process.info["cmdline"] or [""]
            if "containerd-shim" in command[0] and str(self.socket) in command:
                shims.append(identify(process.pid))
        return [process for process in shims if process is not None]

    def _shim_sockets(self) -> list[Path]:
        """Returns the sockets of the tasks' shims.

        Each task has a bundle here, and its shim a socket outside. A bundle that is being removed has a dot in front.
        """
        bundles = presence.glob(self._state / _TASKS, "*/*")
        return [socket_of(self.socket, bundle.parent.name, bundle.name.removeprefix(".")) for bundle in bundles]


def _accepts(path: Path) -> bool:
    with socket.socket(socket.AF_UNIX) as client:
        try:
            client.connect(str(path))
        except OSError:
            return False
    return True


def _toml(path: Path) -> str:
    return json.dumps(str(path))


def _capability(number: int) -> bool:
    for line in Path("/proc/self/status").read_text().splitlines():
        if line.startswith("CapEff:"):
            return bool(int(line.split()[1], 16) >> number & 1)
    return False
