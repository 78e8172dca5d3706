"""Committee members see for themselves that another member is silent, so that a round can go on without it.

If only a threshold of members decrypts a decision, any one of them can choose its result. So the coordinator's claim that the
other members do not answer counts for nothing. Each member that has released its partial passes the request on to them, and signs
``Silent`` only if they do not answer it either.

A member that gets such a request always answers in time, whatever the coordinator has done to it: with its partial, with its
refusal, or with an empty answer while it works. It stays silent only while its evaluator hangs.
"""

from dataclasses import dataclass

from veil.base.types import PeerId, RoundId
from veil.model.wire.placement.rounds import Passed, ReleaseRequest
from veil.model.wire.placement.silence import Answered, Silent, UnansweredRequest
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement.committee.member import CommitteeMember
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.messages import read_opening


@dataclass(frozen=True, slots=True)
class _PassedOn:
    """Holds a request that this member has passed on, and what it signs if no answer comes by ``until_s`` (monotonic)."""

    coordinator: PeerId
    statement: Silent
    until_s: float


class Relays:
    """Passes requests on to silent members, and answers the requests that other members pass on."""

    def __init__(self, local: Local, member: CommitteeMember) -> None:
        self.local = local
        self._member = member
        self._passed: dict[tuple[RoundId, PeerId], _PassedOn] = {}
        self._owed: dict[tuple[RoundId, PeerId], float] = {}
        """When each member that waits for this one's answer has passed its request on."""

    def on_unanswered(self, sender: PeerId, unanswered: UnansweredRequest) -> Effects:
        """Passes on a request that this member has released its partial for. Raises SignatureInvalid, WireInvalid."""
        request = open_signed(unanswered.request, self.local.cluster, ReleaseRequest, by=sender)
        opened = read_opening(request.open, self.local.cluster, by=sender)
        round = RoundId(opened.round)
        parts = self.local.parts_of(opened.epoch)
        entry = self._member.request_of(round)
        if parts is None or entry is None or not entry.released or entry.request.members != request.members:
            return []
        effects: Effects = []
        until_s = self.local.now() + self.local.settings.silence_s
        for member in sorted(set(unanswered.members).intersection(request.members)):
            peer = PeerId(parts.key_epoch.committee[member - 1])
            if peer != self.local.peer and (round, peer) not in self._passed:
                self._passed[round, peer] = _PassedOn(sender, Silent(round=round, epoch=opened.epoch, member=member), until_s)
                effects.append(self.local.send(peer, Passed(message=unanswered.request)))
        return effects

    def on_passed(self, forwarder: PeerId, request: ReleaseRequest, signed: Signed) -> Effects:
        """Works on a request as if its coordinator had sent it. Raises SignatureInvalid, WireInvalid."""
        if forwarder not in self.local.committee():
            return []
        round = RoundId(read_opening(request.open, self.local.cluster).round)
        self._owed.setdefault((round, forwarder), self.local.now())
        entry = self._member.request_of(round)
        is_new = entry is None or entry.request.members != request.members
        return (self._member.on_release_request(PeerId(signed.signer), request) if is_new else []) + self.tick()

    def on_answered(self, sender: PeerId, answered: Answered) -> Effects:
        """Notes that a member is not silent, and passes its answer on to the coordinator."""
        passed = self._passed.pop((RoundId(answered.round), sender), None)
        if passed is None or answered.answer is None or answered.answer.signer != sender:
            return []
        return [self.local.send(passed.coordinator, Passed(message=answered.answer))]

    def tick(self) -> Effects:
        """Gives the answers that are due, and names the members that have not answered in time."""
        effects: Effects = []
        for (round, peer), asked_s in list(self._owed.items()):
            if (answer := self._answer(round, asked_s)) is not None:
                effects.append(self.local.send(peer, answer))
            if answer is not None or self.local.now() > asked_s + self.local.settings.silence_s:
                del self._owed[round, peer]
        for key in [key for key, passed in self._passed.items() if self.local.now() >= passed.until_s]:
            passed = self._passed.pop(key)
            effects.append(self.local.send(passed.coordinator, passed.statement))
        return effects

    def _answer(self, round: RoundId, asked_s: float) -> Answered | None:
        """Returns this member's answer once it has one, and an empty one when half of the other's patience is over."""
        entry = self._member.request_of(round)
        half_s = self.local.settings.silence_s / 2
        if entry is not None and entry.answer is not None:
            return Answered(round=round, answer=entry.answer.message)
        hangs = self._member.evaluates_for_s > half_s
        return Answered(round=round) if self.local.now() >= asked_s + half_s and not hangs else None
