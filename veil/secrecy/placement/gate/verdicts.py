"""The gate remembers that an admitted claim counts, until something changes that its check can have read.

A change of a Workload ends the verdicts on its replicas. Any other change in the view ends all verdicts, apart from the few that
:meth:`veil.secrecy.placement.ports.ClusterView.follow_changes` leaves out. So a new table of the chain is a ground by default.
A refusal is never remembered.
"""

from dataclasses import dataclass

from veil.base.types import ObjectId, ReplicaKey
from veil.secrecy.placement.gate.claims import ReplicaClaim
from veil.secrecy.placement.local import Local

VERDICT_MAX_S = 600.0
"""How long a verdict lasts at most, even if nothing seems to have changed."""


@dataclass(frozen=True, slots=True)
class ClaimVerdict:
    """Says that a claim counts. ``is_proven``: its node is listed and has the proof, and is not just known from before."""

    claim: ReplicaClaim
    is_proven: bool


class Verdicts:
    """Holds one verdict for each replica. One that has lapsed is listed until it is put again or removed."""

    def __init__(self, local: Local) -> None:
        self._local = local
        self._take_changes = local.view.follow_changes()
        self._own_grounds: object = None
        self._by_workload: dict[ObjectId, dict[ReplicaKey, ClaimVerdict]] = {}
        self._lapsed: set[ReplicaKey] = set()

    def find(self, key: ReplicaKey, claim: ReplicaClaim) -> ClaimVerdict | None:
        """Returns the verdict on this very claim, unless it has lapsed."""
        self.follow_changes()
        verdict = self.last_on(key)
        return verdict if verdict is not None and verdict.claim == claim else None

    def last_on(self, key: ReplicaKey) -> ClaimVerdict | None:
        """Returns the verdict on the replica, as of the last :meth:`follow_changes`."""
        return self._by_workload.get(key.object_id, {}).get(key)

    def lapsed(self) -> list[ReplicaKey]:
        """Returns the replicas whose claims need a new check."""
        self.follow_changes()
        return sorted(self._lapsed)

    def put(self, key: ReplicaKey, verdict: ClaimVerdict) -> None:
        """Remembers the result of a check that began after the last :meth:`find` or :meth:`lapsed`."""
        self._lapsed.discard(key)
        self._by_workload.setdefault(key.object_id, {})[key] = verdict

    def remove(self, key: ReplicaKey) -> None:
        self._lapsed.discard(key)
        verdicts = self._by_workload.get(key.object_id, {})
        verdicts.pop(key, None)
        if not verdicts:
            self._by_workload.pop(key.object_id, None)

    def follow_changes(self) -> None:
        """Lets the verdicts lapse whose grounds have changed."""
        own_grounds = self._read_own_grounds()
        workloads = self._take_changes()
        if workloads is None or own_grounds != self._own_grounds:
            workloads = list(self._by_workload)
        self._own_grounds = own_grounds
        for workload in workloads:
            self._lapsed.update(self._by_workload.pop(workload, ()))

    def _read_own_grounds(self) -> object:
        """Returns what a check can read besides the view."""
        local = self._local
        return local.recent_committees(), local.has_read_chain(), local.now() // VERDICT_MAX_S
