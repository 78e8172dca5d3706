"""A node hosts Instances as containers on its own machine, or as pods in a Kubernetes cluster."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from veil.base.settings.node import NodeSettings
from veil.base.types import Clock, Figures, ObjectId, Random, ReplicaKey
from veil.host.agent.machine.image_pulls import ImagePolicy
from veil.host.agent.plan.builds import Builds
from veil.host.agent.plan.runtime_classes import RuntimeClasses
from veil.host.agent.ports import InstanceRunner, UseMeter
from veil.host.agent.volumes.data_directories import KeptData
from veil.host.services.supervisor import CarrierSupervisor
from veil.model.wire.needs import MachineNeeds
from veil.model.wire.objects import Resources
from veil.model.wire.offers import NodeOffers
from veil.model.wire.placement.rounds import InstanceStatus
from veil.model.wire.site_rules import SiteRefusal
from veil.node.conditions.health import Condition
from veil.node.instances.slots import Slots
from veil.node.loop import Periodic
from veil.secrecy.placement.ports import CapacityPort
from veil.secrecy.placement.rules.policies import LentShare


class CapacityWithHours(CapacityPort, Protocol):
    """Keeps the node's capacity, and offers none of it while ``off_duty``."""

    off_duty: bool


class Hosting(Protocol):
    """Holds the parts that depend on where Instances run."""

    @property
    def capacity(self) -> CapacityWithHours: ...

    @property
    def offers(self) -> NodeOffers: ...

    @property
    def agent(self) -> InstanceRunner: ...

    @property
    def slots(self) -> Slots | None:
        """Passes the desired Instances on to the agent; None where the node holds no slots of task pools."""
        ...

    @property
    def meter(self) -> UseMeter: ...

    @property
    def builds(self) -> Builds: ...

    @property
    def services(self) -> CarrierSupervisor | None:
        """Supervises the process that carries connections to Instances; None where the node does not manage their networks."""
        ...

    def lent(self) -> LentShare | None:
        """Returns the present state of the share that the node lends; None if the node lends whatever is free."""
        ...

    def accepts(self, workload: ObjectId) -> bool:
        """True if the node may run this namespace's workloads at all, for now."""
        ...

    def gives(self, workload: ObjectId, needs: MachineNeeds) -> bool:
        """True if the workload would have here all that it asks of the machine."""
        ...

    def has_gpus(self, key: ReplicaKey, resources: Resources) -> bool:
        """True if the replica would get here the GPUs that it asks for."""
        ...

    def refuses(self, workload: ObjectId, needs: MachineNeeds) -> SiteRefusal | None:
        """Returns the rule of a dataset that keeps the workload from this node. It never depends on the node's room."""
        ...

    def given_up(self) -> frozenset[ReplicaKey]:
        """Returns the Instances that another node may take, because this one cannot run them."""
        ...

    async def keep_claims(self, kept: KeptData) -> None:
        """Removes the data that is not to be ``kept``, and that no Instance here has."""
        ...

    def conditions(self) -> list[Condition]:
        """Returns the node's conditions that only this kind of hosting has."""
        ...

    def loops(self) -> list[Periodic]: ...

    async def start(self) -> None: ...

    async def close(self) -> None:
        """Stops the parts, started or not. Instances go on."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class HostingPorts:
    """Holds all that a feature's hosting gets of the node. Secrets reach it only in the Instances that it is to run."""

    settings: NodeSettings
    clock: Clock
    random: Random
    classes: RuntimeClasses
    images: ImagePolicy
    owns: Callable[[ObjectId], bool]
    """True if the workload's namespace belongs to this node's operator."""
    share: Callable[[], Figures | None]
    """Returns the share that the operator has chosen; None if the node lends whatever is free."""
    has_read_chain: Callable[[], bool]
    on_status: Callable[[ReplicaKey, InstanceStatus], None]
    on_gone: Callable[[ReplicaKey], None]
    on_served: Callable[[], object]
    """Wakes the services' loop, from any thread."""


class ForeignRuntime(ABC):
    """Runs Instances elsewhere than on the node's machine. The node starts it before it makes its parts, and closes it last."""

    @abstractmethod
    async def start_driver(self) -> None:
        """Raises RuntimeUnavailable until it can be used."""

    @abstractmethod
    async def version(self) -> str: ...

    @abstractmethod
    async def close(self) -> None: ...

    @abstractmethod
    def hosting(self, node: HostingPorts) -> Hosting: ...
