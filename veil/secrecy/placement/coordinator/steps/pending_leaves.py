"""Holds the leaves that nodes have accepted and that do not count yet: each waits for an append or a second signature."""

from collections.abc import Iterable

from veil.base.types import ReplicaKey, Shard
from veil.secrecy.placement.coordinator.appends import ShardAppends, WaitingLeaf
from veil.secrecy.placement.coordinator.countersigner import Countersigner
from veil.secrecy.placement.coordinator.shards import Shards
from veil.secrecy.placement.coordinator.signatures import Countersignatures
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.ranking import shard_of


class PendingLeaves:
    """Holds the leaves of all shards. :class:`.binding.Binder` moves them on."""

    def __init__(self, local: Local, shards: Shards, countersigner: Countersigner) -> None:
        self.local = local
        self.signatures = Countersignatures(local, countersigner)
        self.appends: dict[Shard, ShardAppends] = {}
        self._shards = shards

    def appends_of(self, shard: Shard) -> ShardAppends:
        """Returns the shard's queue for the log, which begins empty."""
        if shard not in self.appends:
            self.appends[shard] = ShardAppends(self.local, shard, self._shards.foreign_appends(shard))
        return self.appends[shard]

    def replicas(self) -> set[ReplicaKey]:
        """Returns the replicas that have a leaf here."""
        return self.signatures.keys.union(*(appends.keys for appends in self.appends.values()))

    def queue_for_log(self, leaves: Iterable[WaitingLeaf]) -> None:
        for waiting in leaves:
            self.appends_of(shard_of(waiting.key.object_id)).add(waiting)

    def take_back(self, key: ReplicaKey, *, but_held: bool) -> None:
        """Drops a replica's leaf unless its append was sent. With ``but_held`` a leaf stays that is to replace its holder."""
        self.signatures.take_back(key, but_held=but_held)
        if appends := self.appends.get(shard_of(key.object_id)):
            appends.take_back(key, but_held=but_held)
