"""The shard's coordinator appends the leaves that are so far bound only by signatures, whichever nodes signed.

An append costs the same for one leaf and for a thousand. So these leaves wait for one that has to be appended anyway, or until
half of the time is over in which signatures stand in for an append. A leaf does not wait if its replica's previous holder has
fallen silent: that node may still read the chain, and stops its replica when it sees the append.
"""

from collections.abc import Collection

from veil.base.types import ReplicaKey, Shard
from veil.secrecy.placement.coordinator.appends import WaitingLeaf
from veil.secrecy.placement.coordinator.leases import LeaseTable
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.bindings import is_overdue
from veil.secrecy.placement.log.leaves import key_of

APPEND_S = 60
"""How long one attempt to append may take: no winner waits for it, and it is five slow blocks."""


class UnappendedLeaves:
    def __init__(self, local: Local, leases: LeaseTable, shards: Shards) -> None:
        self.local = local
        self._leases = leases
        self._shards = shards

    def overdue_shards(self) -> set[Shard]:
        """Returns the shards whose signed leaves have to be appended now. Once signing has ended, that is all that have any."""
        has_signing_ended = not self.local.standby.signs()
        given_up = self._leases.given_up
        return {
            Shard(bound.shard)
            for bound in self._leases.unappended_proofs()
            if has_signing_ended or is_overdue(self.local, bound) or key_of(bound.leaf) in given_up
        }

    def leaves_of(self, shard: Shard, under_way: Collection[ReplicaKey]) -> list[WaitingLeaf]:
        """Returns the signed leaves to append with the next ones of ``shard``.

        There are none while this node does not know what others hold of it.
        """
        if not self._shards.is_acting(shard) or not self._shards.may_place(shard, 0):
            return []
        expires_s = self.local.wall_s() + APPEND_S
        news = self._shards.foreign_appends(shard)
        return [
            WaitingLeaf(Accepted(bound.leaf, expires_s, proof=None, signed=bound), news)
            for bound in self._leases.unappended_proofs()
            if bound.shard == shard and (key := key_of(bound.leaf)) not in under_way and not self._leases.is_retired(key)
        ]
