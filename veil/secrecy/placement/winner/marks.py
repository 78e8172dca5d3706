"""A candidate opens its own mark, and shows it to the coordinator if it is marked and can still take a replica.

Each member seals its signed partial decryption of the mark (its *part*) in a *box* that only the candidate can open. Every
candidate answers, and all answers have one length. An unmarked candidate gives away no part. Whether it disputes its boxes
depends on the boxes alone, so a member that spoils them learns nothing about the mark.
"""

import logging
from dataclasses import dataclass, field

from msgspec import structs

from veil.base.bounded_dict import BoundedDict
from veil.base.types import PeerId
from veil.errors import FheUnavailable, PartialInvalid, Untrusted
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes
from veil.model.wire.placement.rounds import Offer, Open
from veil.model.wire.signed import Signed
from veil.secrecy.fhe.ports import Opened
from veil.secrecy.placement.effects import Effects, Send
from veil.secrecy.placement.local import Local
from veil.secrecy.placement.ports import EpochParts
from veil.secrecy.placement.rules.decision import possible_checkers
from veil.secrecy.placement.rules.marks import MarkName, is_marked, open_mark, read_part
from veil.secrecy.placement.settings import ROUNDS_HELD_MAX

log = logging.getLogger(__name__)

QUORUMS_MAX = 2
"""How many quorums' boxes a candidate opens in one round: the first, and the enlarged one."""

PADDING_MIN_BYTES = 256
"""Every answer has this much padding: CBOR writes all lengths from here to 65,535 in the same number of bytes."""


@dataclass(slots=True)
class _RoundState:
    """A round whose boxes have come."""

    willing: bool
    """True if the node could take a replica when the first boxes came. Asking again tells a coordinator nothing new."""
    answers: dict[tuple[int, ...], Send] = field(default_factory=dict)
    """The answers by quorum."""
    shown: set[tuple[bytes, bool]] = field(default_factory=set)
    """The transcript of each mark that was shown, and whether that mark was checked."""


class OwnMarks:
    """Answers MarkBoxes, and remembers in which rounds this node showed a mark."""

    def __init__(self, local: Local) -> None:
        self.local = local
        self._rounds = BoundedDict[Signed, _RoundState](ROUNDS_HELD_MAX)
        """The rounds by their signed opening."""

    def on_boxes(self, parts: EpochParts, opened: Open, boxes: MarkBoxes, *, willing: bool) -> Effects:
        """Answers the boxes of an opening that the caller has checked; boxes of the same quorum get the same answer again."""
        state = self._rounds.setdefault(boxes.open, _RoundState(willing))
        if boxes.members not in state.answers:
            answer = self._answer(parts, opened, boxes, state) if len(state.answers) < QUORUMS_MAX else None
            if answer is None:
                return []
            state.answers[boxes.members] = self.local.send(PeerId(boxes.open.signer), answer)
        return [state.answers[boxes.members]]

    def allow(self, opened: Open, offer: Offer) -> bool:
        """True if the offer is for a mark that this node opened and showed, or its epoch does not seal marks."""
        parts = self.local.parts_of(opened.epoch)
        state = self._rounds.get(offer.open)
        if parts is not None and not parts.key_epoch.seals_marks:
            return True
        return state is not None and (offer.transcript, offer.checked) in state.shown

    def _answer(self, parts: EpochParts, opened: Open, boxes: MarkBoxes, state: _RoundState) -> MarkAnswer | None:
        """Returns the answer to the boxes; None if they are too few to check the mark although a living member could check it.

        One wrong part would then probe the mark. The coordinator repeats its boxes, so this node may learn later that the member
        is gone.
        """
        name = MarkName(
            round=opened.round,
            members=boxes.members,
            evaluation=boxes.evaluation,
            transcript=boxes.transcript,
            candidate=self.local.peer,
        )
        signed, partials = self._open_boxes(parts, name, boxes)
        unchecked = len(boxes.boxes) <= parts.key_epoch.threshold
        if unchecked and possible_checkers(parts.key_epoch, partials, self.local.cannot_check(opened.round)):
            return None
        mark = _open_valid_partials(parts, name, partials)
        if mark is not None and not mark.checked and len(partials) < len(boxes.boxes):
            mark = None
        usable = tuple(signed[member] for member in sorted(partials))
        showing = MarkAnswer(round=opened.round, members=boxes.members, parts=usable, padding=bytes(PADDING_MIN_BYTES))
        if mark is not None and is_marked(mark) and state.willing:
            state.shown.add((boxes.transcript, mark.checked))
            return showing
        silent = structs.replace(showing, parts=(), disputed=mark is None)
        return structs.replace(silent, padding=bytes(PADDING_MIN_BYTES + len(encode(showing)) - len(encode(silent))))

    def _open_boxes(self, parts: EpochParts, name: MarkName, boxes: MarkBoxes) -> tuple[dict[int, Signed], dict[int, bytes]]:
        """Returns the signed parts of the mark ``name`` and their partials, by member. Any other box is left out."""
        signed: dict[int, Signed] = {}
        partials: dict[int, bytes] = {}
        for box in boxes.boxes:
            try:
                content = decode(self.local.identity.open(box), Signed)
                part_name, part = read_part(self.local.cluster, parts.key_epoch, content)
            except Untrusted as error:
                log.warning("round %s: a box is unreadable: %s", name.round.hex()[:8], error.message)
                continue
            if part_name == name:
                signed[part.member] = content
                partials[part.member] = part.partial
        return signed, partials


def _open_valid_partials(parts: EpochParts, name: MarkName, partials: dict[int, bytes]) -> Opened | None:
    """Opens the mark, taking malformed partials out of ``partials``. Returns None if the others are too few or disagree."""
    while True:
        try:
            return open_mark(parts, name, partials)
        except PartialInvalid as error:
            del partials[error.member]
        except FheUnavailable, Untrusted:
            return None
