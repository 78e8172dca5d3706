"""A committee member endorses a node's claim to a replica, on one of three grounds.

1. The member itself has just checked that a round or a takeover gave the node that replica, and hears no other holder.
2. A threshold has endorsed the claim already. So a member that was away, or belongs to the next committee, catches up.
3. The replica is from before the cluster required endorsements. A member cannot tell a made-up leaf of that time from a true
   one, and endorses both: otherwise a false claim would cost a true holder its replica.

Nothing here is durable: the holder keeps the signatures. A winner that gets too few, because members have restarted since its
round, starts nothing and gives the replica back.
"""

from veil.base.bounded_dict import BoundedDict
from veil.base.types import ObjectId, PeerId, ReplicaKey
from veil.model.wire.placement.rounds import AnyBound, Bound, Leaf, Open
from veil.secrecy.placement.gate.claims import endorsement_of, needs_endorsements
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.leaves import key_of
from veil.secrecy.placement.rules.eligibility import WORKLOAD, find_workload
from veil.secrecy.placement.rules.numbers import is_above

GRANTS_MAX = 65_536
"""How many offered replicas a member remembers: a round adds about 1,000 at most."""

ADOPTION_S = 600.0
"""How long older replicas are still endorsed after the least version was raised: a node may have been updated a moment before."""


class Endorser:
    """Remembers to which nodes this member has granted replicas, and which older leaves it may endorse. Signs endorsements."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._granted_until_s = BoundedDict[tuple[bytes, ReplicaKey], float](GRANTS_MAX)
        self._adopts_until_s = float("-inf")
        self._last_old_block = 0
        self._last_old_term = 0
        self._follow_policy()

    def tick(self) -> None:
        """Follows the least version, and forgets the grants that are over."""
        now = self.local.now()
        if self.local.has_read_chain():
            self._follow_policy()
        grants = self._granted_until_s
        while grants and next(iter(grants.values())) < now:
            grants.popitem(last=False)

    def _follow_policy(self) -> None:
        view = self.local.view
        if not needs_endorsements(view) and view.nodes().members:
            self._adopts_until_s = self.local.now() + ADOPTION_S
            self._last_old_block = view.finality("latest")
            self._last_old_term = view.term()

    def grant(self, opened: Open, winner: PeerId) -> None:
        """Notes that ``winner`` may take the round's replicas, for as long as it can hold their places for a group."""
        settings = self.local.settings
        if self.local.wall_s() > opened.expires_s + settings.hold_s:
            return
        for key in map(opened.key_of, opened.replicas):
            self._granted_until_s[winner, key] = self.local.now() + settings.hold_s + settings.round_s
            self._granted_until_s.move_to_end((winner, key))

    def has_granted(self, leaf: Leaf) -> bool:
        """True if this member granted the replica to the leaf's node.

        An older leaf counts too, so that a running replica stays.
        """
        return (leaf.peer, key_of(leaf)) in self._granted_until_s

    def may_adopt(self, bound: AnyBound) -> bool:
        """True if the leaf is from a time in which a claim needed no endorsements, and the workload can have had its replica."""
        workload = find_workload(self.local.view, ObjectId(bound.leaf.object_id))
        if workload is None or self.local.now() >= self._adopts_until_s:
            return False
        row = self.local.view.object(WORKLOAD, workload.object_id)
        if row is not None and row.generation == row.template_generation and is_above(workload, key_of(bound.leaf)):
            return False  # it was never scaled
        if not isinstance(bound, Bound):
            return bound.term <= self._last_old_term
        log_row = self.local.view.log_at(bound.shard, bound.sequence)
        return log_row is not None and log_row.block <= self._last_old_block

    def sign(self, leaf: Leaf) -> bytes:
        """Returns this member's signature under a plausible claim."""
        statement = endorsement_of(self.local.view, leaf)
        assert statement is not None, "the chain has the workload of a plausible claim"
        return self.local.sign(statement).signature
