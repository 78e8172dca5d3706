"""Defines every message that one node's meshd sends to another's.

Claims about who is alive are signed by their author, because they are passed on by others; the frames that carry them are
not, because Noise already says who sent them. Heads announce the sizes of what follows, so that a reader can refuse before
it reads.
"""

from typing import Annotated, Literal

from msgspec import Meta

from veil.cluster.mesh.addresses import ADDRESSES_MAX
from veil.cluster.mesh.ports import BLOB_MAX_BYTES, METADATA_MAX_BYTES, REQUEST_MAX_BYTES
from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, UInt
from veil.model.wire.signed import Signed

SWIM_PROTOCOL = "/veil/swim/1"
REQUEST_PROTOCOL = "/veil/request/1"
BLOB_PROTOCOL = "/veil/blob/2"
BRING_PROTOCOL = "/veil/bring/1"
REACH_PROTOCOL = "/veil/reach/1"
WANTED_PROTOCOL = "/veil/wanted/1"

CLAIMS_MAX = 8192
"""How many claims one frame may have. A push-pull of 1,000 members, each with its accusers, stays below that."""

SEALED_MAX_BYTES = REQUEST_MAX_BYTES + 1024
"""The size limit for a sealed request or reply: its payload, the sealed head and the seal."""

PIECE_MAX_BYTES = 1024 * 1024
"""How much of a blob is asked for at once. That much is in memory for each source, and lost if the source stops in the middle."""

INLINE_MAX_BYTES = 256 * 1024
"""A blob up to this size is pushed without asking first. It fits into yamux's window, and costs less than a round trip."""

PROTOCOL_NAME_MAX = 64

ProtocolName = Annotated[str, Meta(min_length=1, max_length=PROTOCOL_NAME_MAX)]
Nonce = Annotated[bytes, Meta(min_length=16, max_length=16)]

DEADLINE_MAX_S = 600.0
"""How long a node works on a request, whatever deadline the peer names."""


class Statement(Message, frozen=True, tag="veil/swim-claim.1"):
    """One statement about ``peer`` at ``incarnation``.

    ``alive`` and ``left`` are signed by the peer itself, ``suspect`` and ``dead`` by an accuser.
    """

    kind: Literal["alive", "left", "suspect", "dead"]
    peer: Bytes32
    incarnation: UInt
    metadata: Annotated[bytes, Meta(max_length=METADATA_MAX_BYTES)] = b""
    """Only in ``alive``."""


class SwimFrame(Message, frozen=True, tag="veil/swim-frame.1"):
    """One SWIM message between neighbours, which also carries claims.

    ``probe`` asks the receiver to ping ``target``; ``ack`` and ``nack`` answer the ``sequence`` of a ping or probe;
    ``pull`` gives the sender's whole state and asks for the receiver's, ``push`` only gives.
    """

    kind: Literal["ping", "ack", "nack", "probe", "gossip", "pull", "push"]
    sequence: UInt = 0
    target: Annotated[bytes, Meta(max_length=32)] = b""
    claims: Annotated[tuple[Signed, ...], Meta(max_length=CLAIMS_MAX)] = ()


class RequestHead(Message, frozen=True, tag="veil/request-head.1"):
    """Precedes ``size_bytes`` of a payload that is sealed to the receiver."""

    protocol: ProtocolName
    size_bytes: Annotated[int, Meta(ge=0, le=SEALED_MAX_BYTES)]
    deadline_ms: UInt
    """How long the asker will wait from now on; later the answer is of no use."""


class ReplyHead(Message, frozen=True, tag="veil/reply-head.1"):
    """Precedes ``size_bytes`` of a reply that is sealed to the asker. There are none unless the status is ``ok``."""

    status: Literal["ok", "unserved", "failed"]
    size_bytes: Annotated[int, Meta(ge=0, le=SEALED_MAX_BYTES)] = 0


class SealedRequest(Message, frozen=True, tag="veil/sealed-request.1"):
    """The head inside a request's seal: what the payload is for, so that it cannot be moved to another protocol or asker."""

    protocol: ProtocolName
    sender: Bytes32
    nonce: Nonce


class SealedReply(Message, frozen=True, tag="veil/sealed-reply.1"):
    """The head inside a reply's seal: which request it answers."""

    nonce: Nonce


class BlobGet(Message, frozen=True, tag="veil/blob-get.2"):
    """Asks for ``size_bytes`` of a content from ``offset`` on, fewer if it ends before.

    Answered by a BlobReply with the whole content's size and, if ``ok``, those bytes.
    """

    digest: Bytes32
    offset: Annotated[int, Meta(ge=0, le=BLOB_MAX_BYTES)]
    size_bytes: Annotated[int, Meta(ge=1, le=PIECE_MAX_BYTES)]


class BlobPut(Message, frozen=True, tag="veil/blob-put.2"):
    """Precedes ``size_bytes`` of a content for the receiver to keep. The receiver verifies them, and answers by a BlobReply.

    Past INLINE_MAX_BYTES the sender waits for a BlobReply ``send`` before the first of them.
    """

    digest: Bytes32
    size_bytes: Annotated[int, Meta(ge=0, le=BLOB_MAX_BYTES)]


class BlobReply(Message, frozen=True, tag="veil/blob-reply.2"):
    """Answers a BlobGet or BlobPut. ``full`` means that the receiver keeps no more for this sender."""

    status: Literal["ok", "send", "missing", "mismatch", "full"]
    size_bytes: Annotated[int, Meta(ge=0, le=BLOB_MAX_BYTES)] = 0


class Bring(Message, frozen=True, tag="veil/bring.1"):
    """Asks a neighbour for a connection to ``peer``, which cannot be dialled. It answers by a RelayAnswer."""

    peer: Bytes32


class ConnectionWanted(Message, frozen=True, tag="veil/wanted.1"):
    """Tells the peer of a Bring which node wants it. It answers by a RelayAnswer, which the neighbour passes back."""

    peer: Bytes32


class RelayAnswer(Message, frozen=True, tag="veil/way.1"):
    """Says how two peers connect. ``dialled``: there is a direct connection. ``circuit``: this stream carries one from now on."""

    kind: Literal["dialled", "circuit", "none"]


class TryMe(Message, frozen=True, tag="veil/try-me.1"):
    """Asks a neighbour to connect to the sender at those of ``addresses`` that the registry has of it. Answered by Reached."""

    addresses: Annotated[tuple[str, ...], Meta(max_length=ADDRESSES_MAX)]


class Reached(Message, frozen=True, tag="veil/reached.1"):
    """Says which addresses were tried, and at which of them the sender of TryMe answered."""

    tried: Annotated[tuple[str, ...], Meta(max_length=ADDRESSES_MAX)]
    reached: Annotated[tuple[str, ...], Meta(max_length=ADDRESSES_MAX)]
