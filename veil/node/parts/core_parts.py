"""The core parts are what places and runs replicas. Only the node's own capabilities get them, and no feature does."""

from dataclasses import dataclass

from veil.node.parts.chain_writers import ChainWriters
from veil.node.parts.cluster_state import ClusterState
from veil.node.parts.forward_references import ForwardReferences
from veil.node.parts.key_epochs import KeyEpochs
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.placement_and_hosting import PlacementAndHosting
from veil.node.parts.protocols import PeerProtocols
from veil.node.parts.service_routing import ServiceRouting


@dataclass(frozen=True, slots=True)
class CoreParts:
    """Holds the parts from which capabilities are made, in the order in which they are made themselves."""

    forward: ForwardReferences
    local: LocalResources
    state: ClusterState
    keys: KeyEpochs
    replicas: PlacementAndHosting
    protocols: PeerProtocols
    writers: ChainWriters
    routing: ServiceRouting
