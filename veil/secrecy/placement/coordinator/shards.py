"""Tracks which shards this node coordinates now, and whether its knowledge of their replicas is complete.

Rank 0 acts; a stand-in acts once all ranks above it have been gone for a while, longer for each rank. A node that begins to act
knows nothing of the bindings that others made. It concludes that an unreported replica has no holder once every node has said
what it holds (:mod:`veil.secrecy.placement.coordinator.roll_call`), or after it has listened for one lease. It need not wait when
the log shows that no other node can have bound the replica: no append by another since the replica's template exists. The log
cannot show that while coordinators sign leaves before they append them.

A node that is cut off listens again when it is back: the committee may have decided without it. One that may have missed writes
through the state channel does not act, or it would end replicas whose workloads it does not know yet.
"""

from collections.abc import Collection, Iterable
from dataclasses import dataclass

from veil.base.bounded_dict import BoundedDict
from veil.base.types import SHARDS, Digest, PeerId, Shard
from veil.model.store.rows import LogRow
from veil.model.wire.placement.holdings import ShardEnd
from veil.secrecy.placement.coordinator.roll_call import RollCall
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.log.tails import LogTail

OWN_APPENDS_MAX = 4096
"""How many of its appends a node remembers. An older one counts as another node's, as it does after a restart."""


@dataclass(slots=True)
class ShardWatch:
    """Holds the state of one shard as its coordinator sees it."""

    acting_since_s: float | None = None
    acting_since_block: int = 0
    """The newest block when this node began to act: no coordinator before it has worked on a later template."""
    listen_until_s: float = 0.0
    heard_since_s: float = float("inf")
    """Since when this node, as one of the first ranks, has heard every holder. Another node's append resets it."""
    hindered_since_s: float = float("inf")
    """Since when other nodes' appends have made this node restart its listening before it was complete."""
    foreign_appends: int = 0
    """How many appends by other nodes were seen. A decision that was made at a lower count is stale."""


class Shards:
    """Watches all shards.

    ``own`` names this process's appends by shard and sequence: their leaves are known, so they are no news.
    """

    def __init__(self, local: Local) -> None:
        self.local = local
        self.own = BoundedDict[tuple[Shard, int], Digest](OWN_APPENDS_MAX)
        self._tails = {Shard(number): LogTail(local.view, Shard(number)) for number in range(SHARDS)}
        self._watches = {Shard(number): ShardWatch() for number in range(SHARDS)}
        self._above: dict[Shard, tuple[PeerId, ...]] = {}
        """Shards in which this node is among the first ranks, and the ranks above it."""
        self._gone_since_s: dict[PeerId, float] = {}
        self._ticked_s = float("-inf")
        self._behind_until_s = float("-inf")
        """Until when this node may not have noticed that others wrote while it was cut off."""
        self._roll = RollCall(local)

    def is_acting(self, shard: Shard) -> bool:
        return self._watches[shard].acting_since_s is not None

    def acting(self) -> list[Shard]:
        return [shard for shard in self._watches if self.is_acting(shard)]

    def acts_for_s(self, shard: Shard) -> float:
        """Returns for how long this node has acted for the shard; 0 if it does not."""
        since_s = self._watches[shard].acting_since_s
        return 0.0 if since_s is None else self.local.now() - since_s

    def acts_since_block(self, shard: Shard) -> int:
        return self._watches[shard].acting_since_block

    def last_sequence(self, shard: Shard) -> int:
        """Returns the end of the log as of :meth:`view_changed`: everything up to it has been taken into account."""
        return self._tails[shard].sequence

    def foreign_appends(self, shard: Shard) -> int:
        return self._watches[shard].foreign_appends

    def may_place(self, shard: Shard, since_block: int) -> bool:
        """True if this node would know of any holder of a replica whose template exists since ``since_block``."""
        watch = self._watches[shard]
        if watch.acting_since_s is None:
            return False
        if self.local.now() >= watch.listen_until_s:
            return True
        if self.local.standby.log_may_lack():
            return False
        if self.local.view.policy().channel_standby and 0 < since_block < watch.acting_since_block:
            return False  # after a standstill a template can reach the chain later than its leaves
        return not any(self._is_foreign(row) for row in self._tails[shard].since(since_block))

    @property
    def listening(self) -> list[Shard]:
        """Returns shards that this node coordinates without knowing yet what others hold of them."""
        now = self.local.now()
        return [shard for shard in self.acting() if now < self._watches[shard].listen_until_s]

    def call_roll(self, shards: Collection[Shard]) -> Effects:
        """Asks other nodes what they hold of ``shards``, some of those in :attr:`listening`."""
        return self._roll.ask({shard: self.last_sequence(shard) for shard in shards})

    def note_roll_answer(self, peer: PeerId, ends: Iterable[ShardEnd]) -> None:
        """Notes that ``peer`` has reported all that it holds of these shards, as of these appends."""
        shards = [Shard(end.shard) for end in ends if end.sequence == self.last_sequence(Shard(end.shard))]
        self._roll.note_answer(peer, shards)
        self._end_listening(shards)

    def _end_listening(self, shards: Iterable[Shard]) -> None:
        """Stops listening where all nodes have answered. It does not while this node is cut off: then it hears of no node."""
        if self.local.cut_off():
            return
        for shard in set(self.listening).intersection(shards):
            if self._roll.is_complete(shard):
                self._watches[shard].listen_until_s = self.local.now()

    def knows_for(self, shard: Shard, peer: PeerId) -> bool:
        """True if this stand-in has heard every holder while ``peer``, whose turn it is, has not: it was away until now."""
        above = self._above.get(shard, ())
        next_up = peer in above and all(other == peer or other in self._gone_since_s for other in above)
        return next_up and self.local.now() - self._watches[shard].heard_since_s >= self.local.settings.lease_s

    def view_changed(self) -> list[Shard]:
        """Updates the ranks and reads new appends. Returns the shards in which another node has appended."""
        self._ticked_s = float("-inf")
        term = self.local.ranking.term()
        changed = []
        for shard, watch in self._watches.items():
            ranks = self.local.ranking.coordinators(shard, term)
            self._above.pop(shard, None)
            if self.local.peer in ranks:
                self._above[shard] = ranks[: ranks.index(self.local.peer)]
                watch.heard_since_s = min(watch.heard_since_s, self.local.now())
            else:
                watch.heard_since_s = float("inf")
            if any(self._is_foreign(row) for row in self._tails[shard].advance()):
                watch.foreign_appends += 1
                self.listen(shard)
                watch.hindered_since_s = min(watch.hindered_since_s, self.local.now())
                watch.heard_since_s = max(watch.heard_since_s, self.local.now())
                changed.append(shard)
        return changed

    def tick(self) -> None:
        """Begins and ceases to act for shards. It is called more often than anything can have changed."""
        now = self.local.now()
        if now - self._ticked_s < self.local.settings.stand_in_s / 10:
            return
        self._ticked_s = now
        if cut_off := self.local.cut_off():
            for shard, watch in self._watches.items():
                self.listen(shard)
                watch.hindered_since_s = float("inf")
                watch.heard_since_s = max(watch.heard_since_s, now)
        self._roll.update_gone(cut_off=cut_off)
        is_alone = self.local.is_left_alone()
        gone = {peer for above in self._above.values() for peer in above if is_alone or self.local.seems_gone(peer)}
        self._gone_since_s = {peer: self._gone_since_s.get(peer, now) for peer in gone}
        if cut_off and self.local.standby.stands and self.local.standby.signs():
            self._behind_until_s = now + self.local.settings.lease_s / 2
        is_able = now >= self._behind_until_s and self.local.has_ledgers() and not self.local.is_gone(self.local.peer)
        for shard, watch in self._watches.items():
            acts = is_able and shard in self._above and self._should_act(self._above[shard], now)
            if acts and watch.acting_since_s is None:
                watch.acting_since_block = self.local.view.finality("latest")
                watch.acting_since_s = now
                self.listen(shard)
            elif not acts:
                watch.acting_since_s = None
        self._end_listening(self._watches)

    def listen(self, shard: Shard) -> None:
        """Listens until every holder was heard: for a lease at most, and not at all where no other node could hold anything."""
        self._roll.begin(shard)
        lease_s = self.local.settings.lease_s if self._roll.has_others() else 0.0
        watch = self._watches[shard]
        now = self.local.now()
        if now >= watch.listen_until_s:
            watch.hindered_since_s = float("inf")
        watch.listen_until_s = now + lease_s

    def is_hindered(self, shard: Shard) -> bool:
        """True if another node appends so often that this node, which coordinates the shard, only ever listens."""
        watch = self._watches[shard]
        now = self.local.now()
        return self.is_acting(shard) and now < watch.listen_until_s and now - watch.hindered_since_s > self.local.settings.lease_s

    def _should_act(self, above: tuple[PeerId, ...], now: float) -> bool:
        patience_s = self.local.settings.stand_in_s * len(above)
        return all(peer in self._gone_since_s and now - self._gone_since_s[peer] >= patience_s for peer in above)

    def _is_foreign(self, row: LogRow) -> bool:
        return self.own.get((Shard(row.shard), row.sequence)) != row.root and self.local.ranking.counts(row)
