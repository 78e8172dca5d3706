"""Asks the committee which of two endorsed claims to a replica is the holder's.

An endorsement does not expire, so a former holder can reach a node's gate before the present one does. The members hear
holders themselves, and know to which node they gave the replica last. Home nodes that guard a workload are asked in their
place.
"""

from dataclasses import dataclass, field

from veil.base.types import PeerId
from veil.model.wire.placement.holders import HolderConfirmed, HolderQuestion
from veil.model.wire.placement.rounds import Leaf
from veil.secrecy.placement.effects import Effects, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.rules.eligibility import guarding_homes

ANSWER_RENEWALS = 3
"""For how many ``renew_s`` the answers to one question count."""


@dataclass(slots=True)
class _Contest:
    question: HolderQuestion
    until_s: float
    is_sent: bool = False
    confirmed_by: set[bytes] = field(default_factory=set)


class Contests:
    def __init__(self, local: Local) -> None:
        self.local = local
        self._contests: dict[Leaf, _Contest] = {}

    def is_confirmed(self, leaf: Leaf) -> bool:
        """True if a threshold of the committee has just confirmed ``leaf``. The first call queues the question."""
        now = self.local.now()
        contest = self._contests.get(leaf)
        if contest is None or now >= contest.until_s:
            question = HolderQuestion(leaf=leaf, nonce=self.local.random.bytes(16))
            contest = _Contest(question, now + ANSWER_RENEWALS * self.local.settings.renew_s)
            self._contests[leaf] = contest
        if homes := guarding_homes(self.local.view, leaf.object_id):
            return not contest.confirmed_by.isdisjoint(homes)
        if self.local.epoch is None:
            return False
        epoch = self.local.epoch.key_epoch
        return len(contest.confirmed_by.intersection(epoch.committee)) >= epoch.threshold

    def on_confirmed(self, member: PeerId, answer: HolderConfirmed) -> None:
        contest = self._contests.get(answer.question.leaf)
        if contest is not None and contest.question == answer.question:
            contest.confirmed_by.add(member)

    def tick(self) -> Effects:
        """Sends the new questions, and forgets those that are over."""
        self._contests = {leaf: contest for leaf, contest in self._contests.items() if self.local.now() < contest.until_s}
        effects: Effects = []
        for contest in self._contests.values():
            if not contest.is_sent:
                question = self.local.sign(contest.question)
                contest.is_sent = True
                homes = guarding_homes(self.local.view, contest.question.leaf.object_id)
                effects += [Send(guard, question) for guard in homes or sorted(self.local.committee())]
        return effects
