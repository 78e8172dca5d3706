"""Holds the proof that a round chose one node, and makes the requests that carry it.

Key holders are shown the proof, and with a state channel another coordinator. It is the whole result with its partials, or, in an
epoch that seals its marks, the parts of that one node's mark.
"""

from dataclasses import dataclass
from typing import Literal

from veil.base.types import Digest, PeerId
from veil.model.wire.codec import sha256
from veil.model.wire.placement.home import HomeCountersign
from veil.model.wire.placement.marks import MarkCountersign, MarkKeyRequest
from veil.model.wire.placement.rounds import AnyBound, Countersign, KeyRequest, Leaf, transcript_root
from veil.model.wire.placement.takeovers import TakeoverKeyRequest
from veil.model.wire.signed import Signed

Piece = Literal["resources", "template"]


@dataclass(frozen=True, slots=True)
class DecisionProof:
    """Shows the whole decision of a round, and the place of one node in it."""

    opened: Signed
    inputs: Signed
    members: tuple[int, ...]
    """The members that made these partials."""
    partials: tuple[Signed, ...]
    result: bytes
    place: int
    checked: bool = True

    @property
    def transcript(self) -> Digest:
        return transcript_root(self.opened, self.inputs, sha256(self.result))

    def key_request(self, winner: PeerId, piece: Piece, bound: AnyBound | None = None) -> KeyRequest:
        """Returns what committee members are shown to release a content key's shares to ``winner``."""
        return KeyRequest(
            open=self.opened,
            inputs=self.inputs,
            winner=winner,
            place=self.place,
            piece=piece,
            partials=self.partials,
            result=self.result,
            bound=bound,
        )

    def countersign(self, leaves: tuple[Leaf, ...], after: int) -> Countersign:
        """Returns what another coordinator is shown to sign the leaves of one winner."""
        return Countersign(
            open=self.opened,
            inputs=self.inputs,
            winner=leaves[0].peer,
            place=self.place,
            partials=self.partials,
            result=self.result,
            leaves=leaves,
            after=after,
        )


@dataclass(frozen=True, slots=True)
class MarkProof:
    """Shows that a round marked one node, and nothing about any other. It has the methods of a :class:`DecisionProof`."""

    opened: Signed
    inputs: Signed
    members: tuple[int, ...]
    """The members whose parts are right."""
    parts: tuple[Signed, ...]
    evaluation: Digest
    checked: bool = True

    @property
    def place(self) -> int:
        """Returns 0: marks have no order, and a node must not learn how many others refused before its offer."""
        return 0

    @property
    def transcript(self) -> Digest:
        return transcript_root(self.opened, self.inputs, self.evaluation)

    def key_request(self, winner: PeerId, piece: Piece, bound: AnyBound | None = None) -> MarkKeyRequest:
        return MarkKeyRequest(
            open=self.opened,
            inputs=self.inputs,
            evaluation=self.evaluation,
            winner=winner,
            piece=piece,
            parts=self.parts,
            bound=bound,
        )

    def countersign(self, leaves: tuple[Leaf, ...], after: int) -> MarkCountersign:
        return MarkCountersign(
            open=self.opened,
            inputs=self.inputs,
            evaluation=self.evaluation,
            winner=leaves[0].peer,
            parts=self.parts,
            leaves=leaves,
            after=after,
        )


ChoiceProof = DecisionProof | MarkProof


@dataclass(frozen=True, slots=True)
class TakeoverProof:
    """Shows that a node had a place for its replicas, or is their owner's. A second coordinator signs only for the latter."""

    takeover: Signed
    members: tuple[int, ...]
    has_places: bool

    def key_request(self, winner: PeerId, piece: Piece, bound: AnyBound | None = None) -> TakeoverKeyRequest:
        return TakeoverKeyRequest(takeover=self.takeover, piece=piece, bound=bound)

    def countersign(self, leaves: tuple[Leaf, ...], after: int) -> HomeCountersign:
        return HomeCountersign(offer=self.takeover, leaves=leaves, after=after)


WinnerProof = ChoiceProof | TakeoverProof
