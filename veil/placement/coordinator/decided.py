"""What a round's quorum opened, and what others can be shown of it: proofs for the keys of an offer, leaves for the log."""

from dataclasses import dataclass, field

from veil.placement.coordinator.offers import Offers
from veil.placement.coordinator.outcome import DecisionProof
from veil.placement.coordinator.quorum import MemberAnswer
from veil.types import Digest, PeerId
from veil.wire.codec import sha256
from veil.wire.placement.rounds import Leaf, Open, transcript_root
from veil.wire.signed import Signed


@dataclass(slots=True, kw_only=True)
class Decided:
    """One decision, as its coordinator holds it while it makes offers."""

    open: Open
    signed_open: Signed
    signed_inputs: Signed
    given: dict[int, MemberAnswer]
    """The answers that agree, by member."""
    checked: bool
    offers: Offers
    deadlines_s: dict[PeerId, float] = field(default_factory=dict)
    """Of the offers that are out."""
    refusals: dict[PeerId, Signed] = field(default_factory=dict)
    """What nodes said that did not take all that they were offered."""
    keys_asked_s: float = 0.0
    """When members were last asked for the keys of offers."""

    @property
    def result(self) -> bytes:
        return next(iter(self.given.values())).result

    @property
    def transcript(self) -> Digest:
        return transcript_root(self.signed_open, self.signed_inputs, sha256(self.result))

    def proof(self, peer: PeerId) -> DecisionProof:
        """That the round chose ``peer``, at its place in the order."""
        members, signed = tuple(self.given), tuple(one.signed for one in self.given.values())
        return DecisionProof(self.signed_open, self.signed_inputs, members, signed, self.result, self.offers.place(peer))

    def leaf(self, peer: PeerId, replica: int, salt: bytes) -> Leaf:
        return Leaf(
            salt=salt,
            object_id=self.open.object_id,
            generation=self.open.generation,
            replica=replica,
            round=self.open.round,
            epoch=self.open.epoch,
            transcript=self.transcript,
            peer=peer,
            checked=self.checked,
        )
