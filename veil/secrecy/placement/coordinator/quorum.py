"""Tracks the quorum of one round: which members to ask for partial decryptions, which to wait for, and what has come.

One member more than the threshold is asked where that many are alive, so that a wrong partial shows. If one does not answer,
evaluates differently or lies, the quorum is enlarged once, by one member; after that, what is there decides. A member never makes
partials for a third quorum, so none is ever formed.

A busy member says so at once. If too few others are left, the round ends before any member works for it. Otherwise the others go
on, and the busy member is asked once more when the first of them has evaluated: by then its own queue is shorter, too.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from veil.base.types import ObjectId, PeerId
from veil.model.wire.codec import sha256
from veil.model.wire.placement.rounds import Partial
from veil.model.wire.signed import Signed
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts


class MemberOrder:
    """Says in which order a coordinator asks the committee's members, by what its earlier rounds have shown of them."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self.liars: set[tuple[int, int]] = set()
        """Epoch and index of the members whose partials were shown to be wrong."""
        self._silent: frozenset[int] = frozenset()

    def note_end(self, epoch: int, *, silent: Iterable[int], liars: Iterable[int]) -> None:
        self._silent = frozenset(silent)
        self.liars |= {(epoch, member) for member in liars}

    def in_order(self, parts: EpochParts, object_id: ObjectId) -> list[int]:
        """Returns the live members' indexes in the order of asking: this node, prompt members, silent ones, then liars.

        Each workload has its own order, which spreads the work over a large committee. The order is the same in each of its
        rounds, because members confirm only what they saw of the round before.
        """
        epoch = parts.key_epoch.epoch
        committee = [PeerId(peer) for peer in parts.key_epoch.committee]
        alive = [
            index
            for index, peer in enumerate(committee, start=1)
            if (parts.decryptor is not None if peer == self.local.peer else not self.local.is_gone(peer))
        ]
        return sorted(
            alive,
            key=lambda index: (
                (epoch, index) in self.liars,
                index in self._silent,
                committee[index - 1] != self.local.peer,
                sha256(object_id + committee[index - 1]),
            ),
        )


@dataclass(frozen=True, slots=True)
class MemberAnswer:
    """Holds one member's answer: its partials, as signed, and either the result that they decrypt or the candidates' boxes."""

    partial: Partial
    signed: Signed
    result: bytes = b""
    boxes: tuple[bytes, ...] = ()


@dataclass(slots=True)
class Quorum:
    """Collects the answers of one quorum; ``members`` are those alive, 1-based, in the order in which they are asked."""

    threshold: int
    members: Sequence[int]
    asked: tuple[int, ...] = ()
    enlarged: bool = False
    _answers: dict[int, MemberAnswer] = field(default_factory=dict)
    _withheld: set[int] = field(default_factory=set)
    _busy: set[int] = field(default_factory=set)
    """Members that withheld because they were busy; in time they may answer."""
    _asked_twice: set[int] = field(default_factory=set)

    @property
    def askable(self) -> tuple[int, ...]:
        """Returns all members that the first quorum or the enlarged one may consist of."""
        return tuple(self.members[: self.threshold + 2])

    def begin(self) -> bool:
        """Chooses the first quorum. False when there are too few members."""
        self.asked = tuple(sorted(self.members[: self.threshold + 1]))
        return len(self.asked) >= self.threshold

    @property
    def may_enlarge(self) -> bool:
        """True if the quorum is the first one, and another member is alive."""
        return not self.enlarged and len(self.members) > len(self.asked)

    def enlarge(self) -> bool:
        """Adds one member and forgets all answers. False if the quorum was enlarged before, or no other member is alive."""
        if not self.may_enlarge:
            return False
        others = [member for member in self.members if member not in self.asked]
        self.asked = tuple(sorted((*self.asked, others[0])))
        self.enlarged = True
        self._answers.clear()
        self._withheld.clear()
        self._busy.clear()
        return True

    def add_answer(self, answer: MemberAnswer) -> bool:
        """Records a member's answer; returns False for one that was not asked for."""
        partial = answer.partial
        if partial.members != self.asked or partial.member not in self.asked:
            return False
        self._answers[partial.member] = answer
        return True

    def withhold(self, member: int, *, busy: bool = False) -> bool:
        """Notes that a member withholds; returns False for one that was not asked. ``busy``: it has too much to do."""
        if member in self.asked:
            self._withheld.add(member)
            if busy:
                self._busy.add(member)
        return member in self.asked

    @property
    def is_too_busy(self) -> bool:
        """True if so many members are busy that the others cannot decrypt."""
        return len(self.asked) - len(self._busy) < self.threshold

    @property
    def awaits_busy_member(self) -> bool:
        """True if a member that was busy is waited for: it has one more evaluation before it."""
        return bool(self._asked_twice & self.missing)

    def ask_twice(self) -> set[int]:
        """Returns the busy members to ask again, now that another member has evaluated. Each is asked again only once."""
        again = self._busy - self._asked_twice if self._answers else set()
        self._asked_twice |= again
        self._busy -= again
        self._withheld -= again
        return again

    def discard(self, member: int) -> None:
        """Discards a member's answer, as if it had withheld."""
        self._answers.pop(member, None)
        self._withheld.add(member)

    @property
    def missing(self) -> set[int]:
        """Returns the members that were asked and have not answered yet."""
        return set(self.asked) - set(self._answers) - self._withheld

    @property
    def agreeing(self) -> dict[int, MemberAnswer]:
        """Returns the largest set of members whose evaluations are the same, bit for bit."""
        by_evaluation: dict[bytes, dict[int, MemberAnswer]] = {}
        for member in sorted(self._answers):
            answer = self._answers[member]
            by_evaluation.setdefault(answer.partial.evaluation, {})[member] = answer
        return max(by_evaluation.values(), key=len, default={})

    @property
    def can_decrypt(self) -> bool:
        """True if the members that agree can decrypt."""
        return len(self.agreeing) >= self.threshold

    @property
    def is_unanimous(self) -> bool:
        """True if all members that were asked agree."""
        return len(self.agreeing) == len(self.asked)

    @property
    def differing(self) -> set[int]:
        """Returns members whose evaluation is not that of the largest set."""
        return set(self._answers) - set(self.agreeing)
