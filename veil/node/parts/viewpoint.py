"""Looks up this node's entry in the registry, and its role for a workload or a namespace."""

from dataclasses import dataclass

from veil.base.identity import peer_id_text
from veil.base.types import NamespaceId, ObjectId, PeerId, ReplicaKey, namespace_of
from veil.model.store.projection import Projection
from veil.model.wire.objects import namespace_id
from veil.model.wire.steering import Steering
from veil.node.parts.forward_references import ForwardReferences
from veil.node.view import NodeView
from veil.secrecy.placement.rules.eligibility import find_workload


@dataclass(frozen=True, slots=True)
class Viewpoint:
    """Reads the cluster's state on behalf of the node ``peer``, and keeps nothing."""

    peer: PeerId
    projection: Projection
    view: NodeView
    forward: ForwardReferences

    def name(self) -> str:
        """Returns this node's name in the registry, which has a suffix if another node registered that name first."""
        row = self.projection.node(self.peer)
        return row.name if row is not None and row.proven else ""

    def status(self) -> str:
        """Returns this node's status in the registry; empty if it is not there."""
        row = self.projection.node(self.peer)
        return row.status if row is not None else ""

    def name_of(self, peer: PeerId) -> str:
        """Returns what people call a member."""
        row = self.projection.node(peer)
        return row.name if row is not None and row.name else peer_id_text(peer)

    def owns(self, workload: ObjectId) -> bool:
        """True if the workload's namespace belongs to this node's operator."""
        return self.view.access.is_own(self.peer, namespace_of(workload))

    def gives_images(self, namespace: NamespaceId) -> bool:
        """True if images that were loaded here count for the namespace. Another owner who takes its name gets none."""
        return self.peer in self.view.access.homes(namespace) and self.view.access.is_own(self.peer, namespace)

    def is_home(self, workload: ObjectId) -> bool:
        """True if this node is a home node of the workload."""
        return self.peer in self.view.homes(workload)

    def may_view(self, workload: ObjectId) -> bool:
        """True if this node's users may see how the workload's replicas fare."""
        return self.view.shows_replicas(self.peer, workload)

    def may_show(self, workload: ObjectId) -> bool:
        """True if this node shows the workload's replicas while another node coordinates it."""
        return self.view.may_be_home(workload, self.peer) or self.forward.views(workload)

    def shows(self, workload: ObjectId) -> bool:
        """True if this node shows the workload's replicas.

        A coordinator's deputy hears of them too, but does not show them: it would keep dropping and recreating their Instances.
        """
        return self.forward.coordinates(workload) or self.may_show(workload)

    def steering(self, workload: ObjectId) -> Steering:
        """Returns what steers the workload's replicas; the defaults for one that is gone."""
        on_chain = find_workload(self.view, workload)
        return on_chain.envelope.steering if on_chain is not None else Steering()

    def has_data_elsewhere(self, replica: ReplicaKey) -> bool:
        """True if the replica's data is on another node."""
        on_chain = find_workload(self.view, replica.object_id)
        return on_chain is not None and on_chain.envelope.steering.is_elsewhere(replica.replica, self.peer)

    def entrances_of(self, namespace: str) -> list[PeerId]:
        """Returns the namespace's home nodes that its owner operates."""
        space_id = namespace_id(namespace)
        access = self.view.access
        return [peer for peer in access.homes(space_id) if access.is_own(peer, space_id)]
