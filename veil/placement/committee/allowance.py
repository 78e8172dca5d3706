"""Limits how many replicas of an organisation strangers' nodes are asked about: each member counts what it decrypts itself.

Namespaces and accounts cost nothing to make, so neither has an allowance of its own.
"""

from collections.abc import Sequence

from veil.placement.local import Local
from veil.placement.ports import AskedTable, ClusterView
from veil.placement.rules.company import strangers_of
from veil.placement.rules.eligibility import circuit_of, marks_asked
from veil.types import ObjectId, PeerId, ReplicaKey
from veil.wire.codec import sha256
from veil.wire.placement.rounds import Open


def payer_of(view: ClusterView, object_id: ObjectId) -> bytes:
    """Returns the name of the allowance that a workload's rounds take from: its organisation's, or the one that all others share.

    An organisation counts if it operates a member, or if the registry names it for the account.
    """
    asker, rows = view.asker(object_id), view.nodes()
    operating = rows.derived("operating", lambda: frozenset(row.organisation for row in rows if row.is_member))
    known = {one for one in asker.organisations or asker.accounts if one in operating or one not in asker.accounts}
    return sha256(b"veil/allowance.1" + (known.pop().encode() if len(known) == 1 else b""))[:16]


class Allowance:
    """Counts an organisation's replicas against its hourly limit; a round that asks no strangers counts nothing."""

    def __init__(self, local: Local, asked: AskedTable) -> None:
        self.local = local
        self._asked = asked

    def allows(self, opened: Open) -> bool:
        per_hour, payer = self._per_hour(opened), payer_of(self.local.view, ObjectId(opened.object_id))
        return per_hour == 0 or self._asked.allows(payer, _replicas(opened), per_hour, self.local.wall_s(), self._marks(opened))

    def take(self, opened: Open) -> None:
        """Counts the round's replicas against the hourly limit. Raises StorageUnavailable."""
        if per_hour := self._per_hour(opened):
            payer = payer_of(self.local.view, ObjectId(opened.object_id))
            self._asked.take(payer, _replicas(opened), per_hour, self.local.wall_s(), self._marks(opened))

    def _marks(self, opened: Open) -> int | None:
        """Returns how many marks the round asks for; None in an epoch that does not seal them."""
        parts = self.local.parts_of(opened.epoch)
        circuit = circuit_of(parts.key_epoch, opened.circuit) if parts and parts.key_epoch.seals_marks else None
        return marks_asked(circuit, len(opened.candidates)) if circuit else None

    def _per_hour(self, opened: Open) -> int:
        """Returns the hourly limit for this round; 0 when the round is not counted."""
        per_hour = self.local.view.policy().replicas_per_hour
        if per_hour == 0 or strangers_of(self.local.view, ObjectId(opened.object_id)).isdisjoint(map(PeerId, opened.candidates)):
            return 0
        return per_hour


def _replicas(opened: Open) -> Sequence[ReplicaKey]:
    return [opened.key_of(replica) for replica in opened.replicas]
