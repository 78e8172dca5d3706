"""A committee member admits as many rounds as the committee decides in time, and gives coordinators their turns.

All members hear the same queues and follow the same rule, and a coordinator needs as many admissions as it takes members to
decrypt. So no single member can hold a round back, change the order or flood the committee. The measure is how long rounds stay
undecided, which is the pace of the slowest member. A round that fails ends early, so a member never counts on a faster pace
than that of its own evaluator.

A coordinator's report of its queue is not checked. A round that it does not have, or keeps open, counts only for a while, and one
that it opens out of turn is still shed before it is evaluated (:mod:`veil.secrecy.placement.committee.evaluations`).
Organisations take turns, so more nodes give a liar no more of that.

- A member admits as many rounds at once as stay undecided for at most half of ``release_s``. With a silent member, rounds wait it
  out side by side, at the full rate.
- A round counts against the others for three times as long as those of other organisations take. Of an organisation's rounds out
  of turn, only the first counts. Where several rounds are admitted at once, one organisation never keeps all others out.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from statistics import median_high

from veil.base.types import SHARDS, Address, PeerId, Shard, Term
from veil.model.wire.placement.admission import QUEUES_MAX, RoundAdmission, RoundQueue
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import ROUNDS_AT_ONCE, WAIT_SHARE
from veil.secrecy.placement.turns import Turns

ROUNDS_PER_QUORUM_MAX = 4
"""How many rounds are admitted at once for each quorum that the committee can form. More only make inputs older."""

OVERDUE_FACTOR = 3
"""A round no longer counts once it has taken this many times as long as those of other organisations."""


@dataclass(slots=True)
class _Queue:
    """Holds one coordinator's queue, as it has reported it. Times are monotonic."""

    organisation: Address
    number: int = -1
    waiting: int = 0
    heard_s: float = 0.0
    stated: tuple[bytes, ...] = ()
    rounds: dict[bytes, float] = field(default_factory=dict)
    """When each of its undecided rounds was first stated, of those that count."""
    admitted_s: float | None = None
    """When this member admitted its next round; None if it has not."""
    took_s: float | None = None
    """How long its last round was undecided."""


class Admissions:
    """Answers RoundQueue messages."""

    def __init__(self, local: Local, evaluation_s: Callable[[], float]) -> None:
        self.local = local
        self._evaluation_s = evaluation_s
        self._queues: dict[PeerId, _Queue] = {}
        self._turns: Turns[PeerId] = Turns()
        self._organisations: Turns[Address] = Turns()
        self._out_of_turn: set[Address] = set()
        """The organisations whose last round lacked this member's admission. A single one may be a race between members."""
        self._at_once = 1

    def on_queue(self, sender: PeerId, report: RoundQueue) -> Effects:
        """Records a coordinator's queue, unless a later report has come already."""
        row = self.local.view.nodes().by_peer.get(sender)
        if self.local.peer not in self.local.committee() or row is None or not self._is_coordinator(sender):
            return []
        queue = self._queues.setdefault(sender, _Queue(row.organisation))
        now = self.local.now()
        if report.number <= queue.number:
            return []
        for round in [round for round in queue.rounds if round not in report.rounds]:
            queue.took_s = now - queue.rounds[round]
            if queue.took_s <= self._overdue_s(queue):
                self._adjust_at_once(queue.took_s)
            del queue.rounds[round]
        for round in sorted(set(report.rounds).difference(queue.stated)):
            self._note_opening(sender, round)
        queue.number = report.number
        queue.stated = report.rounds
        queue.waiting = report.waiting
        queue.heard_s = now
        if not report.waiting and queue.admitted_s is not None:
            self._end_turn(sender)
        return self._answers({*self._admit(), *([sender] if report.waiting else [])})

    def _note_opening(self, coordinator: PeerId, round: bytes) -> None:
        queue = self._queues[coordinator]
        if queue.admitted_s is not None or queue.organisation not in self._out_of_turn:
            queue.rounds[round] = self.local.now()
        (self._out_of_turn.add if queue.admitted_s is None else self._out_of_turn.discard)(queue.organisation)
        self._end_turn(coordinator)

    def _end_turn(self, coordinator: PeerId) -> None:
        """Moves the coordinator and its organisation to the back, whether or not it has used its admission."""
        queue = self._queues[coordinator]
        queue.admitted_s = None
        self._turns.take(coordinator)
        self._organisations.take(queue.organisation)

    def tick(self) -> Effects:
        """Forgets coordinators that have fallen silent, and admits the next one where a round or an admission is overdue."""
        since_s = self.local.now() - self.local.settings.release_s
        for peer in [peer for peer, queue in self._queues.items() if queue.heard_s <= since_s]:
            if self._queues[peer].admitted_s is not None:
                self._end_turn(peer)
            del self._queues[peer]
        if not self._queues:
            self._at_once = min(self._at_once, ROUNDS_AT_ONCE)
        return self._answers(self._admit())

    def _is_coordinator(self, peer: PeerId) -> bool:
        ranking = self.local.ranking
        terms = [Term(term) for term in (ranking.term(), ranking.term() - 1, ranking.term() + 1) if term >= 0]
        return peer in self._queues or any(
            ranking.may_coordinate(peer, Shard(shard), term) for term in terms for shard in range(SHARDS)
        )

    def _adjust_at_once(self, took_s: float) -> None:
        """Admits one round more at once if each would still be decided in time, and one less if this one was not."""
        in_time_s = WAIT_SHARE * self.local.settings.release_s
        if took_s > in_time_s:
            self._at_once = max(1, self._at_once - 1)
        elif self._loads().total() >= self._at_once and took_s * (self._at_once + 1) <= in_time_s * self._at_once:
            self._at_once += 1
        self._at_once = min(self._at_once, self._at_once_max(in_time_s))

    def _at_once_max(self, in_time_s: float) -> int:
        epoch = self.local.epoch.key_epoch if self.local.epoch is not None else None
        quorums = len(epoch.committee) // (epoch.threshold + 1) if epoch is not None else 1
        each_s = max(self._evaluation_s(), in_time_s / ROUNDS_PER_QUORUM_MAX)
        return max(1, int(in_time_s / each_s)) * max(1, quorums)

    def _admit(self) -> set[PeerId]:
        """Admits the coordinators whose turn it is, and returns them."""
        admitted: set[PeerId] = set()
        for peer in self._order():
            if self._queues[peer].admitted_s is not None:
                continue
            if self._is_full_for(self._queues[peer].organisation):
                break
            self._queues[peer].admitted_s = self.local.now()
            admitted.add(peer)
        return admitted

    def _order(self) -> list[PeerId]:
        """Returns the coordinators that wait: organisations in turn, and of each the one that was served longest ago."""
        waiting = self._turns.order(sorted(peer for peer, queue in self._queues.items() if queue.waiting), lambda peer: peer)
        return self._organisations.order(waiting, lambda peer: self._queues[peer].organisation)

    def _is_full_for(self, organisation: Address) -> bool:
        """True if ``organisation`` has to wait. If several rounds may run at once, one other organisation cannot block it."""
        loads = self._loads()
        is_one_other = self._at_once > 1 and len(loads) == 1 and organisation not in loads
        return loads.total() >= self._at_once and not is_one_other

    def _loads(self) -> Counter[Address]:
        """Counts each organisation's undecided rounds, and admissions that are about to be used.

        An unused one counts only briefly: the members may each have admitted another coordinator, and then agree on the next.
        """
        now = self.local.now()
        loads = Counter[Address]()
        for queue in self._queues.values():
            loads[queue.organisation] += sum(now < since_s + self._overdue_s(queue) for since_s in queue.rounds.values())
            loads[queue.organisation] += (
                queue.admitted_s is not None and now < queue.admitted_s + self.local.settings.commit_s / 2
            )
        return +loads

    def _overdue_s(self, queue: _Queue) -> float:
        """Returns how long the queue's rounds count as load, from the median duration of other organisations' rounds."""
        settings = self.local.settings
        others = {other.organisation: other.took_s for other in self._queues.values() if other.took_s is not None}
        others.pop(queue.organisation, None)
        usual_s = median_high(others.values()) if others else settings.release_s
        return settings.commit_s + min(settings.release_s, OVERDUE_FACTOR * max(usual_s, self._evaluation_s()))

    def _answers(self, peers: set[PeerId]) -> Effects:
        order = self._order() if peers else []
        effects = Effects()
        counts = [self._queues[peer].waiting for peer in order]
        for peer in sorted(peers):
            queue = self._queues[peer]
            place = order.index(peer)
            before = tuple(counts[:place][:QUEUES_MAX])
            after = tuple(counts[place + 1 :][:QUEUES_MAX])
            answer = RoundAdmission(number=queue.number, admitted=queue.admitted_s is not None, before=before, after=after)
            effects.append(self.local.send(peer, answer))
        return effects
