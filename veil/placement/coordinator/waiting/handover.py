"""Hands the pauses of waiting replicas to the next term's coordinator, which would otherwise begin with the shortest."""

from collections.abc import Callable

from msgspec import structs

from veil.placement.coordinator.backlog import Backlog, BacklogEntry, Pause
from veil.placement.coordinator.conditions import Conditions, condition_of
from veil.placement.coordinator.waiting.credit import Credit
from veil.placement.effects import Effects
from veil.placement.local import Local
from veil.placement.rules.eligibility import anchored
from veil.placement.rules.ranking import shard_of
from veil.types import Generation, ObjectId, PeerId, ReplicaKey, Term
from veil.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus
from veil.wire.placement.waiting import StillWaiting

INHERITED_PAUSES_MAX = 4
"""How many of the longest pauses a coordinator accepts from its predecessor, which may lie to hold a replica up."""

OWED_PAUSES_MAX = 12
"""How many of the longest pauses' debt it accepts: a little more than a replica may owe."""

HEARD_LEASES = 2
"""For how many leases around the change of a term a predecessor's word counts."""


class Handover:
    """Tells successors what waits, and adopts what predecessors tell. ``setting`` is as in :class:`Backlog`."""

    def __init__(self, local: Local, backlog: Backlog, conditions: Conditions, setting: Callable[[ReplicaKey], object]) -> None:
        self.local = local
        self._backlog = backlog
        self._conditions = conditions
        self._setting = setting
        self._term = local.ranking.term()
        self._heard: dict[ReplicaKey, tuple[StillWaiting, float]] = {}
        """What was told of replicas that are not wanted here yet, and when."""

    def view_changed(self) -> Effects:
        """Tells the new coordinators once a term has ended."""
        ended, self._term = self._term, self.local.ranking.term()
        if ended == self._term:
            return []
        alike: dict[StillWaiting, list[int]] = {}
        for entry in self._backlog.entries():
            if entry.pause is not None:
                alike.setdefault(self._told(entry, entry.pause, ended), []).append(entry.wanted.replica)
        effects: Effects = []
        for told, replicas in alike.items():
            shard = shard_of(ObjectId(told.object_id))
            ranks = self.local.ranking.coordinators(shard, self._term)
            successors = [peer for peer in ranks if peer != self.local.peer and self.local.may_act(peer, shard, self._term)]
            effects += [self.local.send(peer, structs.replace(told, replicas=tuple(replicas))) for peer in successors]
        return effects

    def _told(self, entry: BacklogEntry, pause: Pause, term: Term) -> StillWaiting:
        key, now = entry.wanted.key, self.local.now()
        reason, message = self._conditions.of(key)
        return StillWaiting(
            term=term,
            object_id=key.object_id,
            generation=key.generation,
            replicas=(0,),
            status=InstanceStatus(phase="Pending", reason=reason, message=message[:REASON_MAX_CHARS]),
            attempts=entry.attempts,
            optimistic=entry.optimistic,
            due_in_s=int(max(0.0, entry.due_s - now)),
            earliest_in_s=int(max(0.0, pause.earliest_s - now)),
            owed_s=int(max(0.0, pause.credit.paid_s - now)),
        )

    def on_still_waiting(self, sender: PeerId, told: StillWaiting) -> None:
        """Takes the word of the node that acted in the last term, or in the present one if this node's view is behind."""
        object_id, term = ObjectId(told.object_id), self.local.ranking.term()
        is_recent = told.term == term - 1 and self.local.term_age_s() < HEARD_LEASES * self.local.settings.lease_s
        if (is_recent or told.term == term) and self.local.may_act(sender, shard_of(object_id), Term(told.term)):
            keys = [ReplicaKey(object_id, Generation(told.generation), replica) for replica in told.replicas]
            self._heard |= dict.fromkeys(keys if anchored(self.local.view, object_id) else (), (told, self.local.now()))

    def tick(self) -> Effects:
        """Adopts what was told of replicas that are wanted here by now, and shows why they wait."""
        effects: Effects = []
        for key, (told, heard_s) in list(self._heard.items()):
            entry = self._backlog.get(key) if told.term < self.local.ranking.term() else None
            if entry is not None:
                self._adopt(entry, told, heard_s)
                reason, message = condition_of(told.status.reason), told.status.message
                effects += self._conditions.show(key, reason, message)
            if entry is not None or self.local.now() > heard_s + HEARD_LEASES * self.local.settings.lease_s:
                del self._heard[key]
        return effects

    def _adopt(self, entry: BacklogEntry, told: StillWaiting, heard_s: float) -> None:
        """What this node has spent on the replica meanwhile is added to what it owes."""
        longest_s = self.local.settings.waiting_max_s
        due_s = heard_s + min(told.due_in_s, INHERITED_PAUSES_MAX * longest_s)
        own_s = max(0.0, entry.pause.credit.paid_s - heard_s) if entry.pause is not None else 0.0
        credit = Credit(heard_s + min(told.owed_s, OWED_PAUSES_MAX * longest_s) + own_s)
        pause = Pause(credit, earliest_s=min(due_s, heard_s + told.earliest_in_s))
        self._backlog.inherit(entry, pause, due_s=due_s, attempts=told.attempts, optimistic=told.optimistic)
        entry.setting = self._setting(entry.wanted.key)
