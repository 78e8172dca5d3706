"""Reads what comes in on ``round/1``: one message of a closed list, signed by its sender, and the messages that it carries."""

import io

import cbor2

from veil.base.types import ClusterId, Digest, PeerId, RoundId
from veil.errors import SignatureInvalid, WireInvalid
from veil.model.wire.codec import Message, decode
from veil.model.wire.placement.admission import RoundAdmission, RoundQueue
from veil.model.wire.placement.endorsements import EndorsedLeaves
from veil.model.wire.placement.groups import GiveBack, KeepPlaces, PlacesHeld, TrialAnswer
from veil.model.wire.placement.holders import HeldElsewhere, HolderConfirmed, HolderQuestion
from veil.model.wire.placement.home import HomeCountersign, HomeKeyRequest, HomeOffer
from veil.model.wire.placement.marks import MarkAnswer, MarkBoxes, MarkCountersign, MarkKeyRequest, SealedRelease
from veil.model.wire.placement.rounds import (
    Accept,
    Bound,
    Commit,
    ContentKeyShare,
    Countersign,
    Countersignature,
    Countersigned,
    Decline,
    DrawnOpen,
    Inputs,
    KeyRequest,
    MissingContents,
    Offer,
    Open,
    Over,
    Passed,
    Release,
    ReleaseRequest,
    Telemetry,
    Withheld,
    round_name,
)
from veil.model.wire.placement.silence import Answered, Silences, Silent, UnansweredRequest
from veil.model.wire.placement.takeovers import OfferedPlaces, PoolWanted, Takeover, TakeoverKeyRequest
from veil.model.wire.placement.waiting import RoomFor, StillWaiting, TryAgain
from veil.model.wire.signed import Signed, open_signed
from veil.secrecy.placement.local import Local

ROUND_MESSAGES: dict[str, type[Message]] = {
    str(kind.__struct_config__.tag): kind
    for kind in (
        Accept,
        Answered,
        Bound,
        Commit,
        Countersign,
        Countersignature,
        Countersigned,
        Decline,
        DrawnOpen,
        EndorsedLeaves,
        GiveBack,
        HeldElsewhere,
        HolderConfirmed,
        HolderQuestion,
        HomeCountersign,
        HomeKeyRequest,
        HomeOffer,
        Inputs,
        KeepPlaces,
        KeyRequest,
        ContentKeyShare,
        MarkAnswer,
        MarkBoxes,
        MarkCountersign,
        MarkKeyRequest,
        MissingContents,
        Offer,
        OfferedPlaces,
        Open,
        Over,
        Passed,
        PlacesHeld,
        PoolWanted,
        Release,
        ReleaseRequest,
        RoundAdmission,
        RoundQueue,
        SealedRelease,
        Silences,
        Silent,
        StillWaiting,
        Takeover,
        TakeoverKeyRequest,
        Telemetry,
        TrialAnswer,
        TryAgain,
        RoomFor,
        UnansweredRequest,
        Withheld,
    )
}
"""The messages of a round, by tag."""

Passable = Open | Commit | Inputs | Telemetry | ReleaseRequest | Release | SealedRelease | Withheld
"""What a committee member passes on for other nodes."""

COVER_ROUND = RoundId(bytes(16))
"""The round ID of cover traffic: telemetry that no round uses, sent so that the wire does not show who is a candidate."""


def open_any(sender: PeerId, payload: bytes, cluster: ClusterId) -> tuple[Message, Signed]:
    """Returns the message of a round that ``sender`` itself signed. Raises SignatureInvalid, WireInvalid."""
    signed = decode(payload, Signed)
    if signed.signer != sender:
        raise SignatureInvalid("a round message is not signed by its sender")
    return read_signed(signed, cluster), signed


def open_passed(passed: Passed, cluster: ClusterId) -> Passable:
    """Returns a message that one node signed and another passed on. Raises SignatureInvalid, WireInvalid."""
    message = read_signed(passed.message, cluster)
    if not isinstance(message, Passable):
        raise WireInvalid(f"a {type(message).__name__} cannot be forwarded")
    return message


def read_opening(signed: Signed, cluster: ClusterId, *, by: PeerId | None = None) -> Open:
    """Returns the Open or DrawnOpen in ``signed``. Raises SignatureInvalid, WireInvalid.

    A DrawnOpen's round ID must be the one that follows from its contents and its signer.
    """
    message = read_signed(signed, cluster)
    if not isinstance(message, Open) or by not in (None, signed.signer):
        raise WireInvalid("the opening is missing, or comes from another node")
    return message


def read_signed(signed: Signed, cluster: ClusterId) -> Message:
    """Returns the message of a round that is in ``signed``, whichever it is. Raises SignatureInvalid, WireInvalid."""
    message = open_signed(signed, cluster, _kind_of(signed.body))
    if isinstance(message, DrawnOpen) and message.round != round_name(message, PeerId(signed.signer)):
        raise WireInvalid("the opening does not match its round's ID")
    return message


def read_commits(local: Local, opened: Open, inputs: Inputs) -> dict[PeerId, Digest]:
    """Returns the commits by candidate.

    Raises SignatureInvalid or WireInvalid if a commit is forged, of another round, not a candidate's, repeated or out of order.
    """
    position = {PeerId(peer): index for index, peer in enumerate(opened.candidates)}
    commits: dict[PeerId, Digest] = {}
    last = -1
    for signed in inputs.commits:
        signer = PeerId(signed.signer)
        commit = open_signed(signed, local.cluster, Commit)
        if commit.round != opened.round or position.get(signer, -1) <= last:
            raise WireInvalid("a commit belongs to another round, comes from an unknown node, is repeated or is out of order")
        last = position[signer]
        commits[signer] = Digest(commit.telemetry)
    return commits


def read_round(local: Local, signed_open: Signed, signed_inputs: Signed) -> tuple[Open, Inputs]:
    """Returns opening and inputs, both signed by one peer for one round. Raises SignatureInvalid or WireInvalid."""
    opened = read_opening(signed_open, local.cluster)
    inputs = open_signed(signed_inputs, local.cluster, Inputs)
    if signed_open.signer != signed_inputs.signer or opened.round != inputs.round:
        raise SignatureInvalid("the opening and the inputs belong to different rounds or coordinators")
    return opened, inputs


def _kind_of(body: bytes) -> type[Message]:
    """Returns the type that the tag names; the fields are taken only once the signature is verified."""
    try:
        array = cbor2.CBORDecoder(io.BytesIO(body)).decode()
    except (cbor2.CBORError, ValueError, TypeError, OverflowError, RecursionError) as error:
        raise WireInvalid(f"a round message is not valid CBOR: {error}") from error
    tag = array[0] if isinstance(array, list) and array else None
    kind = ROUND_MESSAGES.get(tag) if isinstance(tag, str) else None
    if kind is None:
        raise WireInvalid("the message does not belong to a round")
    return kind
