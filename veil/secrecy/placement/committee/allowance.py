"""Limits for how many replicas an organisation may ask strangers' nodes. Each member counts what it decrypts itself.

Namespaces and accounts cost nothing to make, so neither has an allowance of its own. A node that lends a fixed share hides its
owner's load by itself, so rounds that ask such nodes and no strangers have only a cap that protects the keys.
"""

from collections.abc import Sequence

from veil.base.types import ObjectId, PeerId, ReplicaKey
from veil.model.wire.codec import sha256
from veil.model.wire.placement.rounds import Open
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import AskedTable, ClusterView
from veil.secrecy.placement.rules.company import strangers_of
from veil.secrecy.placement.rules.eligibility import circuit_of, marks_asked
from veil.secrecy.placement.rules.reach import RoundReach, has_share, nodes_beyond

SHARES_PER_HOUR = 1000
"""For how many replicas an hour an organisation may ask others' lent shares. A million decisions then last 40 days."""


def payer_of(view: ClusterView, object_id: ObjectId) -> bytes:
    """Returns the name of the allowance that a workload's rounds take from: its organisation's, or the one that all others share.

    An organisation counts if it operates a member, or if the registry names it for the account.
    """
    asker = view.asker(object_id)
    rows = view.nodes()
    operating = rows.derived("operating", lambda: frozenset(row.organisation for row in rows if row.is_member))
    payers = {
        address for address in asker.organisations or asker.accounts if address in operating or address not in asker.accounts
    }
    return sha256(b"veil/allowance.1" + (payers.pop().encode() if len(payers) == 1 else b""))[:16]


class Allowance:
    """Counts an organisation's replicas against its hourly limit; only rounds that ask strangers or shares count."""

    def __init__(self, local: Local, asked: AskedTable) -> None:
        self.local = local
        self._asked = asked

    def allows(self, opened: Open) -> bool:
        payer, per_hour = self._limit(opened)
        return per_hour == 0 or self._asked.allows(payer, _replicas(opened), per_hour, self.local.wall_s(), self._marks(opened))

    def take(self, opened: Open) -> None:
        """Counts the round's replicas against the hourly limit. Raises StorageUnavailable."""
        payer, per_hour = self._limit(opened)
        if per_hour:
            self._asked.take(payer, _replicas(opened), per_hour, self.local.wall_s(), self._marks(opened))

    def _marks(self, opened: Open) -> int | None:
        """Returns how many marks the round asks for; None in an epoch that does not seal them."""
        parts = self.local.parts_of(opened.epoch)
        circuit = circuit_of(parts.key_epoch, opened.circuit) if parts and parts.key_epoch.seals_marks else None
        return marks_asked(circuit, len(opened.candidates)) if circuit else None

    def _limit(self, opened: Open) -> tuple[bytes, int]:
        """Returns the allowance that this round takes from, and its hourly limit; 0 when the round is not counted."""
        view = self.local.view
        workload = ObjectId(opened.object_id)
        candidates = set(map(PeerId, opened.candidates))
        payer = payer_of(view, workload)
        per_hour = view.policy().replicas_per_hour
        if per_hour == 0 or view.asker(workload).free:
            return payer, 0
        if candidates & strangers_of(view, workload):
            return payer, per_hour
        if any(has_share(view, peer) for peer in candidates & nodes_beyond(view, workload, RoundReach.OWN)):
            return sha256(b"veil/shares.1" + payer)[:16], max(per_hour, SHARES_PER_HOUR)
        return payer, 0


def _replicas(opened: Open) -> Sequence[ReplicaKey]:
    return [opened.key_of(replica) for replica in opened.replicas]
