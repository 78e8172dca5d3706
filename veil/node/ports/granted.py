"""These ports reach a Secret, a figure, a tenant's data or the operator's vote, so a feature needs a grant for each."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Protocol

from veil.api.kubernetes.use import UseSource
from veil.base.types import Obj, ObjectId, ReplicaKey
from veil.host.agent.plan.keys import DesiredInstance
from veil.host.agent.ports import SessionSource
from veil.host.agent.volumes.guest_claims import GuestClaims
from veil.host.services.proxy import ProxyStatus
from veil.host.services.state import Certificate, Site
from veil.model.store.journal.bindings import BindingState
from veil.model.store.journal.tasks import TaskObjects
from veil.model.store.journal.usage import UsageMeters
from veil.model.store.journal.usage_peaks import UsagePeaks
from veil.model.wire.claims import ClaimAddress
from veil.model.wire.objects import Envelope, Resources
from veil.model.wire.peers.containers import ContainerReport
from veil.model.wire.placement.rounds import AnyBound, InstanceStatus
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted
from veil.node.instances.holders import Holders
from veil.node.instances.slots import Slots
from veil.node.ports.store import Apply, FeatureStore, FeatureWriter
from veil.secrecy.placement.settings import PlacementSettings
from veil.secrecy.placement.winner.fencing import Permit

FindSecret = Callable[[str, str], Obj | None]
"""Returns the Secret of that namespace and name with its data; None if there is none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SecretsByName:
    """Gives a Secret to a feature that knows its name."""

    find: FindSecret


@dataclass(frozen=True, slots=True, kw_only=True)
class SecretWrites:
    """Writes a Secret to the chain, and then to the store."""

    write: Apply


@dataclass(frozen=True, slots=True, kw_only=True)
class GitSources:
    """Gives GitSources with their credentials, and the operator's own way into the API, which reaches every Secret."""

    store: FeatureStore
    api_socket: Path


@dataclass(frozen=True, slots=True, kw_only=True)
class MeasuredUse:
    """Measures what Instances use, on whichever node they run."""

    source: UseSource


@dataclass(frozen=True, slots=True, kw_only=True)
class SealedResources:
    """Opens a workload's exact resources. ``open`` returns None where this node may not read them."""

    open: Callable[[Envelope], Awaitable[Resources | None]]


@dataclass(frozen=True, slots=True, kw_only=True)
class ClaimData:
    """Reaches the data of claims, and the Instances that have them here: their templates with Secrets, and their containers."""

    directory: Path
    has_directories: bool
    """False where a foreign runtime keeps the data."""
    guest_claims: GuestClaims | None
    sessions: SessionSource
    desired: Callable[[], Mapping[ReplicaKey, DesiredInstance]]
    status_of: Callable[[ReplicaKey], InstanceStatus | None]
    ending: Callable[[], list[ReplicaKey]]
    """Returns the replicas that are not wanted here and have not stopped yet."""
    held: Callable[[], list[ClaimAddress]]
    """Returns the deleted claims whose data is still held."""
    has_read: Callable[[str], bool]
    """True if the store has all objects of the namespace."""


class SiteCarrier(Protocol):
    """Serves web sites. Implemented by :class:`veil.host.services.supervisor.CarrierSupervisor`."""

    @property
    def sites(self) -> tuple[Site, ...]: ...

    @property
    def proxy_status(self) -> ProxyStatus: ...

    def open(self, sites: Iterable[Site], certificates: Iterable[Certificate], ports: tuple[int, int]) -> None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class SiteEntrance:
    """Lets clients from outside reach Services."""

    carrier: SiteCarrier | None
    """None where the node does not manage the networks of its Instances."""
    addresses: Callable[[], Sequence[str]]
    """Returns the addresses at which clients reach the node."""
    on_change: Callable[[], None]
    """Has the node find the Instances behind the sites."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolPlacement:
    """Finds places for a pool, and hands them on. See :class:`veil.secrecy.placement.service.PlacementService`."""

    settings: PlacementSettings
    create_pool: Callable[[Envelope, Resources], Awaitable[None]]
    placement_of: Callable[[ReplicaKey], AnyBound | None]
    tell_coordinator: Callable[[OfferedPlaces | PoolWanted], None]
    follow_queue: Callable[[Callable[[ReplicaKey, bool], None]], None]
    follow_unshown: Callable[[Callable[[ReplicaKey, InstanceStatus], None]], None]
    """Names the one function that hears the statuses of replicas that have no Instance here."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskSlots:
    """Runs tasks in slots, here and on other nodes. A task's template has its Secrets in place."""

    table: TaskObjects
    slots: Slots | None
    holders: Holders
    writer: FeatureWriter
    """Writes a workload together with its claims."""
    public_name: Callable[[str, str], str]
    """Returns what other nodes call the workload of that namespace and name."""
    images: Callable[[str, Obj], dict[str, str]]
    """Returns the digests of a template's images that were loaded here for its namespace."""
    note_task: Callable[[Obj, bool], None]


class ReplicaRoom(NamedTuple):
    """Describes a binding without its template."""

    key: ReplicaKey
    state: BindingState
    resources: bytes
    """The encoded Resources."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HeldRoom:
    """Says which replicas hold room on this node, and how much. See :class:`veil.secrecy.placement.service.PlacementService`."""

    replicas: Callable[[], list[ReplicaRoom]]
    status_of: Callable[[ReplicaKey], InstanceStatus | None]
    permit: Callable[[ReplicaKey], Permit]
    is_outlived: Callable[[ObjectId], bool]
    is_desired: Callable[[ReplicaKey], bool]
    containers: Callable[[ReplicaKey], tuple[ContainerReport, ...]]
    subscribe_bindings: Callable[[Callable[[], None]], None]
    subscribe_statuses: Callable[[Callable[[], None]], None]


@dataclass(frozen=True, slots=True, kw_only=True)
class UsageTables:
    """Holds the journal's tables of hours, and says which nodes hold the organisation's replicas."""

    meters: UsageMeters
    peaks: UsagePeaks
    counter: Callable[[str], int]
    """Returns a counter of the journal. Its name there begins with ``usage-``, so no other counter can be reached."""
    raise_counter: Callable[[str, int], None]
    holders: Holders


@dataclass(frozen=True, slots=True, kw_only=True)
class KeyOutlook:
    """Says how long the keys last at the present rate of decisions."""

    read: Callable[[], Obj | None]
