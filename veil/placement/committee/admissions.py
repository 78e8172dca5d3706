"""A committee member admits as many rounds as the committee decides in time, and gives coordinators their turns.

All members hear the same queues and follow the same rule, and a coordinator needs as many admissions as it takes members to
decrypt. So no single member can hold a round back, change the order or flood the committee. The measure is how long rounds stay
undecided, which is the pace of the slowest member.

A coordinator's word is not checked. A round that it does not have, or keeps open, counts only for a while, and one that it opens
out of turn is still shed before it is evaluated (:mod:`veil.placement.committee.evaluations`).
"""

from dataclasses import dataclass, field
from statistics import median

from veil.placement.effects import Effects
from veil.placement.local import Local
from veil.placement.settings import ROUNDS_AT_ONCE, WAIT_SHARE
from veil.placement.turns import Turns
from veil.types import SHARDS, PeerId, Shard, Term
from veil.wire.placement.admission import QUEUES_MAX, RoundAdmission, RoundQueue

ROUNDS_PER_QUORUM_MAX = 4
"""How many rounds are admitted at once for each quorum that the committee can form. More only make inputs older."""

OVERDUE_FACTOR = 3
"""A round no longer counts once it has taken this many times as long as those of other coordinators."""


@dataclass(slots=True)
class _Queue:
    """Holds what one coordinator has said. Times are monotonic."""

    number: int = -1
    waiting: int = 0
    heard_s: float = 0.0
    rounds: dict[bytes, float] = field(default_factory=dict)
    """When each of its undecided rounds was first stated."""
    admitted_s: float | None = None
    """When this member admitted its next round; None if it has not."""
    out_of_turn: int = 0
    """How many rounds in a row it opened without this member's admission. One is a race with the other members."""
    took_s: float | None = None
    """How long its last round was undecided."""


class Admissions:
    """Answers RoundQueue messages."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._queues: dict[PeerId, _Queue] = {}
        self._turns: Turns[PeerId] = Turns()
        self._at_once = 1

    def on_queue(self, sender: PeerId, told: RoundQueue) -> Effects:
        """Takes a coordinator's queue, unless a later one has come already."""
        if self.local.peer not in self.local.committee() or not self._is_coordinator(sender):
            return []
        queue, now = self._queues.setdefault(sender, _Queue()), self.local.now()
        if told.number <= queue.number:
            return []
        ended = [since_s for round, since_s in queue.rounds.items() if round not in told.rounds]
        for since_s in ended:
            queue.took_s = now - since_s
            self._adjust(queue.took_s)
        for _ in set(told.rounds) - queue.rounds.keys():
            queue.out_of_turn = 0 if queue.admitted_s is not None else queue.out_of_turn + 1
            queue.admitted_s = None
            self._turns.take(sender)
        queue.rounds = {round: queue.rounds.get(round, now) for round in told.rounds}
        queue.number, queue.waiting, queue.heard_s = told.number, told.waiting, now
        if not told.waiting:
            queue.admitted_s = None
        return self._answers({*self._admit(), *([sender] if told.waiting else [])})

    def tick(self) -> Effects:
        """Forgets coordinators that have fallen silent, and admits the next one where a round or an admission is overdue."""
        since_s = self.local.now() - self.local.settings.release_s
        self._queues = {peer: queue for peer, queue in self._queues.items() if queue.heard_s > since_s}
        if not self._queues:
            self._at_once = min(self._at_once, ROUNDS_AT_ONCE)
        return self._answers(self._admit())

    def _is_coordinator(self, peer: PeerId) -> bool:
        ranking = self.local.ranking
        terms = [Term(term) for term in (ranking.term(), ranking.term() - 1, ranking.term() + 1) if term >= 0]
        return peer in self._queues or any(
            ranking.may_coordinate(peer, Shard(shard), term) for term in terms for shard in range(SHARDS)
        )

    def _adjust(self, took_s: float) -> None:
        """Admits one round more at once if each would still be decided in time, and one less if this one was not."""
        in_time_s = WAIT_SHARE * self.local.settings.release_s
        if took_s > in_time_s:
            self._at_once = max(1, self._at_once - 1)
        elif self._load() >= self._at_once and took_s * (self._at_once + 1) <= in_time_s * self._at_once:
            self._at_once = min(self._at_once + 1, self._at_once_max())

    def _at_once_max(self) -> int:
        epoch = self.local.epoch.key_epoch if self.local.epoch is not None else None
        quorums = len(epoch.committee) // (epoch.threshold + 1) if epoch is not None else 1
        return ROUNDS_PER_QUORUM_MAX * max(1, quorums)

    def _admit(self) -> set[PeerId]:
        """Admits the coordinators whose turn it is, and returns them."""
        admitted: set[PeerId] = set()
        for peer in self._order():
            if self._queues[peer].admitted_s is not None:
                continue
            if self._load() >= self._at_once:
                break
            self._queues[peer].admitted_s = self.local.now()
            admitted.add(peer)
        return admitted

    def _order(self) -> list[PeerId]:
        """Returns the coordinators that wait, the one served longest ago first."""
        return self._turns.order(sorted(peer for peer, queue in self._queues.items() if queue.waiting), lambda peer: peer)

    def _load(self) -> int:
        """Counts undecided rounds, and admissions that are about to be used.

        An unused one counts only briefly: the members may each have admitted another coordinator, and then agree on the next.
        """
        now, load = self.local.now(), 0
        for peer, queue in self._queues.items():
            if queue.rounds and queue.out_of_turn <= 1:
                overdue_s = self._overdue_s(peer)
                load += sum(now < since_s + overdue_s for since_s in queue.rounds.values())
            load += queue.admitted_s is not None and now < queue.admitted_s + self.local.settings.commit_s / 2
        return load

    def _overdue_s(self, coordinator: PeerId) -> float:
        settings = self.local.settings
        others = [one.took_s for peer, one in self._queues.items() if peer != coordinator and one.took_s is not None]
        longest_s = settings.commit_s + settings.release_s
        return min(longest_s, settings.commit_s + OVERDUE_FACTOR * median(others)) if others else longest_s

    def _answers(self, peers: set[PeerId]) -> Effects:
        order, effects = self._order() if peers else [], Effects()
        counts = [self._queues[peer].waiting for peer in order]
        for peer in sorted(peers):
            queue, place = self._queues[peer], order.index(peer)
            before, after = tuple(counts[:place][:QUEUES_MAX]), tuple(counts[place + 1 :][:QUEUES_MAX])
            answer = RoundAdmission(number=queue.number, admitted=queue.admitted_s is not None, before=before, after=after)
            effects.append(self.local.send(peer, answer))
        return effects
