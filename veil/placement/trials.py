"""Keeps the answers to trials, and passes them among each trial's coordinators and home nodes.

Each of these nodes that has the answer repeats it to the others for as long as the chain has the trial. So the answer reaches a
home node that was away, and a new coordinator hears it instead of asking again. The first answer that a node hears stays.
"""

from dataclasses import dataclass

from veil.placement import reasons
from veil.placement.effects import Effects, Send
from veil.placement.local import Local
from veil.placement.ports import ReportPort
from veil.placement.rules.eligibility import anchored
from veil.placement.rules.ranking import shard_of
from veil.types import Generation, ObjectId, PeerId
from veil.wire.placement.groups import TrialAnswer
from veil.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus

REPEATS_PER_LEASE = 4
"""How often an answer is repeated within the lease for which a new coordinator listens."""


@dataclass(slots=True)
class _Known:
    """Holds an answer, and when it is repeated next (monotonic)."""

    answer: TrialAnswer
    due_s: float


class TrialAnswers:
    """Holds the answers to the trials that this node coordinates, or whose home it is."""

    def __init__(self, local: Local, reports: ReportPort) -> None:
        self.local = local
        self._reports = reports
        self._known: dict[tuple[ObjectId, Generation], _Known] = {}

    def has(self, object_id: ObjectId, generation: Generation) -> bool:
        """True if the trial is answered."""
        return (object_id, generation) in self._known

    def give(self, answer: TrialAnswer) -> Effects:
        """Takes the answer that this node has found as coordinator, and sends it."""
        self._known.setdefault(_template_of(answer), _Known(answer, self.local.now()))
        return self.tick()

    def on_answer(self, sender: PeerId, answer: TrialAnswer) -> Effects:
        """Takes the answer from another of the trial's coordinators and home nodes."""
        parties, of = self._parties(answer), _template_of(answer)
        if of not in self._known and sender in parties and self.local.peer in parties:
            self._known[of] = _Known(answer, self.local.now() + self.local.settings.renew_s)
            self._show(answer)
        return []

    def tick(self) -> Effects:
        """Repeats the answers that are due, and forgets those of trials that are gone or no affair of this node any more."""
        now, effects = self.local.now(), Effects()
        for of, known in [(of, known) for of, known in self._known.items() if now >= known.due_s]:
            known.due_s = now + self.local.settings.lease_s / REPEATS_PER_LEASE
            parties, signed = self._parties(known.answer), self.local.sign(known.answer)
            effects += [Send(peer, signed) for peer in parties if peer != self.local.peer]
            if self.local.peer in parties:
                self._show(known.answer)
            else:
                del self._known[of]
        return effects

    def _parties(self, answer: TrialAnswer) -> list[PeerId]:
        """Returns the nodes that are to know the answer; none if the chain has no such trial, or asks for more replicas."""
        object_id, generation = _template_of(answer)
        found, ranking = anchored(self.local.view, object_id), self.local.ranking
        if found is None or found.generation != generation or not found.envelope.trial:
            return []
        if found.envelope.replicas > answer.replicas:
            return []
        coordinators = ranking.coordinators(shard_of(object_id), ranking.term())
        return list(dict.fromkeys([*coordinators, *self.local.view.homes(object_id)]))

    def _show(self, answer: TrialAnswer) -> None:
        """Shows the answer as the state of all replicas in one step; :mod:`veil.rollout.trial` reads it from there."""
        why = f"{answer.reason}: {answer.message}"[:REASON_MAX_CHARS]
        found = InstanceStatus(phase="Pending", reason=reasons.PLACE_FOUND, observed_s=answer.at_s)
        lacking = InstanceStatus(phase="Pending", reason=reasons.NO_PLACE_FOUND, message=why, observed_s=answer.at_s)
        for replica in range(answer.replicas):
            self._reports.report(*_template_of(answer), replica, found if replica < answer.places else lacking)


def _template_of(answer: TrialAnswer) -> tuple[ObjectId, Generation]:
    return ObjectId(answer.object_id), Generation(answer.generation)
