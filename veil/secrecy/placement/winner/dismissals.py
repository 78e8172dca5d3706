"""The node that runs a replica checks a coordinator's order to stop it.

A replica without a holder can be won by any eligible node. So a coordinator that could end a replica at will could get its keys
in two steps. The holder obeys where it sees the reason itself, or where one organisation cannot have made the order up.
"""

from veil.base.types import Address, Generation, ObjectId, PeerId, ReplicaKey
from veil.model.wire import compatibility
from veil.secrecy.placement import reasons
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import WORKLOAD, AnchoredWorkload, find_workload
from veil.secrecy.placement.rules.numbers import is_above, may_stay_above
from veil.secrecy.placement.rules.ranking import shard_of

CHANGE_LEASES = 10
"""For how many leases after a workload has changed its coordinator chooses which replicas stay."""


class Dismissals:
    """Remembers when this node's workloads changed, and which organisations have told it to stop."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._changes: dict[ObjectId, tuple[Generation, float]] = {}
        """The newest generation of each workload, and when it was first seen."""
        self._ordered_by: dict[ReplicaKey, set[Address]] = {}

    def follow(self, keys: set[ReplicaKey]) -> None:
        """Looks at the workloads of all replicas that this node holds, after the chain has moved."""
        self._ordered_by = {key: ordered_by for key, ordered_by in self._ordered_by.items() if key in keys}
        before = self._changes
        self._changes = {}
        for object_id in {key.object_id for key in keys}:
            row = self.local.view.object(WORKLOAD, object_id)
            if row is not None and row.generation != row.template_generation:
                change = before.get(object_id)
                self._changes[object_id] = (
                    change if change and change[0] == row.generation else (row.generation, self.local.now())
                )

    def is_founded_unguarded(self, key: ReplicaKey, peer: PeerId) -> bool:
        """True if a replica that the committee does not guard is to stop on the order of ``peer``.

        Another node may hold such a replica too. The acting coordinator's order ends it. From the least version of ``FIRST_HAND``
        on, any other order has to pass :meth:`_is_seconded` while the chain still wants the replica.
        """
        workload = find_workload(self.local.view, key.object_id)
        if (
            workload is None
            or not _wants(workload, key)
            or not compatibility.FIRST_HAND.is_in(self.local.view.policy().least_version)
        ):
            return True
        return self.local.may_act(peer, shard_of(key.object_id), self.local.ranking.term()) or self._is_seconded(key, peer)

    def is_founded(self, key: ReplicaKey, peer: PeerId, reason: str, *, kept_s: float) -> bool:
        """True if a guarded replica is to stop on the order of ``peer``; ``kept_s`` is when a coordinator last let it run.

        A replica is *guarded* while no other node can have its keys (:mod:`veil.secrecy.placement.winner.announcements`).
        """
        workload = find_workload(self.local.view, key.object_id)
        if workload is None or not _wants(workload, key):
            return True
        if reason == reasons.SUPERSEDED:
            return False  # honest coordinators say so for any later leaf, and the committee gave no key for one
        change = self._changes.get(key.object_id)
        has_changed = change is not None and kept_s < change[1] + CHANGE_LEASES * self.local.settings.lease_s
        is_job = workload.envelope.steering.parallelism is not None  # only its coordinator knows that a Job has failed
        if (has_changed or is_job) and self.local.may_act(peer, shard_of(key.object_id), self.local.ranking.term()):
            return True
        return self._is_seconded(key, peer)

    def _is_seconded(self, key: ReplicaKey, peer: PeerId) -> bool:
        """Records the order of ``peer``. True if two organisations have given it, or one that has the replica's keys anyway."""
        organisations = {row.peer: row.organisation for row in self.local.view.nodes()}
        ordered_by = self._ordered_by.setdefault(key, set())
        if peer in organisations:
            ordered_by.add(organisations[peer])
        trusted = self.local.view.asker(key.object_id).organisations | {organisations.get(self.local.peer)}
        return len(ordered_by) > 1 or not ordered_by.isdisjoint(trusted)


def _wants(workload: AnchoredWorkload, key: ReplicaKey) -> bool:
    return workload.generation == key.generation and (may_stay_above(workload) or not is_above(workload, key))
