"""A coordinator opens "none fits", hands each candidate its boxes, and collects the marks that candidates show.

"None fits" is the result's last bit. A *box* holds one member's partial decryption of a candidate's mark, sealed to that
candidate.

The coordinator learns which nodes showed a mark. It orders them by a secret of its own: committee members know the lot, which
orders the candidates in the circuit, and an order by the lot would tell them that the nodes before a winner are unmarked.

It waits for all answers, or for ``marks_s`` once it has a mark. It never sees the contents of a box.
"""

import logging
from collections.abc import Collection, Sequence
from dataclasses import replace

from veil.base.types import Digest, PeerId
from veil.errors import DecryptionDisputed, FheUnavailable, Untrusted
from veil.model.wire.codec import sha256
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkTranscript, ShownMark
from veil.model.wire.placement.rounds import transcript_root
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.offering import Offering
from veil.secrecy.placement.coordinator.offers import Handout, Offers
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.coordinator.proofs import ChoiceProof, MarkProof
from veil.secrecy.placement.coordinator.quorum import MemberAnswer
from veil.secrecy.placement.coordinator.readings import Answers, RoundQuestion, partials_of
from veil.secrecy.placement.effects import Effects, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.marks import check_mark

log = logging.getLogger(__name__)


class MarkReading:
    """Implements :class:`veil.secrecy.placement.coordinator.readings.Reading` for an epoch that seals its marks."""

    def __init__(self, local: Local, parts: EpochParts, question: RoundQuestion) -> None:
        self.local = local
        self._parts = parts
        self._question = question
        self._secret = local.random.bytes(32)
        self._answers: Answers = {}
        self._quorum: tuple[int, ...] = ()
        """The quorum whose boxes were handed out last."""
        self._evaluation = Digest(b"")
        self._silent: dict[PeerId, Send] = {}
        """The boxes that wait for an answer."""
        self._disputing: set[PeerId] = set()
        self._marks: dict[PeerId, MarkProof] = {}
        self._handed_s = 0.0
        self._sent_s = 0.0
        self.liars: set[int] = set()
        self.some_node_fits = False

    @property
    def waits(self) -> bool:
        """True for ``marks_s`` while a candidate is silent; for ``offer_s`` while no mark is shown, to save the decision."""
        limit_s = self.local.settings.marks_s if self._marks else self.local.settings.offer_s
        return bool(self._silent) and self.local.now() < self._handed_s + limit_s

    @property
    def disputed(self) -> bool:
        """True if any candidate disputes its boxes, even if enough marks were shown.

        Otherwise a member could spoil all boxes but one. It would pick that node if it is marked, and learn from the larger
        quorum that it is not.
        """
        return bool(self._disputing)

    def accepts(self, answer: MemberAnswer) -> bool:
        return len(answer.boxes) == len(self._question.committed)

    def open(self, quorum: tuple[int, ...], answers: Answers) -> Effects:
        """Opens "none fits" and hands out the boxes; those of an enlarged quorum go to the candidates that still need them."""
        evaluation = Digest(next(iter(answers.values())).partial.evaluation)
        if self._quorum and evaluation != self._evaluation:
            raise DecryptionDisputed("the enlarged quorum decrypted another result", hint="decide again")
        self._answers = answers
        self._evaluation = evaluation
        opened = self._parts.combiner.open_rows(quorum, partials_of(answers), 1)
        self.liars |= set(opened.liars)
        self.some_node_fits |= opened.bits == [0]
        if not self.some_node_fits:
            return []
        needing = {*self._silent, *self._disputing} if self._quorum else set(self._question.committed)
        self._quorum = quorum
        self._disputing = set()
        self._handed_s = self.local.now()
        self._sent_s = self._handed_s
        self._silent = {
            peer: self._send_boxes(peer, index) for index, peer in enumerate(self._question.committed) if peer in needing
        }
        return list(self._silent.values())

    def on_mark(self, signer: PeerId, answer: MarkAnswer) -> None:
        """Takes a candidate's first answer to its boxes. A mark of the first quorum also counts when it comes late."""
        current = answer.members == self._quorum
        if signer not in self._silent or not (current or answer.parts):
            return
        del self._silent[signer]
        if answer.disputed or (answer.parts and not self._take_mark(signer, answer)):
            self._disputing.add(signer)

    def tick(self) -> Effects:
        """Hands the boxes again to silent candidates, each time that half of ``marks_s`` has passed."""
        if not self.waits or self.local.now() < self._sent_s + self.local.settings.marks_s / 2:
            return []
        self._sent_s = self.local.now()
        return list(self._silent.values())

    def chosen_nodes(self) -> dict[PeerId, ChoiceProof]:
        return {peer: self._marks[peer] for peer in sorted(self._marks, key=lambda peer: sha256(self._secret + peer))}

    def offers(self, handout: Handout, replicas: Sequence[int]) -> Offers:
        return handout.offers(list(self.chosen_nodes()), replicas)

    def shortfall(self, offering: Offering) -> RoundFailure:
        """Returns why replicas are left. It excludes no node that refused, so the answers stay with the coordinator."""
        disputed = RoundFailure(reasons.DECRYPTION_DISPUTED, "candidates could not open their marks")
        failure = disputed if self._disputing and not self._marks else offering.refusal
        return replace(failure, answers=offering.offers.answers)

    def transcript(self, offered: Collection[PeerId]) -> MarkTranscript:
        return MarkTranscript(
            open=self._question.signed_open,
            inputs=self._question.signed_inputs,
            exclusions=self._question.signed_exclusions,
            evaluation=self._evaluation,
            partials=tuple(answer.signed for answer in self._answers.values()),
            shown=tuple(ShownMark(candidate=peer, parts=self._marks[peer].parts) for peer in sorted(offered)),
        )

    def _send_boxes(self, peer: PeerId, index: int) -> Send:
        question = self._question
        boxes = MarkBoxes(
            open=question.signed_open,
            members=self._quorum,
            evaluation=self._evaluation,
            transcript=transcript_root(question.signed_open, question.signed_inputs, self._evaluation),
            boxes=tuple(answer.boxes[index] for answer in self._answers.values()),
        )
        return self.local.send(peer, boxes)

    def _take_mark(self, signer: PeerId, answer: MarkAnswer) -> bool:
        """Keeps the mark if key holders will accept it; returns False otherwise."""
        question = self._question
        proof = MarkProof(question.signed_open, question.signed_inputs, (), answer.parts, self._evaluation)
        request = proof.key_request(signer, "resources")
        cannot_check = self.local.cannot_check(question.open.round)
        try:
            mark, members = check_mark(self.local.cluster, self._parts, question.open, request, cannot_check)
        except (Untrusted, FheUnavailable) as error:
            log.warning("round %s: a candidate showed no valid mark: %s", question.open.round.hex()[:8], error.message)
            return False
        self.liars |= set(mark.liars)
        self._marks[signer] = replace(proof, members=members, checked=mark.checked)
        return True
