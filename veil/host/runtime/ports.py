"""Says what a container runtime must do, whatever drives it.

This module knows nothing of Veil: only containers, images, bytes and exit codes.

Every driver passes the one conformance suite (``tests/integration/runtime``). Ids are chosen by the caller and unique within
the driver's own namespace; all operations may be repeated with the same id and then change nothing (idempotent), unless said
otherwise.
"""

import socket
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from pathlib import Path
from typing import Literal, Protocol, runtime_checkable

from veil.host.runtime.devices import Devices
from veil.host.runtime.images.credentials import RegistryLogin
from veil.host.runtime.images.pull_policy import PullPolicy


class ContainerState(StrEnum):
    """The states of a container. ``UNKNOWN`` means that its record is there, but the end of its process was not seen."""

    CREATED = "created"
    RUNNING = "running"
    EXITED = "exited"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True, kw_only=True)
class Mount:
    """A directory or file of the machine inside a container. ``source`` exists when the container is started."""

    source: Path
    destination: str
    read_only: bool = False
    follows: bool = False
    """True if the container sees what the machine mounts below it later."""
    image_files: bool = False
    """True if an empty directory begins with what the image has at ``destination``. Only containerd's driver does that."""
    is_granted: bool = False
    """True if it needs the operator's permission: a hostPath, an NFS export or a dataset."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PortMapping:
    """A port of this machine, on all its addresses, that leads to one of a container."""

    host_port: int
    container_port: int
    protocol: Literal["tcp", "udp"] = "tcp"


TERMINATION_LOG = "/dev/termination-log"

BRIDGE = "bridge"
"""Names the network that the runtime itself provides."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ContainerSpec:
    """Says what to run. ``cpu_milli``/``memory_bytes``/``pids`` of 0 mean no limit."""

    id: str
    image: str
    command: Sequence[str] = field(default=(), repr=False)
    """Replaces the image's entrypoint when not empty."""
    args: Sequence[str] = field(default=(), repr=False)
    """Replaces the image's cmd when not empty."""
    env: Mapping[str, str] = field(default_factory=dict, repr=False)
    workdir: str = ""
    hostname: str = ""
    """What the container is called inside; its id when empty."""
    cpu_milli: int = 0
    memory_bytes: int = 0
    cpu_request_milli: int = 0
    memory_request_bytes: int = 0
    """What is reserved for it where it has no limit. It may use more, and is then the first to yield."""
    pids: int = 0
    network: str = "none"
    """``none`` (loopback only), ``host``, a network namespace's path, or BRIDGE (ContainerFailed where a driver has none)."""
    ports: Sequence[PortMapping] = ()
    """The runtime publishes these ports, with BRIDGE only."""
    guest: bool = False
    """True if it belongs to another organisation, and must not learn what else the machine does."""
    host_pid: bool = False
    """True if it sees the machine's processes, and the machine's own figures."""
    host_ipc: bool = False
    """True if it shares the machine's memory segments, semaphores and queues."""
    shares_in: Path | None = None
    """Containers that name one directory share /dev/shm and IPC, with containerd. The caller unmounts and removes it."""
    processes_of: str = ""
    """It joins the processes of this running container. Only a JoiningRuntime has this field and the next two."""
    stdin: bool = False
    tty: bool = False
    """True if its program has an input, and a terminal. Both end with the driver."""
    user: str = ""
    """The user that it runs as, by number: ``uid`` or ``uid:gid``; the image's own user when empty."""
    groups: Sequence[int] = ()
    """The container's user is also in these groups."""
    not_root: bool = False
    """True if the driver is to refuse (ContainerFailed) what would run as root."""
    capabilities: Sequence[str] | None = None
    """The container keeps these of CAPABILITIES; None for all."""
    drops_net_raw: bool = False
    """True if NET_RAW is also missing in its bounding set, so that a program with that file capability cannot start."""
    read_only_root: bool = False
    layer: Path | None = None
    """The directory for what it writes to its root, which the caller counts and removes. Only containerd's overlayfs has it."""
    mounts: Sequence[Mount] = ()
    runtime_class: str = ""
    """Names one of the driver's runtime classes. Empty means runc, or whatever the driver has."""
    devices: Devices | None = None
    """Devices of the machine that the container may open, with their driver."""
    stdout: Path
    stderr: Path
    """Regular files that the driver appends to (O_APPEND), created if missing."""
    labels: Mapping[str, str] = field(default_factory=dict)
    """The runtime stores these and returns them in its list: that is how containers are adopted after a restart."""
    last_words: Path | None = None
    """The file for its termination message. It is mounted at ``last_words_at``, if the driver has mounts."""
    last_words_at: str = TERMINATION_LOG
    sysctls: Mapping[str, str] = field(default_factory=dict)
    """Settings of the kernel for its own namespaces."""

    @property
    def all_mounts(self) -> Sequence[Mount]:
        if self.last_words is None or any(mount.destination in ("/dev", self.last_words_at) for mount in self.mounts):
            return self.mounts
        return (*self.mounts, Mount(source=self.last_words, destination=self.last_words_at))


@dataclass(frozen=True, slots=True, kw_only=True)
class Container:
    """What the runtime says of one container. Times are Unix seconds, 0 when unknown or not yet."""

    id: str
    state: ContainerState
    pid: int = 0
    exit_code: int | None = None
    """The code is set once the container is EXITED; None when the end was not seen."""
    out_of_memory: bool = False
    """True if it has failed, and the kernel killed one of its processes for lack of memory."""
    started_s: float = 0.0
    finished_s: float = 0.0
    image: str = ""
    """The image, as the container's specification named it."""
    manifest: str = ""
    """The digest of the manifest that the container was made from, whatever the name stands for today; empty if unknown."""
    labels: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Image:
    """Holds one name of an image on this machine. ``pulled`` is True if the image can be fetched again."""

    name: str
    """The image's full name: registry/repository:tag."""
    pulled: bool
    digests: tuple[str, ...] = field(default=(), compare=False)
    """The digests by which a loaded image is found too: its own, then those of its indexes. Only containerd has them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskSpace:
    """The disk that images and containers are on, as this process may use it."""

    total_bytes: int
    used_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Stats:
    """Holds what one container uses at the moment."""

    cpu_seconds: float
    memory_bytes: int
    pids: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ExecResult:
    """Holds the result of a command that ran inside a container."""

    exit_code: int
    output: bytes
    """stdout and stderr as they came, at most the caller's ``max_output_bytes``."""


class EventKind(StrEnum):
    STARTED = "started"
    EXITED = "exited"
    OOM = "oom"
    RESYNC = "resync"
    """Events may have been lost (the runtime was away): list again. Its id is empty."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RuntimeEvent:
    kind: EventKind
    id: str = ""
    exit_code: int | None = None


class ExecSession(Protocol):
    """A command that runs inside a container, with its input and its output as they come."""

    async def write(self, data: bytes) -> None:
        """Writes input, and waits while the command does not read. What comes after its end is dropped."""
        ...

    async def end_input(self) -> None:
        """Tells the command that no more input comes."""
        ...

    async def read(self) -> tuple[int, bytes] | None:
        """Returns some output and its stream, 1 for stdout (and for all that a terminal shows), 2 for stderr; None at the end."""
        ...

    async def resize(self, columns: int, rows: int) -> None:
        """Resizes the command's terminal. Without one, and after its end, nothing happens."""
        ...

    async def wait(self) -> int:
        """Returns the command's exit code, once it has ended and its output was read or dropped."""
        ...

    async def close(self) -> None:
        """Kills the command if it runs, and forgets it."""
        ...


@runtime_checkable
class JoiningRuntime(Protocol):
    """A runtime whose containers can have ``processes_of``, ``stdin`` and ``tty``."""

    async def attach(self, id: str) -> ExecSession:
        """Returns a session with a container's own program, which outlasts it. Raises ContainerFailed without an input."""
        ...


@runtime_checkable
class ReleasingRuntime(Protocol):
    """A runtime in which a container that has ended still holds a process and mounts."""

    async def release(self, id: str) -> bool:
        """Frees these, or returns False if the container may still run. Raises NotFound.

        The container keeps its files and its state, and can be started again.
        """
        ...


class Runtime(Protocol):
    """One container runtime. Raises RuntimeUnavailable when it does not answer, ImageUnavailable, ContainerFailed, NotFound."""

    name: str
    """The driver's name is ``containerd``, ``docker``, ``process`` or ``fake``."""

    async def start_driver(self) -> None:
        """Connects, and waits until the runtime answers. It is called once, before anything else."""
        ...

    async def close(self) -> None:
        """Disconnects. Containers go on running."""
        ...

    async def version(self) -> str: ...

    async def pull(
        self, image: str, login: RegistryLogin | None = None, policy: PullPolicy | None = None, *, trusted: bool = True
    ) -> str:
        """Pulls ``image`` if needed, and returns its manifest digest (``sha256:…``).

        ``policy`` says whether the registry is asked about an image that is here already. The registry's current image then gets
        the name. Containers of the previous image keep it, also after a stop.

        ``login`` is the caller's own, and takes precedence over the driver's. An image that was fetched with one is *guarded*:
        even if it is here, the registry has to grant it to each caller. The driver remembers such a grant to a ``login`` for as
        long as it runs.

        A caller that is not ``trusted`` cannot use what is the operator's alone: its logins, the registries in its private
        networks, and the images that were fetched through these (:mod:`veil.host.runtime.images.registries`).
        """
        ...

    async def import_image(self, name: str, archive: Path) -> str:
        """Loads an OCI image layout tar under ``name``, and returns its manifest digest."""
        ...

    async def images(self) -> list[Image]:
        """Returns every name of an image here."""
        ...

    async def image_bytes(self, name: str) -> int:
        """Returns an image's unpacked size on disk, with the layers that it shares; 0 when it is not here."""
        ...

    async def remove_image(self, name: str) -> None:
        """Removes an image, if it is there, and frees what nothing else needs before it returns. Its containers keep running."""
        ...

    async def disk(self) -> DiskSpace: ...

    async def create(self, spec: ContainerSpec) -> Container: ...

    async def start(self, id: str) -> Container:
        """Starts a CREATED container, or restarts an EXITED one in place."""
        ...

    async def stop(self, id: str, *, grace_s: float = 30.0) -> Container:
        """Sends SIGTERM, then SIGKILL after ``grace_s``. Returns once the process is gone."""
        ...

    async def delete(self, id: str) -> None:
        """Kills the container if it runs, and removes every trace (record, snapshot, cgroup). A missing one is no error."""
        ...

    async def exec(
        self, id: str, command: Sequence[str], *, timeout_s: float = 60.0, max_output_bytes: int = 1 << 20
    ) -> ExecResult:
        """Runs a command in a container to its end.

        Raises ContainerFailed when the container does not run, DeadlineExceeded (the command is killed then).
        """
        ...

    async def open_exec(self, id: str, command: Sequence[str], *, tty: bool = False) -> ExecSession:
        """Starts an interactive command. Raises ContainerFailed, also where the driver has no such thing; NotFound."""
        ...

    async def open_socket(self, id: str) -> socket.socket:
        """Returns a TCP socket (IPv4, non-blocking, not connected) in the container's network.

        Raises ContainerFailed, NotFound.
        """
        ...

    async def state(self, id: str) -> Container:
        """Returns what the runtime says of a container now. Raises NotFound."""
        ...

    async def list(self) -> list[Container]: ...

    async def stats(self, id: str) -> Stats: ...

    async def written_bytes(self, id: str) -> int:
        """Returns the bytes of disk that the container has written to its own root; 0 where it never started. Raises NotFound."""
        ...

    def events(self) -> AsyncIterator[RuntimeEvent]:
        """Yields every start and exit from now on, and never ends by itself. Begins with, and has after every gap, a RESYNC."""
        ...

    async def update(self, id: str, *, cpu_milli: int = 0, memory_bytes: int = 0, pids: int = 0) -> None:
        """Changes limits, now and for later starts; 0 leaves one as it is."""
        ...
