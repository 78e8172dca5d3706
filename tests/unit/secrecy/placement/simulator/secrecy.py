"""The invariants of epochs that seal their marks: who gets to know of a mark, and of a refusal.

It follows every partial decryption from the member that made it through all messages, and into each box that the receiver's key
opens. A single partial in the wrong hands is a breach, because its receiver may be a member or be friends with some. What the
world's evil node sends is not judged, but what honest nodes send to it is.
"""

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field

from tests.doubles.fhe import bits_of, partials_in
from tests.unit.secrecy.placement.simulator.doubles import CIRCUITS, CLUSTER
from tests.unit.secrecy.placement.simulator.nodes import TALLY, Broken
from veil.errors import Untrusted
from veil.model.wire.codec import encode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkCountersign, MarkKeyRequest, SealedRelease
from veil.model.wire.placement.rounds import Accept, ContentKeyShare, Decline, Exclusions, Offer, Open, ReleaseRequest
from veil.model.wire.signed import open_signed
from veil.secrecy.fhe.circuits.spec import MARKS_MAX
from veil.secrecy.placement import reasons
from veil.secrecy.placement.messages import read_opening
from veil.secrecy.placement.rules.draws import read_result
from veil.secrecy.placement.settings import OFFERS_MAX

ANSWERS = [kind.__struct_config__.tag.encode() for kind in (Accept, Decline)]


@dataclass
class Decision:
    """What is true of one round, and what has happened in it."""

    opened: Open
    coordinator: bytes
    marked: set = field(default_factory=set)
    offered: set = field(default_factory=set)
    lied: bool = False
    """True if a member made a wrong partial."""
    fooled: set = field(default_factory=set)
    """The candidates that got too few boxes to notice that."""
    served: dict = field(default_factory=lambda: defaultdict(set))
    """By key holder and its life, the nodes that it gave a share to."""

    def may_win(self, peer):
        return peer in self.marked or peer in self.fooled


class Secrecy:
    """Looks at the rounds with sealed marks of one world. Whatever may not be raises Broken."""

    def __init__(self, world):
        self.world = world
        self.decisions = {}
        """By round."""
        self.decided = defaultdict(set)
        """By member and workload, the rounds that it released."""
        self.partials = {}
        """By the name of a partial, its decision and the candidates whose marks it decrypts."""

    def require(self, holds, breach):
        if not holds:
            raise Broken(f"seed {self.world.seed}: {breach}")

    def is_sealed(self, epoch):
        return self.world.epochs[epoch].seals_marks

    def released(self, entry, groups, partials, *, lied):
        """Called after a member has decrypted ``groups`` of rows."""
        if not self.is_sealed(entry.open.epoch):
            return
        places, result = read_result(entry.open, entry.result)
        bits = bits_of(result)
        decision = self.decisions.setdefault(entry.open.round, Decision(entry.open, entry.coordinator))
        decision.marked |= {peer for peer, bit in zip(places.order, bits, strict=False) if bit and not bits[-1]}
        decision.lied |= lied
        for group, partial in zip(groups, partials, strict=True):
            rows = {row % len(bits) for row in group} - {len(bits) - 1}
            owners = {peer for row, peer in enumerate(places.order) if row in rows and peer in entry.commits}
            self.require(len(owners) == len(rows), "a release of an empty place")
            (name,) = partials_in(partial)
            self.partials[name] = (decision, owners)

    def asked(self, node, opened):
        """Called before a member decrypts: a round asks for a mark for each replica, and one more for each earlier decision."""
        earlier = self.decided[node.number, opened.object_id]
        earlier.add(opened.round)
        marks = min(CIRCUITS[opened.circuit].marks, len(opened.candidates), MARKS_MAX + 1)
        self.require(marks < len(opened.replicas) + len(earlier), "a release of more marks than the round needs")

    def sent(self, node, effect, message):
        """Called for every message of a round."""
        if isinstance(message, MarkBoxes) and (decision := self.decisions.get(read_opening(message.open, CLUSTER).round)):
            few = len(message.boxes) <= self.world.epochs[decision.opened.epoch].threshold
            decision.fooled |= {effect.peer} if few and decision.lied else set()
        if node.peer == self.world.evil_peer:
            return
        self.choices(node, effect.peer, message)
        self.refusals(effect, message)
        for decision, owner in self.marks_in(self.readable(effect, message)):
            if owner != effect.peer:
                self.passed_on(node.peer, effect.peer, message, decision, owner)

    def kept(self, node, effect):
        """Called for every transcript, after the offers that go out with it: a coordinator gives it to auditors."""
        if effect.role == "coordinator" and node.peer != self.world.evil_peer:
            for decision, owner in self.marks_in(encode(effect.transcript)):
                self.require(owner in decision.offered, "a transcript holds the mark of a node that got no offer")

    def readable(self, effect, message):
        """All that its receiver can read of a message."""
        contents = [effect.message.body]
        for box in message.boxes if isinstance(message, SealedRelease | MarkBoxes) else ():
            with suppress(Untrusted):
                contents.append(self.world.by_peer[effect.peer].identity.open(box))
        return b"".join(contents)

    def marks_in(self, content):
        found = [self.partials[name] for name in partials_in(content) if name in self.partials]
        return [(decision, owner) for decision, owners in found for owner in owners]

    def passed_on(self, sender, receiver, message, decision, owner):
        """A part of the mark of ``owner`` goes to another node."""
        if isinstance(message, MarkAnswer) and sender == owner:
            self.require(receiver == decision.coordinator, "a mark is shown to a node that is not its coordinator")
            self.require(decision.may_win(owner), "an unmarked node gives its parts away")
            return
        is_proof = isinstance(message, MarkKeyRequest | MarkCountersign) and message.winner == owner
        self.require(is_proof, "a node gets a part of another candidate's mark")
        self.require(owner in decision.offered, "the mark of a node that got no offer is passed on")
        if isinstance(message, MarkKeyRequest):
            self.require(receiver in self.world.epochs[decision.opened.epoch].committee, "a mark goes to a node without a key")

    def choices(self, node, receiver, message):
        """Offers and keys go to marked nodes alone."""
        if isinstance(message, Offer) and self.is_sealed((opened := read_opening(message.open, CLUSTER)).epoch):
            TALLY["offers for sealed marks"] += 1
            decision = self.decisions.get(opened.round)
            self.require(decision and decision.may_win(receiver), "an offer to a node that is not marked")
            decision.offered.add(receiver)
        elif isinstance(message, ContentKeyShare) and (decision := self.decisions.get(message.round)):
            self.require(decision.may_win(receiver), "a key for a node that is not marked")
            served = decision.served[node.number, node.life]
            served.add(receiver)
            self.require(len(served) < len(decision.opened.replicas) + OFFERS_MAX, "keys for more nodes than a round may ask")

    def refusals(self, effect, message):
        if isinstance(message, Decline) and message.reason == reasons.RELEASED:
            return  # no refusal: a winner tells any coordinator that shows it a leaf that it holds the replica no more
        if isinstance(message, Accept | Decline) and (decision := self.decisions.get(message.round)):
            self.require(effect.peer == decision.coordinator, "an answer to an offer goes to a node that did not make it")
        elif isinstance(message, ReleaseRequest) and self.is_sealed(read_opening(message.open, CLUSTER).epoch):
            given = {one.reason for one in open_signed(message.exclusions, CLUSTER, Exclusions).exclusions}
            quoted = any(tag in effect.message.body for tag in ANSWERS)
            self.require(reasons.REFUSED not in given and not quoted, "the committee is told of a refusal")
