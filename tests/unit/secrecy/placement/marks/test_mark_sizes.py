"""The messages of sealed marks fit the mesh with 64 candidates, where 11 of 20 members decrypt and 13 are asked."""

from tests.unit.secrecy.placement.simulator.doubles import CLUSTER, identity_of
from veil.base.identity import seal
from veil.cluster.mesh.ports import REQUEST_MAX_BYTES
from veil.model.wire.codec import decode, encode
from veil.model.wire.placement.marks import (
    BOX_MAX_BYTES,
    MarkAnswer,
    MarkBoxes,
    MarkPart,
    MarkTranscript,
    SealedRelease,
    ShownMark,
)
from veil.model.wire.placement.rounds import CANDIDATES_MAX, REPLICAS_PER_ROUND_MAX
from veil.model.wire.signed import Signed, sign
from veil.secrecy.fhe.decryption import partials
from veil.secrecy.fhe.decryption.quorum import subsets
from veil.secrecy.placement.rules.decision import shown_max

QUORUM, THRESHOLD = tuple(range(8, 21)), 11
NODE, DIGEST = identity_of(0), bytes(32)
LARGE = Signed(signer=DIGEST, body=bytes(16_000), signature=bytes(64))
"""Stands for an opening, inputs or exclusions: the inputs of 64 candidates have 12 KB."""


def largest_part():
    partial = partials.pack(DIGEST, QUORUM, 8, {subset: [0, 0] for subset in subsets(QUORUM, THRESHOLD, 8)})
    fields = {"round": bytes(16), "member": 8, "members": QUORUM, "evaluation": DIGEST, "transcript": DIGEST}
    return sign(NODE, CLUSTER, MarkPart(candidate=DIGEST, partial=partial, **fields))


def sent_bytes(message):
    assert decode(encode(message), type(message)) == message
    return len(encode(sign(NODE, CLUSTER, message)))


def test_the_largest_round_s_messages_are_small():
    part = largest_part()
    box, parts = seal(NODE.peer_id, encode(part)), (part,) * len(QUORUM)
    boxes = MarkBoxes(open=LARGE, members=QUORUM, evaluation=DIGEST, transcript=DIGEST, boxes=(box,) * len(QUORUM))
    shown = (ShownMark(candidate=DIGEST, parts=parts),) * shown_max(REPLICAS_PER_ROUND_MAX)
    kept = MarkTranscript(open=LARGE, inputs=LARGE, exclusions=LARGE, evaluation=DIGEST, partials=parts, shown=shown)
    assert len(box) < 2_600
    assert sent_bytes(SealedRelease(partial=part, boxes=(box,) * CANDIDATES_MAX)) < 170_000
    assert sent_bytes(boxes) < 50_000
    assert sent_bytes(MarkAnswer(round=bytes(16), members=QUORUM, parts=parts)) < 35_000
    assert sent_bytes(kept) < 1_200_000


def test_members_cannot_make_the_boxes_of_a_candidate_too_large_to_hand_on():
    members = tuple(range(1, 65))
    boxes = MarkBoxes(open=LARGE, members=members, evaluation=DIGEST, transcript=DIGEST, boxes=(bytes(BOX_MAX_BYTES),) * 64)
    assert sent_bytes(boxes) < REQUEST_MAX_BYTES
