"""What the API needs of the rest of the node: a way to write chain-held objects, and logs."""

from collections.abc import AsyncIterator, Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from veil.objects.canonical import Admitted
from veil.runtime.ports import ExecSession
from veil.types import LogOptions, Obj


class ObjectWriter(Protocol):
    """Writes objects whose truth is on the chain. Implemented by :class:`veil.objects.writer.ChainWriter`."""

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        """Create the object (``live`` None) or bring ``live`` to it.

        Gives back the object as it is anchored: spec, labels, uid and generation; what is local to the node is not in it.
        Returns once this node has seen it on the chain. Raises Conflict, Forbidden, LimitExceeded, Unavailable.
        """
        ...

    async def delete(self, obj: Obj) -> bool:
        """Returns once this node has seen the deletion on the chain: whether it is gone, or waits for its finalizer.

        Raises NotFound, Conflict, Forbidden, Unavailable.
        """
        ...

    async def release(self, obj: Obj) -> None:
        """Take the finalizer from an object that is being deleted, so that it is gone. Raises Forbidden, Unavailable."""
        ...

    async def cordon(self, node: Obj, *, unschedulable: bool) -> None:
        """Keep new replicas off ``node``, or let them come again. Returns once this node has seen it on the chain.

        Raises Conflict (the node is not in a state for that), Forbidden (another operator's), Unavailable.
        """
        ...


class Drainer(Protocol):
    """Rids this node of what it runs. Implemented by :class:`veil.node.draining.Draining`."""

    @property
    def name(self) -> str:
        """This node's own."""
        ...

    def leaving(self) -> list[Obj]:
        """What would have to leave it with a drain, by ``namespace`` and ``name``."""
        ...

    def drain(self, node: Obj) -> Obj:
        """Go on with it for a while; asked again and again. Gives back what is ``left``. Raises Conflict, Forbidden."""
        ...

    def evict(self, namespace: str, name: str, *, at_once: bool) -> Obj:
        """End one Instance, ``at_once`` without its grace period. Raises NotFound when nothing of it is here, Conflict."""
        ...


class LogSource(Protocol):
    """The logs of one Instance, wherever it runs."""

    def logs(self, instance: Obj, options: LogOptions) -> AsyncIterator[bytes]:
        """Raises NotFound, Forbidden, Unavailable, at the latest before the first piece."""
        ...


class ExecSource(Protocol):
    """Commands in an Instance's containers and connections to its ports, wherever it runs."""

    async def open_exec(self, instance: Obj, *, container: str, command: Sequence[str], tty: bool) -> ExecSession:
        """``container`` empty: the only one. Raises NotFound, Forbidden, InvalidInput, ContainerFailed, Unavailable."""
        ...

    async def restart(self, instance: Obj, *, grace_s: int | None = None) -> ExecSession:
        """End it and begin it anew where it is. What is given back ends when the old one has.

        ``grace_s``: the most that its containers are given; None for what their template says. Raises NotFound while it is
        placed nowhere, Forbidden, Unavailable.
        """
        ...

    async def open_port(self, instance: Obj, port: int) -> ExecSession:
        """A TCP connection. Raises NotFound, Forbidden, ContainerFailed (nothing listens there), Unavailable."""
        ...


class Auditor(Protocol):
    """Checks placements afterwards. ``name``: of a Placement, also one that is too old to be listed."""

    async def audit(self, name: str, *, ask_contract: bool = False) -> Obj:
        """The report; with what the contract itself says, if that is asked for. Raises NotFound, InvalidInput."""
        ...

    async def transcript(self, name: str) -> Obj:
        """What this node itself keeps of the placement's round. Raises NotFound, InvalidInput, DigestMismatch."""
        ...


class Previewer(Protocol):
    """What the newest commit of a GitSource would change. Implemented by :class:`veil.node.gitops.previews.Previews`."""

    async def preview(self, namespace: str, name: str) -> Obj:
        """The commit, and each object before and after it. Raises NotFound, Forbidden, and what keeps a sync back."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Caller:
    """Names the callers of one listener: people and tools, or this node's controllers."""

    name: str
    controllers: bool = False
    visible: Callable[[Obj], bool] = lambda obj: True
    """Which objects exist for this caller. Asked anew for every object and event."""

    @property
    def username(self) -> str:
        """As the access log has it."""
        return self.name
