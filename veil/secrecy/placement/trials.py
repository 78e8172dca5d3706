"""Keeps the answers to trials, and passes them among each trial's coordinators and home nodes.

Each of these nodes that has the answer repeats it to the others for as long as the chain has the trial. So the answer reaches a
home node that was away, and a new coordinator hears it instead of asking again. The first answer that a node hears stays.
"""

from dataclasses import dataclass

from veil.base.types import Generation, ObjectId, PeerId
from veil.model.wire.placement.groups import TrialAnswer
from veil.model.wire.placement.rounds import REASON_MAX_CHARS, InstanceStatus
from veil.secrecy.placement import reasons
from veil.secrecy.placement.effects import Effects, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import ReportPort
from veil.secrecy.placement.rules.eligibility import find_workload
from veil.secrecy.placement.rules.ranking import shard_of

REPEATS_PER_LEASE = 4
"""How often an answer is repeated within the lease for which a new coordinator listens."""


@dataclass(slots=True)
class _AnswerRecord:
    """Holds an answer, and when it is repeated next (monotonic)."""

    answer: TrialAnswer
    due_s: float


class TrialAnswers:
    """Holds the answers to the trials for which this node is a coordinator or a home node."""

    def __init__(self, local: Local, reports: ReportPort) -> None:
        self.local = local
        self._reports = reports
        self._answers: dict[tuple[ObjectId, Generation], _AnswerRecord] = {}

    def has(self, object_id: ObjectId, generation: Generation) -> bool:
        """True if the trial is answered."""
        return (object_id, generation) in self._answers

    def publish(self, answer: TrialAnswer) -> Effects:
        """Records the answer that this node has found as coordinator, and sends it."""
        self._answers.setdefault(_template_of(answer), _AnswerRecord(answer, self.local.now()))
        return self.tick()

    def on_answer(self, sender: PeerId, answer: TrialAnswer) -> Effects:
        """Records an answer from another coordinator or home node of the trial."""
        parties = self._parties(answer)
        template = _template_of(answer)
        if template not in self._answers and sender in parties and self.local.peer in parties:
            self._answers[template] = _AnswerRecord(answer, self.local.now() + self.local.settings.renew_s)
            self._show(answer)
        return []

    def tick(self) -> Effects:
        """Repeats the answers that are due, and forgets those of trials that are gone or no longer concern this node."""
        now = self.local.now()
        effects = Effects()
        for template, record in [(template, record) for template, record in self._answers.items() if now >= record.due_s]:
            record.due_s = now + self.local.settings.lease_s / REPEATS_PER_LEASE
            parties = self._parties(record.answer)
            signed = self.local.sign(record.answer)
            effects += [Send(peer, signed) for peer in parties if peer != self.local.peer]
            if self.local.peer in parties:
                self._show(record.answer)
            else:
                del self._answers[template]
        return effects

    def _parties(self, answer: TrialAnswer) -> list[PeerId]:
        """Returns the nodes that are to know the answer; none if the chain has no such trial, or asks for more replicas."""
        object_id, generation = _template_of(answer)
        workload = find_workload(self.local.view, object_id)
        ranking = self.local.ranking
        if workload is None or workload.generation != generation or not workload.envelope.trial:
            return []
        if workload.envelope.replicas > answer.replicas:
            return []
        coordinators = ranking.coordinators(shard_of(object_id), ranking.term())
        return list(dict.fromkeys([*coordinators, *self.local.view.homes(object_id)]))

    def _show(self, answer: TrialAnswer) -> None:
        """Shows the answer as the state of all replicas in one step; :mod:`veil.model.rollout.trial` reads it from there."""
        message = f"{answer.reason}: {answer.message}"[:REASON_MAX_CHARS]
        has_place = InstanceStatus(phase="Pending", reason=reasons.PLACE_FOUND, observed_s=answer.at_s)
        has_no_place = InstanceStatus(phase="Pending", reason=reasons.NO_PLACE_FOUND, message=message, observed_s=answer.at_s)
        for replica in range(answer.replicas):
            self._reports.report(*_template_of(answer), replica, has_place if replica < answer.places else has_no_place)


def _template_of(answer: TrialAnswer) -> tuple[ObjectId, Generation]:
    return ObjectId(answer.object_id), Generation(answer.generation)
