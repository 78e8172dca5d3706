"""A committee member remembers the holder of a replica that runs at most once, however long that holder is silent.

Only the holder frees such a replica, by saying that it may run again. The record ends with the template.

The member journals the holder before it gives the template's key, and records the replica's success too.
"""

from collections.abc import Collection, Iterable

from veil.base.types import Digest, ObjectId, PeerId
from veil.model.wire.codec import encode
from veil.model.wire.placement.rounds import AnyBound, Leaf, read_bound
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_bound
from veil.secrecy.placement.log.leaves import hash_of
from veil.secrecy.placement.ports import SingleRunRecord
from veil.secrecy.placement.rules.eligibility import find_workload, runs_once

SWEEP_S = 600.0
"""How often the records of templates that are gone are removed."""


class SingleRuns:
    """Holds the journal's proofs in memory too. Its methods raise StorageUnavailable."""

    def __init__(self, local: Local, record: SingleRunRecord) -> None:
        self.local = local
        self._record = record
        self._of_workload: dict[bytes, dict[Digest, AnyBound]] = {}
        self.succeeded: set[Leaf] = set()
        for proof, has_succeeded in record.all():
            bound = read_bound(proof)
            if has_succeeded:
                self.succeeded.add(bound.leaf)
            self._of_workload.setdefault(bound.leaf.object_id, {})[hash_of(bound.leaf)] = bound
        self._sweep_s = local.now() + SWEEP_S

    def proofs_of(self, object_id: bytes) -> Collection[AnyBound]:
        """Returns the recorded proofs of a workload's replicas."""
        return self._of_workload.get(object_id, {}).values()

    def lacks(self, leaf: Leaf) -> bool:
        """True if the replica of ``leaf`` runs at most once, and that leaf is not recorded."""
        is_recorded = hash_of(leaf) in self._of_workload.get(leaf.object_id, {})
        return not is_recorded and runs_once(self.local.view, ObjectId(leaf.object_id))

    def record(self, bound: AnyBound) -> bool:
        """Records an announced proof if its replica runs at most once. False while this node's view does not confirm it."""
        leaf = bound.leaf
        name = hash_of(bound.leaf)
        workload = find_workload(self.local.view, ObjectId(leaf.object_id))
        if workload is not None and (not workload.envelope.steering.once or workload.generation > leaf.generation):
            return True
        if not is_bound(self.local, bound):
            return False
        if workload is not None and self._of_workload.get(leaf.object_id, {}).get(name) != bound:
            self._record.put(name, encode(bound), succeeded=leaf in self.succeeded)
            self._of_workload.setdefault(leaf.object_id, {})[name] = bound
        return True

    def note_success(self, holder: PeerId, leaves: Iterable[Leaf]) -> None:
        """Records that the holder's replicas have succeeded, so that the loss of their node does not fail their Job."""
        for leaf in leaves:
            if leaf.peer != holder or leaf in self.succeeded:
                continue
            if (bound := self._of_workload.get(leaf.object_id, {}).get(hash_of(leaf))) is not None:
                self._record.put(hash_of(leaf), encode(bound), succeeded=True)
                self.succeeded.add(leaf)

    def free(self, holder: PeerId, leaves: Iterable[Leaf]) -> None:
        """Forgets those of ``leaves`` that are the holder's."""
        self._remove(
            [leaf for leaf in leaves if leaf.peer == holder and hash_of(leaf) in self._of_workload.get(leaf.object_id, {})]
        )

    def tick(self) -> None:
        """Forgets the replicas of templates that are gone."""
        if self.local.now() >= self._sweep_s and self.local.has_ledgers():
            self._sweep_s = self.local.now() + SWEEP_S
            self._remove(
                [bound.leaf for proofs in self._of_workload.values() for bound in proofs.values() if self._is_over(bound)]
            )

    def _is_over(self, bound: AnyBound) -> bool:
        """True if the proof's template is gone.

        A missing workload counts only once the view has the append: it may be rebuilding.
        """
        workload = find_workload(self.local.view, ObjectId(bound.leaf.object_id))
        return workload.generation > bound.leaf.generation if workload is not None else is_bound(self.local, bound)

    def _remove(self, leaves: Collection[Leaf]) -> None:
        if leaves:
            self._record.remove(map(hash_of, leaves))
        self.succeeded.difference_update(leaves)
        for leaf in leaves:
            proofs = self._of_workload.get(leaf.object_id, {})
            proofs.pop(hash_of(leaf), None)
            if not proofs:
                self._of_workload.pop(leaf.object_id, None)
