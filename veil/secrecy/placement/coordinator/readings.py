"""A coordinator reads from the answers of a quorum which nodes its round chose.

:class:`Reading` is what a round needs of that. :class:`WholeReading` opens the whole result. An epoch that seals its marks has
:class:`veil.secrecy.placement.coordinator.marks.MarkReading` instead.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from veil.base.types import PeerId
from veil.model.wire.codec import sha256
from veil.model.wire.placement.marks import MarkAnswer
from veil.model.wire.placement.rounds import Exclusion, Open, Transcript
from veil.model.wire.signed import Signed
from veil.secrecy.fhe.ports import Opened
from veil.secrecy.placement import reasons
from veil.secrecy.placement.coordinator.offering import Offering
from veil.secrecy.placement.coordinator.offers import Handout, Offers
from veil.secrecy.placement.coordinator.outcome import RoundFailure
from veil.secrecy.placement.coordinator.proofs import ChoiceProof, DecisionProof
from veil.secrecy.placement.coordinator.quorum import MemberAnswer
from veil.secrecy.placement.effects import Effects
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.decision import candidates_in_order
from veil.secrecy.placement.rules.draws import read_result

Answers = Mapping[int, MemberAnswer]
"""The answers that agree on one result, by member."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RoundQuestion:
    """Holds what a round puts before the committee, as its coordinator signed it."""

    open: Open
    signed_open: Signed
    signed_inputs: Signed
    signed_exclusions: Signed
    committed: tuple[PeerId, ...]
    """The candidates that committed, in the order of the inputs."""


class Reading(Protocol):
    """Finds the nodes that one round chose."""

    liars: set[int]
    """Committee members whose partials were shown to be wrong."""

    @property
    def some_node_fits(self) -> bool: ...

    @property
    def waits(self) -> bool:
        """True while candidates may still answer."""
        ...

    @property
    def disputed(self) -> bool:
        """True if a larger quorum may find further nodes."""
        ...

    def accepts(self, answer: MemberAnswer) -> bool:
        """True if a member's answer has the form of this epoch."""
        ...

    def open(self, quorum: tuple[int, ...], answers: Answers) -> Effects:
        """Opens what the coordinator may open. Raises what :meth:`veil.secrecy.fhe.ports.Combiner.open` raises."""
        ...

    def on_mark(self, signer: PeerId, answer: MarkAnswer) -> None: ...

    def tick(self) -> Effects: ...

    def chosen_nodes(self) -> dict[PeerId, ChoiceProof]:
        """Returns the chosen nodes in the order in which they get offers, each with its proof."""
        ...

    def offers(self, handout: Handout, replicas: Sequence[int]) -> Offers: ...

    def shortfall(self, offering: Offering) -> RoundFailure:
        """Says why replicas are left after the offers, and what the next round is to know of the nodes that refused."""
        ...

    def transcript(self, offered: Collection[PeerId]) -> Transcript:
        """Returns what is kept of the answers that were last opened, wrong partials included, after offers to these nodes."""
        ...


class WholeReading:
    """Implements Reading for an epoch whose results the coordinator opens whole. No candidate is waited for."""

    waits = False
    disputed = False

    def __init__(self, parts: EpochParts, question: RoundQuestion) -> None:
        self._parts = parts
        self._question = question
        self._answers: Answers = {}
        self._chosen: dict[PeerId, ChoiceProof] = {}
        self.liars: set[int] = set()

    @property
    def some_node_fits(self) -> bool:
        return bool(self._chosen)

    def accepts(self, answer: MemberAnswer) -> bool:
        return not answer.boxes and sha256(answer.result) == answer.partial.evaluation

    def open(self, quorum: tuple[int, ...], answers: Answers) -> Effects:
        self._answers = answers
        places, ciphertexts = read_result(self._question.open, self._first_answer.result)
        opened = self._parts.combiner.open(ciphertexts, quorum, partials_of(answers))
        self.liars = set(opened.liars)
        order = candidates_in_order(self._parts.key_epoch, self._question.open, places, opened.bits)
        self._chosen = {peer: self._proof(opened, place) for place, peer in enumerate(order)}
        return []

    def on_mark(self, signer: PeerId, answer: MarkAnswer) -> None:
        """Drops the answer: this epoch has no marks to show."""

    def tick(self) -> Effects:
        return []

    def chosen_nodes(self) -> dict[PeerId, ChoiceProof]:
        return self._chosen

    def offers(self, handout: Handout, replicas: Sequence[int]) -> Offers:
        return handout.offers_in_order(list(self._chosen), replicas, handout.manner)

    def shortfall(self, offering: Offering) -> RoundFailure:
        refused = tuple(
            Exclusion(peer=peer, reason=reasons.REFUSED, round=self._question.open.round, word=offering.refusals.get(peer))
            for peer in sorted(offering.offers.refused)
        )
        return replace(offering.refusal, without=refused)

    def transcript(self, offered: Collection[PeerId]) -> Transcript:
        return Transcript(
            open=self._question.signed_open,
            inputs=self._question.signed_inputs,
            exclusions=self._question.signed_exclusions,
            evaluation=self._first_answer.partial.evaluation,
            partials=tuple(answer.signed for answer in self._answers.values()),
            result=self._first_answer.result,
        )

    @property
    def _first_answer(self) -> MemberAnswer:
        return next(iter(self._answers.values()))

    def _proof(self, opened: Opened, place: int) -> DecisionProof:
        honest = {member: answer.signed for member, answer in self._answers.items() if member not in opened.liars}
        signed_open = self._question.signed_open
        signed_inputs = self._question.signed_inputs
        return DecisionProof(
            signed_open, signed_inputs, tuple(honest), tuple(honest.values()), self._first_answer.result, place, opened.checked
        )


def partials_of(answers: Answers) -> dict[int, bytes]:
    return {member: answer.partial.partial for member, answer in answers.items()}
