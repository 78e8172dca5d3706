"""A coordinator queues at the committee for each round (:mod:`veil.secrecy.placement.committee.admissions`).

It tells all members which rounds it has open and how many workloads wait. It opens a round only once admitted, so it spends no
pad while it queues. One that states rounds which it does not have delays a placement in a quiet cluster by ``commit_s`` +
``release_s``, and stops none.
"""

from collections.abc import Collection
from statistics import median_low

from veil.base.types import PeerId, RoundId
from veil.model.wire import compatibility
from veil.model.wire.placement.admission import ROUNDS_STATED_MAX, RoundAdmission, RoundQueue
from veil.secrecy.placement.effects import Effects, Send
from veil.secrecy.placement.local import Local


class CommitteeQueue:
    """Keeps the members informed, and holds their answers about this coordinator's next round."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._report = RoundQueue(number=0, rounds=(), waiting=0)
        self._reported_s = float("-inf")
        self._first_number: int | None = None
        """The number of the first message that asked for the next round; None while none has."""
        self._asked_s = 0.0
        self._answers: dict[PeerId, RoundAdmission] = {}

    @property
    def is_admitted(self) -> bool:
        """True if the next round may be opened. Below the least version 0.8.0 members admit nothing, and shed load instead."""
        if not compatibility.ROUND_ADMISSION.is_in(self.local.view.policy().least_version):
            return True
        return self._are_enough([peer for peer, answer in self._answers.items() if answer.admitted])

    @property
    def is_deferred(self) -> bool:
        """True if the members have answered that other rounds come first."""
        return self._are_enough([peer for peer, answer in self._answers.items() if not answer.admitted])

    @property
    def is_unanswered(self) -> bool:
        """True if too few members have answered for as long as a round may take."""
        is_long = self._first_number is not None and self.local.now() > self._asked_s + self.local.settings.release_s
        return is_long and not self._are_enough(self._answers)

    @property
    def is_waiting(self) -> bool:
        """True if nothing can be opened before an answer comes or the members are told again."""
        return self._first_number is not None and not self.is_admitted and not self._is_due

    def _are_enough(self, members: Collection[PeerId]) -> bool:
        epoch = self.local.epoch.key_epoch if self.local.epoch is not None else None
        return epoch is not None and len(set(members).intersection(epoch.committee)) >= epoch.threshold

    @property
    def _is_due(self) -> bool:
        return self.local.now() >= self._reported_s + self.local.settings.commit_s

    def use_admission(self) -> None:
        """Notes that the round is open. The next one needs admissions of its own."""
        self._first_number = None
        self._answers = {}

    def report(self, rounds: Collection[RoundId], waiting: int | None) -> Effects:
        """Tells the members of a change, and repeats it while there is anything to do. ``waiting`` is None for "as before"."""
        parts = self.local.epoch
        before = self._report
        if parts is None or not compatibility.ROUND_ADMISSION.is_in(self.local.view.policy().least_version):
            return []
        stated = tuple(sorted(rounds))[:ROUNDS_STATED_MAX]
        waiting = before.waiting if waiting is None else waiting
        has_changed = stated != before.rounds or bool(waiting) != (self._first_number is not None)
        if not has_changed and not (self._is_due and (stated or waiting)):
            return []
        number = max(before.number + 1, int(1000 * self.local.clock.now_s()))
        self._report = RoundQueue(number=number, rounds=stated, waiting=waiting)
        self._reported_s = self.local.now()
        if not waiting:
            self.use_admission()
        elif self._first_number is None:
            self._asked_s = self.local.now()
            self._first_number = number
        signed = self.local.sign(self._report)
        return [Send(PeerId(peer), signed) for peer in parts.key_epoch.committee]

    def on_admission(self, sender: PeerId, answer: RoundAdmission) -> None:
        """Records a member's answer about the next round. An admission stands, even if an older answer arrives after it."""
        previous = self._answers.get(sender)
        is_current = self._first_number is not None and answer.number >= self._first_number and sender in self.local.committee()
        if is_current and (previous is None or not previous.admitted):
            self._answers[sender] = answer

    def ahead_of(self, place: int) -> int:
        """Returns how many workloads get a round before the one at ``place`` here (from 0), by the median of the answers."""
        others = [
            sum(min(count, place + 1) for count in answer.before) + sum(min(count, place) for count in answer.after)
            for answer in self._answers.values()
        ]
        return place + median_low(others or [0])
