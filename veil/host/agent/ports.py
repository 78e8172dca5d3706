"""Says what a node needs of the part that runs its Instances: the agent for containers, the Kubernetes member for pods."""

from collections.abc import AsyncIterator, Collection, Iterable, Mapping, Sequence
from typing import Protocol

from veil.base.types import LogOptions, Obj, ObjectId, ReplicaKey
from veil.host.agent.grace import Grace
from veil.host.agent.machine.use import Used
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.runtime.ports import ExecSession
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.peers.status import StatusDetails


class SessionSource(Protocol):
    """Serves users' requests to an Instance that runs here. Every method raises NotFound for an Instance that does not."""

    def logs(self, key: ReplicaKey, options: LogOptions) -> AsyncIterator[bytes]:
        """Yields what a container wrote. Raises InvalidInput if there are several and none is named."""
        ...

    async def open_exec(self, key: ReplicaKey, container: str, command: Sequence[str], *, tty: bool) -> ExecSession:
        """Starts a command in a container. Raises InvalidInput, ContainerFailed."""
        ...

    async def add_ephemeral(self, key: ReplicaKey, container: Obj) -> None:
        """Adds an ephemeral container. Raises InvalidInput, Forbidden, Conflict, AlreadyExists, LimitExceeded."""
        ...

    async def attach(self, key: ReplicaKey, container: str) -> ExecSession:
        """Returns a session with an ephemeral container's program. Raises InvalidInput, Forbidden, ContainerFailed."""
        ...

    def restart(self, key: ReplicaKey, *, grace_s: float | None = None) -> ExecSession:
        """Ends the Instance and starts it again. The session ends when the old run has ended."""
        ...

    async def open_port(self, key: ReplicaKey, port: int) -> ExecSession:
        """Returns a connection to a TCP port of the Instance. Raises Forbidden, ContainerFailed."""
        ...


class UseMeter(Protocol):
    """Measures what Instances use, when a client asks."""

    async def used(self, objects: Collection[ObjectId]) -> list[Used]:
        """Returns what the running containers of these workloads use. Raises RuntimeUnavailable."""
        ...


class InstanceRunner(Protocol):
    """Runs a node's Instances, level-triggered. It removes nothing before the first :meth:`set_desired`.

    It is made with two callbacks: one for every change of an Instance's status, and one for when nothing of an Instance is left.
    """

    @property
    def sessions(self) -> SessionSource: ...

    def set_desired(
        self, desired: Mapping[ReplicaKey, DesiredInstance], ended: Iterable[ReplicaKey] = (), *, grace: Grace | None = None
    ) -> None:
        """Sets exactly which Instances run here. ``ended`` are reported as gone even if this node never had anything of them."""
        ...

    def desired(self) -> Mapping[ReplicaKey, DesiredInstance]:
        """Returns the Instances that :meth:`set_desired` has set last."""
        ...

    def containers(self, key: ReplicaKey) -> tuple[ContainerReport, ...]:
        """Returns how each container of an Instance fares, for callers who may read its logs; none if that is unknown."""
        ...

    def details(self, key: ReplicaKey) -> StatusDetails:
        """Returns the part of an Instance's status that only its home nodes get."""
        ...

    def words(self) -> dict[ReplicaKey, tuple[str, str]]:
        """Returns reason and full message of each Instance whose status has a reason, for callers who may read its logs."""
        ...

    async def disk_bytes(self, key: ReplicaKey) -> int:
        """Returns what an Instance holds of the disk, with its data. Raises VeilError or OSError where that is not known."""
        ...
