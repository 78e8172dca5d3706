"""Names the files of a development cluster, and records the processes that it started.

``cluster.json`` is written after every process that was started, so that `veil dev down` finds all of them however far
`veil dev up` came. A process is known by its pid AND its start time: a pid that was given to another process since is left
alone. The services of a founded cluster record themselves, in their machines' directories.
"""

import fcntl
import json
import os
import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Literal

from veil.base import presence
from veil.base.durable import ORDINARY_MODE, replacing
from veil.errors import ConfigInvalid, LimitExceeded, NotFound
from veil.host.runtime.machine.detached import read_record

DEFAULT_DIR = Path("~/.veil/dev")
ORGANISATIONS = ("clinic", "lab", "city")
"""The members of a founded cluster. Each has a machine and a namespace of its name, and the first is the founder."""

SOCKET_PATH_MAX_BYTES = 107
"""The longest path that Linux accepts for a unix socket."""

_LONGEST_SOCKET = "nodes/node-{}/containerd/state/containerd.sock.ttrpc"


@dataclass(slots=True, kw_only=True)
class ProcessRecord:
    """A process that the cluster started."""

    role: str
    pid: int
    started_ticks: int
    """Field 22 of /proc/<pid>/stat."""


@dataclass(slots=True, kw_only=True)
class NodeRecord:
    """One node of the cluster."""

    name: str
    peer_id: str
    operator: str
    directory: str


@dataclass(slots=True, kw_only=True)
class ClusterRecord:
    """Holds all that the other `veil dev` commands need to know.

    Every version has the same fields, so that each can read the others' clusters.
    """

    runtime: str
    rpc_url: str = ""
    contract: str = ""
    contract_block: int = 0
    nodes: list[NodeRecord] = field(default_factory=list)
    processes: list[ProcessRecord] = field(default_factory=list)

    def put(self, process: ProcessRecord) -> None:
        """Records a process, in place of an earlier one with the same role."""
        self.processes = [*(other for other in self.processes if other.role != process.role), process]

    def of_service(self, service: str) -> list[ProcessRecord]:
        """Returns the process of ``service`` on every machine."""
        return [process for process in self.processes if process.role.endswith(f"/{service}")]

    def process(self, role: str) -> ProcessRecord | None:
        """Returns the last process that was started for ``role``, alive or not."""
        return next((process for process in self.processes if process.role == role), None)


@dataclass(frozen=True, slots=True)
class Layout:
    """Names the paths of a cluster below its directory."""

    root: Path

    @property
    def record(self) -> Path:
        return self.root / "cluster.json"

    @property
    def chain(self) -> Path:
        return self.root / "chain"

    @property
    def kubeconfig(self) -> Path:
        return self.root / "kubeconfig"

    @property
    def busybox(self) -> Path:
        """Returns the archive of the image that the cluster's nodes were given."""
        return self.root / "images" / "busybox.tar"

    def node(self, name: str) -> Path:
        return self.root / "nodes" / name

    def containerd(self, name: str) -> Path:
        return self.node(name) / "containerd"

    @property
    def is_founded(self) -> bool:
        return presence.exists(self.node(ORGANISATIONS[0]) / "founding")

    @property
    def has_members_chain(self) -> bool:
        return presence.exists(self.node(ORGANISATIONS[0]) / "chain")

    @property
    def services(self) -> tuple[Literal["chain", "node"], ...]:
        """Returns what each machine runs beside its containerd, in the order of their start."""
        return ("chain", "node") if self.has_members_chain else ("node",)

    def command(self, words: str) -> str:
        """Returns the command line that does ``words`` to this cluster. Without --dir, advice would hit the default one."""
        is_default = self.root == DEFAULT_DIR.expanduser().resolve()
        return shlex.join(["veil", "dev", *words.split(), *(() if is_default else ("--dir", str(self.root)))])

    def check(self, nodes: int) -> None:
        """Raises LimitExceeded when the sockets of so many nodes, or of 99, could not be bound below ``root``."""
        longest = len(str(self.root / _LONGEST_SOCKET.format(max(nodes, 99))).encode())
        if longest > SOCKET_PATH_MAX_BYTES:
            raise LimitExceeded(
                f"{self.root}: socket paths below it would have {longest} bytes", hint="give a shorter directory with --dir"
            )

    def load(self) -> ClusterRecord | None:
        """Returns the record of what was started here, or None. Raises ConfigInvalid."""
        if not presence.exists(self.record):
            return None
        try:
            raw = json.loads(self.record.read_text())
            nodes = [NodeRecord(**node) for node in raw.pop("nodes")]
            processes = [ProcessRecord(**process) for process in raw.pop("processes")]
            record = ClusterRecord(nodes=nodes, processes=processes, **raw)
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise ConfigInvalid(
                f"{self.record} is not the record of a cluster: {error}",
                hint="another version of Veil may have written it: end that cluster's processes, then remove the directory",
            ) from error
        for path in presence.glob(self.root, "nodes/*/*.process"):
            if path.stem in self.services and (process := read_record(path)):
                record.put(
                    ProcessRecord(role=f"{path.parent.name}/{path.stem}", pid=process.pid, started_ticks=process.start_ticks)
                )
        return record

    def existing(self) -> ClusterRecord:
        """Returns the record of what was started here. Raises NotFound, ConfigInvalid."""
        record = self.load()
        if record is None:
            raise NotFound(
                f"no cluster in {self.root}", hint=f"start one with `{self.command('up')}`, or name its directory with --dir"
            )
        return record

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Lets one command at a time work on the cluster, while others wait. Two that start the same node would run it twice."""
        directory = os.open(self.root, os.O_RDONLY)
        try:
            fcntl.flock(directory, fcntl.LOCK_EX)
            yield
        finally:
            os.close(directory)

    def save(self, record: ClusterRecord) -> None:
        """Replaces the record atomically."""
        with replacing(self.record, mode=ORDINARY_MODE) as file:
            file.write(json.dumps(asdict(record), indent=2).encode() + b"\n")
