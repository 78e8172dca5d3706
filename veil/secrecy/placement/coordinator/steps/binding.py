"""Makes accepted leaves count, by an append to the log or by a second coordinator's signature, and tells their winners."""

import logging
from collections.abc import Sequence

from veil.base.types import PeerId, Shard
from veil.model.wire.placement.rounds import AnyBound, Countersignature
from veil.model.wire.signed import Signed
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.appends import Appended, WaitingLeaf
from veil.secrecy.placement.coordinator.groups.searches import GroupSearches
from veil.secrecy.placement.coordinator.outcome import Accepted
from veil.secrecy.placement.coordinator.steps.pending_leaves import PendingLeaves
from veil.secrecy.placement.coordinator.steps.state import CoordinatorState
from veil.secrecy.placement.coordinator.steps.under_way import ReplicasUnderWay
from veil.secrecy.placement.coordinator.unappended import UnappendedLeaves
from veil.secrecy.placement.coordinator.winners import Winners
from veil.secrecy.placement.effects import Append, Effects, KeepLeaf, TakeTurn
from veil.secrecy.placement.log.leaves import key_of

log = logging.getLogger(__name__)


class Binder:
    """Moves the leaves of all shards from their acceptance to their lease."""

    def __init__(
        self,
        state: CoordinatorState,
        *,
        pending: PendingLeaves,
        under_way: ReplicasUnderWay,
        groups: GroupSearches,
        winners: Winners,
    ) -> None:
        self.local = state.local
        self._shards = state.shards
        self._leases = state.leases
        self._backlog = state.backlog
        self._conditions = state.conditions
        self._pending = pending
        self._under_way = under_way
        self._groups = groups
        self._winners = winners
        self._unappended = UnappendedLeaves(state.local, state.leases, state.shards)
        self._reroute_s = 0.0
        """When :meth:`_reroute` is due again."""

    def bind_accepted(self, shard: Shard, leaves: Sequence[WaitingLeaf]) -> Effects:
        """Begins to bind the leaves whose replicas still need a node. A group's search holds its own leaves back."""
        effects: Effects = []
        appends = self._pending.appends_of(shard)
        by_winner: dict[bytes, list[WaitingLeaf]] = {}
        for waiting in leaves:
            key = waiting.key
            lease = self._leases.get(key)
            is_needed = key in self._backlog and (lease is None or (waiting.held and lease.moving))
            has_other_leaf = key in appends or key in self._pending.signatures.keys
            if is_needed and not has_other_leaf and not self._groups.hold(waiting):
                by_winner.setdefault(waiting.accepted.leaf.peer, []).append(waiting)
                effects += self._conditions.show(key, reasons.APPENDING, "a node has accepted it")
        for group in by_winner.values():
            effects += self._sign_or_queue(shard, group)
        return effects + self.append_next(shard)

    def view_changed(self) -> Effects:
        """Finishes the appends whose outcome the log shows now."""
        effects: Effects = []
        for shard, appends in self._pending.appends.items():
            effects += self._finish_append(shard, appends.settle())
        return effects + self._reroute()

    def tick(self) -> Effects:
        """Sends the leaves that got no signature in time to the log, gives up appends that are too old, and begins the next.

        A node that stands aside gives up all its leaves. They would supersede those that the others sign meanwhile.
        """
        effects: Effects = []
        self._pending.queue_for_log(self._pending.signatures.take_overdue())
        if self.local.now() >= self._reroute_s and self.local.view.policy().has_channel:
            effects += self._reroute()
        stands_aside = self.local.is_gone(self.local.peer)
        for shard, appends in self._pending.appends.items():
            sequence = appends.recall()[1] if stands_aside else appends.give_up()
            if sequence is not None:
                self._shards.own.pop((shard, sequence), None)
            if self._shards.is_acting(shard) and appends.wants_turn():
                log.info("other coordinators keep appending first in shard %d: asking for a turn", shard)
                effects.append(TakeTurn(shard))
            effects += self.append_next(shard)
        return effects + self._winners.notify_again(self._shards.is_acting)

    # by the log

    def append_next(self, shard: Shard) -> Effects:
        """Appends the shard's queued leaves, unless an append is under way or signatures stand in for the log."""
        if not self._shards.is_acting(shard) or self._signs_only():
            return []
        appends = self._pending.appends_of(shard)
        if appends.is_about_to_append:
            self._queue_signed(shard)
        effects = appends.next(self._shards.last_sequence(shard))
        for effect in effects:
            if isinstance(effect, Append):
                self._shards.own[shard, effect.sequence] = effect.root
        return effects

    def on_append(self, shard: Shard, sequence: int, outcome: str) -> Effects:
        appends = self._pending.appends.get(shard)
        if appends is None:
            return []
        effects: Effects = []
        if outcome == "unwritten":
            for key in appends.keys:
                message = "the node that places it cannot write to its disk"
                effects += self._conditions.show(key, reasons.STORAGE_UNAVAILABLE, message)
        return effects + self._finish_append(shard, appends.on_answer(sequence, outcome))

    def _finish_append(self, shard: Shard, appended: Appended | None) -> Effects:
        """Tells the winners, and begins the next append."""
        if appended is None:
            return []
        effects: Effects = []
        for bound, accepted in zip(appended.bounds, appended.accepted, strict=True):
            log.info("round %s appended", bound.leaf.round.hex()[:8])
            effects += [KeepLeaf(proof) for proof in (accepted.signed, bound) if proof is not None]
            effects += self._begin_lease(bound, accepted)
        if self.local.standby.log_may_lack() and any(accepted.signed is None for accepted in appended.accepted):
            # Two other coordinators may have bound the same replica by their signatures. Only its holder's renewal shows that.
            self._shards.listen(shard)
        return effects + self.append_next(shard)

    # by a second signature

    def _sign_or_queue(self, shard: Shard, group: list[WaitingLeaf]) -> Effects:
        """Asks for a second signature while a state channel is in use, and else queues one winner's leaves for the log."""
        requests = self._pending.signatures.ask(shard, self._shards.last_sequence(shard), group)
        if not requests:
            for waiting in group:
                self._pending.appends_of(shard).add(waiting)
        return requests

    def on_countersignature(self, signer: PeerId, statement: Countersignature, signed: Signed) -> Effects:
        """Binds the leaves that another coordinator has signed, unless a third has appended since they were decided."""
        shard = Shard(statement.shard)
        effects: Effects = []
        for leaf in self._pending.signatures.on_countersignature(signer, statement, signed):
            if self._shards.is_acting(shard) and leaf.waiting.base == self._shards.foreign_appends(shard):
                effects += [KeepLeaf(leaf.bound), *self._begin_lease(leaf.bound, leaf.waiting.accepted)]
        return effects

    # from one way to the other

    def _signs_only(self) -> bool:
        """True while the chain stands and signatures can bind a leaf."""
        return self.local.standby.stands and self.local.standby.signs()

    def _reroute(self) -> Effects:
        """While the chain stands, has the queued leaves countersigned. Otherwise queues overdue signed leaves for the log."""
        self._reroute_s = self.local.now() + self.local.settings.bound_retry_s
        effects: Effects = []
        if self._signs_only():
            for shard in self._pending.appends:
                effects += self._sign_instead(shard)
        else:
            for shard in self._unappended.overdue_shards():
                self._queue_signed(shard)
        return effects

    def _sign_instead(self, shard: Shard) -> Effects:
        """Has a shard's queued leaves countersigned instead of appended.

        An append that was sent may land after the standstill, and then counts as another node's.
        """
        leaves, sequence = self._pending.appends_of(shard).recall()
        if sequence is not None:
            self._shards.own.pop((shard, sequence), None)
        by_round_and_winner: dict[tuple[bytes, bytes], list[WaitingLeaf]] = {}
        for waiting in leaves:
            if not waiting.together and waiting.key in self._backlog and self._leases.needs_node(waiting.key):
                by_round_and_winner.setdefault((waiting.accepted.leaf.round, waiting.accepted.leaf.peer), []).append(waiting)
        effects: Effects = []
        for group in by_round_and_winner.values():
            effects += self._sign_or_queue(shard, group)
        return effects

    def _queue_signed(self, shard: Shard) -> None:
        """Queues for the log the shard's leaves that so far count only by signatures."""
        for waiting in self._unappended.leaves_of(shard, self._under_way.all()):
            self._pending.appends_of(shard).add(waiting)

    def _begin_lease(self, bound: AnyBound, accepted: Accepted) -> Effects:
        """Tells the winner that its leaf counts."""
        key = key_of(bound.leaf)
        self._leases.begin(bound)
        self._backlog.note_placed(key)
        return self._winners.notify(key, bound, accepted)
