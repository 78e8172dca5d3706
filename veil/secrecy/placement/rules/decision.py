"""Reads a round's decision: which candidates get offers, in which order, and how another node can check that."""

from collections.abc import Callable, Collection, Sequence
from typing import Protocol

from veil.base.types import ClusterId, PeerId
from veil.errors import Untrusted
from veil.model.wire.codec import sha256
from veil.model.wire.nodes import KeyEpoch
from veil.model.wire.placement.rounds import Open, Partial, transcript_root
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.fhe.decryption.decision import order_of
from veil.secrecy.fhe.ports import Opened
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.draws import Places, read_result
from veil.secrecy.placement.rules.eligibility import circuit_of
from veil.secrecy.placement.settings import OFFERS_MAX


class Choice(Protocol):
    """Describes a message that shows which node a round chose, to a node that need not have taken part."""

    @property
    def open(self) -> Signed: ...

    @property
    def inputs(self) -> Signed: ...

    @property
    def winner(self) -> bytes: ...

    @property
    def place(self) -> int: ...

    @property
    def partials(self) -> tuple[Signed, ...]: ...

    @property
    def result(self) -> bytes: ...


def candidates_in_order(epoch: KeyEpoch, opened: Open, places: Places, bits: Sequence[int]) -> list[PeerId]:
    """Returns the candidates in the order in which the decision has the replicas offered; empty when none fits."""
    circuit = circuit_of(epoch, opened.circuit)
    chosen = order_of(circuit.shape, bits, len(places.order)) if circuit is not None else []
    return [places.order[place] for place in chosen if place < len(places.order)]


def shown_max(replicas: int) -> int:
    """Returns how many nodes of a round's order may see the exact resources: one per replica, and those that refuse first."""
    return replicas - 1 + OFFERS_MAX


def possible_checkers(
    epoch: KeyEpoch, members: Collection[int], cannot_check: Callable[[PeerId, int], bool] = lambda peer, epoch: False
) -> list[PeerId]:
    """Returns the committee members that could check what ``members`` (1-based) decrypt.

    These are all other members, except those for which ``cannot_check`` is true.

    With only a threshold of members, any one of them can choose the result. It takes one member more to detect a wrong partial.
    """
    others = [PeerId(peer) for index, peer in enumerate(epoch.committee, start=1) if index not in members]
    return [peer for peer in others if not cannot_check(peer, epoch.epoch)]


def require_checked(
    epoch: KeyEpoch, opened: Opened, members: Collection[int], cannot_check: Callable[[PeerId, int], bool]
) -> None:
    """Raises Untrusted for an unchecked decision of ``members``, unless no other member can check it as this node sees it.

    The node that shows a decision chooses whose partials it shows.
    """
    if not opened.checked and possible_checkers(epoch, members, cannot_check):
        raise Untrusted("the decision is unchecked, although a live committee member could check it")


def check_choice(
    cluster: ClusterId,
    parts: EpochParts,
    opened: Open,
    choice: Choice,
    cannot_check: Callable[[PeerId, int], bool] = lambda peer, epoch: False,
) -> None:
    """Checks that the partials open to a decision that names ``choice.winner`` at ``choice.place``.

    They must be those of enough committee members, for exactly this opening and these inputs. Raises Untrusted, or
    FheUnavailable.
    """
    if parts.key_epoch.seals_marks:
        raise Untrusted("the round's key epoch seals its marks: a whole result proves nothing")
    evaluation = sha256(choice.result)
    transcript = transcript_root(choice.open, choice.inputs, evaluation)
    committee = parts.key_epoch.committee
    shares: dict[int, bytes] = {}
    members: tuple[int, ...] = ()
    for signed in choice.partials:
        partial = open_signed(signed, cluster, Partial)
        members = members or partial.members
        actual = (partial.round, partial.evaluation, partial.transcript, partial.members)
        if actual != (opened.round, evaluation, transcript, members):
            raise Untrusted("a partial belongs to another round, transcript or set")
        if partial.member > len(committee) or committee[partial.member - 1] != signed.signer:
            raise Untrusted("a partial is not signed by its member")
        shares[partial.member] = partial.partial
    if not set(shares) <= set(members) or len(shares) < parts.key_epoch.threshold:
        raise Untrusted("the partials do not come from enough members of one quorum")
    places, ciphertexts = read_result(opened, choice.result)
    decision = parts.combiner.open(ciphertexts, members, shares)
    require_checked(parts.key_epoch, decision, shares, cannot_check)
    order = candidates_in_order(parts.key_epoch, opened, places, decision.bits)[: shown_max(len(opened.replicas))]
    if choice.place >= len(order) or order[choice.place] != choice.winner:
        raise Untrusted("the decision does not name that node at that place")
