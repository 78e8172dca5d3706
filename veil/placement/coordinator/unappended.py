"""The shard's coordinator appends the placements to the log that so far only signatures bind, whichever nodes signed.

An append costs the same for one leaf and for a thousand. So these leaves wait for one that has to be appended anyway, or until
half of the time is over in which signatures stand in for an append. Not those of replicas whose last holder has fallen silent: it
may read the chain, and ends what it runs when the log has news.
"""

from collections.abc import Collection

from veil.placement.coordinator.appends import WaitingLeaf
from veil.placement.coordinator.leases import LeaseTable
from veil.placement.coordinator.outcome import Accepted
from veil.placement.coordinator.shards import Shards
from veil.placement.local import Local
from veil.placement.log.bindings import is_overdue
from veil.placement.log.leaves import key_of
from veil.types import ReplicaKey, Shard

APPEND_S = 60
"""How long one attempt to append may take: no winner waits for it, and it is five slow blocks."""


class Unappended:
    def __init__(self, local: Local, leases: LeaseTable, shards: Shards) -> None:
        self.local = local
        self._leases = leases
        self._shards = shards

    def overdue(self) -> set[Shard]:
        """Returns shards with leaves that wait for no other; all that have any, once leaves are no longer signed."""
        ends, given_up = not self.local.standby.signs(), self._leases.given_up
        return {
            Shard(bound.shard)
            for bound in self._leases.unappended()
            if ends or is_overdue(self.local, bound) or key_of(bound.leaf) in given_up
        }

    def of(self, shard: Shard, under_way: Collection[ReplicaKey]) -> list[WaitingLeaf]:
        """Returns the signed leaves to append with the next ones of ``shard``.

        There are none while this node does not know what others hold of it.
        """
        if not self._shards.is_acting(shard) or not self._shards.may_place(shard, 0):
            return []
        expires_s, news = self.local.wall_s() + APPEND_S, self._shards.news(shard)
        return [
            WaitingLeaf(Accepted(bound.leaf, expires_s, proof=None, signed=bound), news)
            for bound in self._leases.unappended()
            if bound.shard == shard and (key := key_of(bound.leaf)) not in under_way and not self._leases.is_retired(key)
        ]
