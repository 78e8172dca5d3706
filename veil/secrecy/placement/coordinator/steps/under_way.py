"""Says which replicas are on their way to a node: in a round, a takeover or a group's search, or as a pending leaf."""

from dataclasses import dataclass

from veil.base.types import PeerId, ReplicaKey
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.steps.open_rounds import OpenRounds
from veil.secrecy.placement.coordinator.steps.pending_leaves import PendingLeaves
from veil.secrecy.placement.coordinator.takeovers.offers import TakeoverOffers
from veil.secrecy.placement.rules.eligibility import AnchoredWorkload
from veil.secrecy.placement.rules.numbers import may_stay_above
from veil.secrecy.placement.rules.ranking import shard_of


@dataclass(frozen=True, slots=True, kw_only=True)
class ReplicasUnderWay:
    """Reads its parts, and has no state of its own."""

    leases: LeaseTable
    rounds: OpenRounds
    pending: PendingLeaves
    groups: GroupSearches
    takeovers: TakeoverOffers

    def __contains__(self, key: ReplicaKey) -> bool:
        return key in self.all()

    def all(self) -> set[ReplicaKey]:
        in_rounds = (round.keys for round in self.rounds)
        return self.pending.replicas().union(self.groups.holders, self.takeovers.keys, *in_rounds)

    def holders(self, workload: AnchoredWorkload) -> dict[int, PeerId]:
        """Returns the node of each replica that has one or is about to, for a workload that keeps its replicas apart."""
        envelope = workload.envelope
        if not envelope.apart and not envelope.steering.every_node:
            return {}
        return self.nodes_of(workload)

    def nodes_of(self, workload: AnchoredWorkload) -> dict[int, PeerId]:
        """Returns what :meth:`holders` does, for any workload."""
        envelope = workload.envelope
        # A replica that has ended frees its node, unless each node is to run one replica: that node has had its own.
        freeing_phases = () if envelope.steering.every_node else ("Succeeded", "Failed")
        waiting = [*self.pending.appends_of(shard_of(workload.object_id)).waiting, *self.pending.signatures.waiting]
        leaves = [
            lease.bound.leaf for lease in self.leases.of_template(workload).values() if lease.status.phase not in freeing_phases
        ]
        leaves += [pending.accepted.leaf for pending in waiting]

        template = (workload.object_id, workload.generation)
        holders = {leaf.replica: PeerId(leaf.peer) for leaf in leaves if (leaf.object_id, leaf.generation) == template}
        holders |= {key.replica: peer for key, peer in self.groups.holders.items() if key[:2] == template}
        staying = self.leases.staying_replicas(workload) if may_stay_above(workload) else ()
        return {replica: peer for replica, peer in holders.items() if replica < envelope.replicas or replica in staying}
