"""Says whether a round's records belong to a leaf.

Nodes store records by the round's ID, and a leaf's author can write any ID and any digest into it. So the signed opening has to
name the leaf's workload too, from which its shard and its readers follow.
"""

from veil.base.types import ClusterId, Digest
from veil.errors import SignatureInvalid, WireInvalid
from veil.model.wire.placement.rounds import Leaf, Open, Transcript, transcript_root
from veil.model.wire.signed import Signed
from veil.secrecy.placement.log.takeovers import read_takeover, transcript_of
from veil.secrecy.placement.messages import read_opening


def is_opening_of(opened: Open, leaf: Leaf) -> bool:
    """True if the opening has the leaf's round, workload, generation and key epoch."""
    expected = (leaf.round, leaf.object_id, leaf.generation, leaf.epoch)
    return (opened.round, opened.object_id, opened.generation, opened.epoch) == expected


def has_digest_in(transcript: Transcript, leaf: Leaf) -> bool:
    """True if the leaf names exactly this opening, these inputs and this evaluation."""
    return transcript_root(transcript.open, transcript.inputs, Digest(transcript.evaluation)) == leaf.transcript


def is_of_other_round(transcript: Transcript, leaf: Leaf, cluster: ClusterId) -> bool:
    """True if the transcript has a valid opening that is not the leaf's. An audit reports an invalid one."""
    try:
        return not is_opening_of(read_opening(transcript.open, cluster), leaf)
    except SignatureInvalid, WireInvalid:
        return False


def is_transcript_of(transcript: Transcript, leaf: Leaf, cluster: ClusterId) -> bool:
    """True if the leaf names this transcript, and both are about one workload."""
    return has_digest_in(transcript, leaf) and not is_of_other_round(transcript, leaf, cluster)


def is_takeover_of(takeover: Signed, leaf: Leaf, cluster: ClusterId) -> bool:
    """True if the leaf names this takeover or home offer, and both are about one workload."""
    try:
        return transcript_of(takeover) == leaf.transcript and is_opening_of(read_takeover(takeover, cluster)[1], leaf)
    except SignatureInvalid, WireInvalid:
        return False
