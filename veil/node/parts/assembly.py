"""The assembly makes all parts of a node in order, each from those before it, and closes them again."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from veil.base.types import Obj
from veil.node.homes.capability import HomesCapability
from veil.node.images.capability import ImagesCapability
from veil.node.invitations.capability import InvitationsCapability
from veil.node.lending.capability import LendingCapability
from veil.node.light_clients.capability import LightClientsCapability
from veil.node.moves.capability import MovesCapability
from veil.node.owners.capability import OwnersCapability
from veil.node.parts.chain_writers import make_chain_writers
from veil.node.parts.cluster_state import make_cluster_state
from veil.node.parts.conditions import Health, make_health
from veil.node.parts.core_parts import CoreParts
from veil.node.parts.feature_ports import make_feature
from veil.node.parts.forward_references import ForwardReferences
from veil.node.parts.key_epochs import make_key_epochs
from veil.node.parts.listeners import Listeners, make_listeners
from veil.node.parts.local_resources import LocalResources
from veil.node.parts.placement_and_hosting import make_placement_and_hosting
from veil.node.parts.protocols import make_protocols
from veil.node.parts.service_routing import make_service_routing
from veil.node.ports.capability import Capability, refuse_repeats
from veil.node.ports.feature import Features
from veil.node.renewal.capability import RenewalCapability
from veil.node.roles.capability import RolesCapability
from veil.node.rollback.capability import RollbackCapability
from veil.node.signin.capability import SignInCapability
from veil.node.tunnel.capability import TunnelCapability
from veil.node.updates.capability import UpdatesCapability

CAPABILITIES: tuple[Callable[[CoreParts], Capability], ...] = (
    RolesCapability,
    OwnersCapability,
    HomesCapability,
    UpdatesCapability,
    ImagesCapability,
    SignInCapability,
    LendingCapability,
    MovesCapability,
    RenewalCapability,
    InvitationsCapability,
    TunnelCapability,
    LightClientsCapability,
    RollbackCapability,
)
"""These capabilities belong to the core, and so get all of its parts."""


@dataclass(frozen=True, slots=True)
class NodeParts(CoreParts):
    """Holds all parts of one node, in the order in which they are made."""

    capabilities: Sequence[Capability]
    health: Health
    listeners: Listeners

    @property
    def rollback(self) -> RollbackCapability:
        return next(capability for capability in self.capabilities if isinstance(capability, RollbackCapability))


def make_parts(local: LocalResources, features: Features, words: Callable[[], Obj] = dict) -> NodeParts:
    """Makes the parts and starts none. The chain's client must have been started. Raises ConfigInvalid."""
    forward = ForwardReferences()
    state = make_cluster_state(local, forward)
    keys = make_key_epochs(local, state, forward)
    forward.epochs = keys.epochs
    replicas = make_placement_and_hosting(local, state, keys, forward)
    forward.placement = replicas.placement
    protocols = make_protocols(local, state, replicas, forward)
    forward.viewing = protocols.viewing
    writers = make_chain_writers(local, state, keys, replicas, forward)
    routing = make_service_routing(local, state, replicas)
    core = CoreParts(forward, local, state, keys, replicas, protocols, writers, routing)
    capabilities = _make_capabilities(core, features)
    health = make_health(local, state, keys, replicas, writers, routing, capabilities)
    forward.absence = health.absence
    listeners = make_listeners(core, capabilities, health, words)
    forward.channel = writers.channel
    forward.api = listeners.api
    return NodeParts(forward, local, state, keys, replicas, protocols, writers, routing, capabilities, health, listeners)


def _make_capabilities(core: CoreParts, features: Features) -> list[Capability]:
    """Makes the capabilities, and registers their protocols with the mesh. Raises ValueError if two claim one protocol."""
    capabilities = [make_feature(name, make, core) for name, make in features.capabilities.items()]
    capabilities += [make(core) for make in CAPABILITIES]
    served = [entry for capability in capabilities for entry in capability.protocols().items()]
    refuse_repeats("protocol", (protocol for protocol, _ in served))
    for protocol, handler in served:
        core.state.mesh.serve(protocol, handler)
    return capabilities


async def close_parts(parts: NodeParts) -> None:
    """Closes the parts, started or not: first those that let requests in, last the stores. Containers go on."""
    await parts.listeners.console.close()
    await parts.listeners.api.close()
    await parts.protocols.posts.close()
    await parts.protocols.logs.close()
    await parts.protocols.execs.close()
    for capability in parts.capabilities:
        await capability.close()
    await parts.replicas.placement.close()
    await parts.replicas.hosting.close()
    await parts.replicas.allowed_images.signed.verifier.close()
    await parts.keys.epochs.close()
    await parts.writers.channel.close()
    await parts.state.mesh.close()
    await parts.local.runtime.close()
    await parts.local.chain.close()
    parts.state.store.close()
    parts.state.projection.close()
    parts.local.journal.close()
