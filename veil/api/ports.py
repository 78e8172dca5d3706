"""These ports say what the API needs of the rest of the node: a way to write chain-held objects, logs, commands, audits."""

from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from veil.base.types import LogOptions, Obj
from veil.host.lending.changes import TermsChange
from veil.host.runtime.ports import ExecSession
from veil.host.services.relay import Stream
from veil.model.wire.compatibility import ReleaseFeature
from veil.secrecy.access.rules import ApiAction
from veil.secrecy.access.users import ApiUser
from veil.secrecy.objects.canonical import Admitted
from veil.secrecy.objects.metadata.notes import ObjectNotes


class ObjectWriter(Protocol):
    """Writes objects whose truth is on the chain. Implemented by :class:`veil.secrecy.objects.writer.ChainWriter`."""

    def seals_by_default(self) -> bool:
        """True if the cluster's policy makes new Workloads confidential."""
        ...

    def hides_names(self, namespace: str) -> bool:
        """True if the chain has the namespace's objects under aliases."""
        ...

    def public_name(self, kind: str, namespace: str, name: str) -> str:
        """Returns what the chain calls an object: its alias if this node has the key to hidden names, and else ``name``."""
        ...

    def has(self, feature: ReleaseFeature) -> bool:
        """True if the cluster's least version has the feature."""
        ...

    def check(self, wanted: Admitted, live: Obj | None) -> None:
        """Raises what :meth:`apply` would for the form in which the cluster stores objects: ManifestInvalid, Unavailable."""
        ...

    async def preview(self, wanted: Admitted, live: Obj | None, assumed_names: str = "") -> Obj | None:
        """Returns what :meth:`apply` would let others read (:mod:`.objects.public_view`); None if the chain gets nothing.

        It sends nothing. A namespace that does not exist counts as one with ``assumed_names``.
        """
        ...

    async def apply(self, wanted: Admitted, live: Obj | None) -> Obj:
        """Creates the object (``live`` None) or brings ``live`` to it.

        The result is the object as the chain has it: spec, labels, uid and generation, without what is local to the node.
        Returns once this node has seen it on the chain. Raises Conflict, Forbidden, LimitExceeded, Unavailable.
        """
        ...

    async def annotate(self, live: Obj, notes: ObjectNotes, *, insists: bool = False) -> Obj:
        """Gives ``live`` other annotations, finalizers and owner references. Returns and raises as :meth:`apply` does.

        It returns ``live`` if annotations cannot be shared. With ``insists``, for a compare-and-swap, it raises instead.
        """
        ...

    async def defer(self, obj: Obj, cascade: str, grace_s: int | None = None) -> Obj | None:
        """Marks the object as deleted and returns it, if it has to wait for a client's finalizer or for that of ``cascade``.

        A Pod with ``once`` also waits for its node, which gives its containers ``grace_s``.
        Returns None if :meth:`delete` can follow at once. Raises as :meth:`apply` does.
        """
        ...

    async def delete(self, obj: Obj) -> bool:
        """Deletes the object. Returns True if it is gone, and False if it waits for its finalizer.

        It returns once this node has seen the deletion on the chain. Raises NotFound, Conflict, Forbidden, Unavailable.
        """
        ...

    async def release(self, obj: Obj) -> None:
        """Removes the finalizer from an object that is being deleted, so that it is gone. Raises Forbidden, Unavailable."""
        ...

    async def undelete(self, namespace: str, name: str) -> Obj:
        """Gives a PersistentVolumeClaim the data of the last deleted one of its name, and returns it.

        It creates the claim if that is missing. Raises NotFound, Conflict, Forbidden, Unavailable.
        """
        ...

    async def cordon(self, node: Obj, *, unschedulable: bool) -> None:
        """Keeps new replicas off ``node``, or lets them come again. Returns once this node has seen it on the chain.

        Raises Conflict (the node is not in a state for that), Forbidden (another operator's), Unavailable.
        """
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class KnownOrganisations:
    """Holds what the chain says of the organisations' names, and of whom the node's own organisation trusts."""

    accounts: Mapping[str, str] = field(default_factory=dict)
    """The account of each organisation that has a name, by that name."""
    first_namespace: str = ""
    trusted: tuple[str, ...] = ()
    """The accounts that ``first_namespace`` lists, and that a new namespace inherits; none for all."""


class Drainer(Protocol):
    """Moves away or ends what this node runs. Implemented by :class:`veil.node.draining.Draining`."""

    @property
    def name(self) -> str:
        """Returns this node's name."""
        ...

    @property
    def validates(self) -> bool:
        """True if a drain has yet to withdraw this machine's validator."""
        ...

    def leaving(self) -> list[Obj]:
        """Returns what would have to leave this node with a drain, by ``namespace`` and ``name``."""
        ...

    def drain(self, node: Obj, *, force: bool = False) -> Obj:
        """Continues the drain for a while, and returns what is ``left``. ``force`` gives all guests notice.

        Clients ask again and again. Raises Conflict, Forbidden.
        """
        ...

    def evict(self, namespace: str, name: str, *, at_once: bool) -> Obj:
        """Ends one Instance, ``at_once`` without its grace period. Raises NotFound when nothing of it is here, Conflict."""
        ...


class LendingSource(Protocol):
    """Has the terms on which this node lends its machine."""

    async def show(self) -> Obj:
        """Returns the terms, what each organisation holds, and the guests under notice."""
        ...

    async def change(self, change: TermsChange) -> Obj:
        """Applies all of the change or none, and answers as :meth:`show`. Raises InvalidInput, Conflict, Unavailable."""
        ...


class LogSource(Protocol):
    """Reads the logs of one Instance, wherever it runs."""

    def logs(self, instance: Obj, options: LogOptions) -> AsyncIterator[bytes]:
        """Yields the log in pieces. Raises NotFound, Forbidden, Unavailable, at the latest before the first piece."""
        ...


class UplinkSource(Protocol):
    """Attaches to uplinks (:mod:`veil.host.uplink`)."""

    async def attach(self, instance: Obj) -> Stream:
        """Returns the stream of the Instance's uplink, which replaces any other. Raises Forbidden, NotFound, Unavailable."""
        ...


class ExecSource(Protocol):
    """Opens commands in an Instance's containers and connections to its ports, wherever it runs. Its host logs ``user``."""

    async def open_exec(self, instance: Obj, *, container: str, command: Sequence[str], tty: bool, user: str = "") -> ExecSession:
        """Starts a command in ``container``, or in the only one if that is empty.

        Raises NotFound, Forbidden, InvalidInput, ContainerFailed, Unavailable.
        """
        ...

    async def add_ephemeral(self, instance: Obj, container: Obj, *, user: str = "") -> None:
        """Returns once the Instance's node has agreed to start a further container. Raises as :meth:`open_exec` does."""
        ...

    async def attach(self, instance: Obj, container: str, *, user: str = "") -> ExecSession:
        """Attaches to the program of such a container. Raises as :meth:`open_exec` does."""
        ...

    async def restart(self, instance: Obj, *, grace_s: int | None = None, user: str = "") -> ExecSession:
        """Restarts the Instance on its node. The returned session ends when the old containers have ended.

        ``grace_s`` is the longest time that its containers get to stop; with None, their template decides. Raises NotFound while
        it is placed nowhere, Forbidden, Unavailable.
        """
        ...

    async def open_port(self, instance: Obj, port: int, *, user: str = "") -> ExecSession:
        """Opens a TCP connection to the Instance's ``port``.

        Raises NotFound, Forbidden, ContainerFailed (nothing listens there), Unavailable.
        """
        ...


class Auditor(Protocol):
    """Checks placements afterwards. ``name`` is that of a Placement, which may be too old to be listed.

    If the name has no index, ``leaf`` (in hex) chooses among the placements of that append.
    """

    async def audit(self, name: str, *, leaf: str = "", ask_contract: bool = False) -> Obj:
        """Returns the report, with what the contract itself says if that is asked for. Raises NotFound, InvalidInput."""
        ...

    async def transcript(self, name: str, *, leaf: str = "") -> Obj:
        """Returns what this node itself keeps of the placement's round. Raises NotFound, InvalidInput, DigestMismatch."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Caller:
    """Names the callers of one listener: people and tools, or this node's controllers."""

    name: str
    controllers: bool = False
    sees_guests: bool = False
    """True for the people and tools of the node's own organisation."""
    visible: Callable[[Obj], bool] = lambda obj: True
    """True if the object exists for this caller. It is called for every object and event."""
    user: ApiUser | None = None
    """The user of one request; None for the node's own token and sockets."""
    may: Callable[[ApiAction], bool] = lambda action: True
    """True if that user may also do another action."""

    @property
    def username(self) -> str:
        """Returns the caller's name in the access log."""
        return self.person or self.name

    @property
    def person(self) -> str:
        """Returns the user's name; empty for the node's own token and sockets."""
        return self.user.name if self.user else ""
