"""Every feature gets these ports. They show what all members may know, and the node's objects without their secrets."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Protocol, TypeVar

from veil.base.settings.node import NodeSettings
from veil.base.types import Address, Clock, ObjectId, PeerId, Random
from veil.cluster.chain.standstill import Standstill
from veil.cluster.mesh.ports import MeshPeers
from veil.model.store.readers import ProjectionReader
from veil.node.instances.events import InstanceEvents
from veil.node.ports.capability import Capability
from veil.node.ports.hosting import ForeignRuntime
from veil.node.ports.store import FeatureStore, FeatureWriter, NotGranted
from veil.node.view import NodeView
from veil.secrecy.homes.acting import ActingHome

Port = TypeVar("Port")


class NodeRoles(Protocol):
    """Says what nodes are to a namespace. Implemented by :class:`veil.node.parts.viewpoint.Viewpoint`."""

    def name_of(self, peer: PeerId) -> str: ...

    def owns(self, workload: ObjectId) -> bool: ...

    def entrances_of(self, namespace: str) -> list[PeerId]: ...


class Borrowers(Protocol):
    """Names the organisation that a workload belongs to. Implemented by :class:`veil.node.guests.Guests`."""

    def organisation(self, workload: ObjectId) -> str: ...

    def name_of(self, organisation: str) -> str: ...


class ChainProgress(Protocol):
    """Says how far the node has read the chain. Implemented by :class:`veil.node.chain_follower.ChainFollower`."""

    @property
    def caught_up(self) -> bool: ...

    @property
    def standstill(self) -> Standstill | None: ...


@dataclass(frozen=True, slots=True, kw_only=True)
class FeaturePorts:
    """Holds all that one feature gets of the node."""

    settings: NodeSettings
    peer: PeerId
    clock: Clock
    random: Random
    store: FeatureStore
    writer: FeatureWriter
    events: InstanceEvents
    projection: ProjectionReader
    follower: ChainProgress
    view: NodeView
    viewpoint: NodeRoles
    guests: Borrowers
    acting: ActingHome
    operator: Address
    mesh: MeshPeers
    wake: Callable[[str], None]
    """Makes the loop of that name run again."""
    grants: Mapping[type, object]

    def granted(self, kind: type[Port]) -> Port:
        """Returns one of the ports of :mod:`veil.node.ports.granted`. Raises NotGranted, so ask while the node starts."""
        port = self.grants.get(kind)
        if not isinstance(port, kind):
            raise NotGranted(f"this feature has no grant of {kind.__name__}: veil/node/parts/feature_ports.py lists the grants")
        return port


@dataclass(frozen=True, slots=True, kw_only=True)
class Features:
    """Holds what the features add to a node. The command hands it in, so the node imports none of them."""

    capabilities: Mapping[str, Callable[[FeaturePorts], Capability]]
    """Makes each feature's capability, by the feature's name."""
    open_runtime: Callable[[], ForeignRuntime] | None = None
    """Makes the client of what runs the Instances; None where they run on the node's own machine. Raises ConfigInvalid."""
