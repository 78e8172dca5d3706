"""Decides what a committee member evaluates next, and which rounds it turns away because they would be done too late.

An evaluation takes seconds and a coordinator waits for a limited time, so a queue that only grows ends in work for rounds that
were given up. Two rules prevent that. On arrival: a round is accepted if the rounds before it take no more than a part of its
coordinator's patience. In the queue: one that can no longer be done in time is refused at once, not when its turn comes.

The members of a quorum have to evaluate the same rounds, and tell each other nothing. They have the same ones before them, and
take them in an order that each can see for itself: coordinators in turn, of each coordinator's rounds the oldest first.
"""

from dataclasses import dataclass
from itertools import takewhile

from veil.base.types import PeerId, RoundId
from veil.secrecy.placement.effects import Evaluate
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.settings import WAIT_SHARE
from veil.secrecy.placement.turns import Turns


@dataclass(frozen=True, slots=True)
class QueuedRound:
    """Describes one round whose inputs are checked and that waits for its evaluation."""

    coordinator: PeerId
    expires_s: int
    """When the opening says that the round expires: by this all members see which of two rounds is older."""
    until_s: float
    """How long its coordinator waits (monotonic)."""
    evaluate: Evaluate


class EvaluationQueue:
    """Orders the evaluations, which run one at a time because the evaluator uses all cores."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._waiting: dict[RoundId, QueuedRound] = {}
        self._running: QueuedRound | None = None
        self._begun_s = 0.0
        self._took_s: dict[str, float] = {}
        """How long an evaluation took of late, by circuit."""
        self.usual_s = 0.0
        """How long an evaluation of the circuit that ran last usually takes."""
        self._turns: Turns[PeerId] = Turns()

    def add(self, queued: QueuedRound, *, force: bool = False) -> bool:
        """Queues a round. Returns False if it would wait too long, unless ``force`` is set.

        A round that is queued already stays, with its new deadline.
        """
        round = queued.evaluate.round
        if self._running is not None and self._running.evaluate.round == round:
            return True
        was_queued = round in self._waiting
        self._waiting[round] = queued
        if was_queued or force or self._wait_s(queued) <= self._longest_wait_s:
            return True
        del self._waiting[round]
        return False

    def drop(self, round: RoundId) -> None:
        """Drops a round that its coordinator no longer waits for. An evaluation that runs cannot be stopped."""
        self._waiting.pop(round, None)

    def drop_late(self) -> list[RoundId]:
        """Drops and returns the rounds that can no longer be evaluated in time."""
        done_s = self.local.now() + self._left_s
        late = []
        for queued in self._in_order():
            if done_s + self._expected_s(queued) > queued.until_s:
                late.append(queued.evaluate.round)
                del self._waiting[queued.evaluate.round]
            else:
                done_s += self._expected_s(queued)
        return late

    def begin(self) -> Evaluate | None:
        """Begins and returns the next evaluation; None while one runs, or none waits."""
        if self._running is not None or not self._waiting:
            return None
        queued = self._in_order()[0]
        del self._waiting[queued.evaluate.round]
        self._begun_s = self.local.now()
        self._running = queued
        self._turns.take(queued.coordinator)
        return queued.evaluate

    def note_end(self, round: RoundId) -> None:
        """Notes that the evaluator is free again. A second call for the same round changes nothing."""
        if self._running is None or self._running.evaluate.round != round:
            return
        circuit = self._running.evaluate.circuit
        took_s = self.local.now() - self._begun_s
        self.usual_s = (self._took_s.get(circuit, took_s) + took_s) / 2
        self._took_s[circuit] = self.usual_s
        self._running = None

    @property
    def running_s(self) -> float:
        """Returns how long the present evaluation has run; 0 if none does."""
        return 0.0 if self._running is None else self.local.now() - self._begun_s

    @property
    def _longest_wait_s(self) -> float:
        return WAIT_SHARE * self.local.settings.release_s

    def _expected_s(self, queued: QueuedRound) -> float:
        """Returns how long an evaluation should take. The cap keeps one stall of the machine from refusing all later rounds."""
        return min(self._took_s.get(queued.evaluate.circuit, 0.0), self._longest_wait_s)

    def _in_order(self) -> list[QueuedRound]:
        oldest_first = sorted(self._waiting.values(), key=lambda queued: (queued.expires_s, queued.evaluate.round))
        return self._turns.order(oldest_first, lambda queued: queued.coordinator)

    def _wait_s(self, queued: QueuedRound) -> float:
        """Returns how long it takes until ``queued`` can begin."""
        return self._left_s + sum(
            self._expected_s(other) for other in takewhile(lambda other: other is not queued, self._in_order())
        )

    @property
    def _left_s(self) -> float:
        """Returns how long the running evaluation is expected to go on."""
        if self._running is None:
            return 0.0
        return max(0.0, self._begun_s + self._expected_s(self._running) - self.local.now())
