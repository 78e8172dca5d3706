"""A holder fetches the blobs of an image from a home node of the namespace, piece by piece."""

from typing import Annotated, Literal

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.scalars import Bytes32, UInt

IMAGE_PIECE = "image-piece/1"

PIECE_MAX_BYTES = 512 << 10


class ImagePieceQuestion(Message, frozen=True, tag="veil/image-piece-question.1"):
    """Asks for bytes of the manifest, config or layer with this SHA-256."""

    namespace: Annotated[str, Meta(max_length=63)]
    digest: Bytes32
    offset: UInt
    count: Annotated[int, Meta(ge=1, le=PIECE_MAX_BYTES)]


class ImagePiece(Message, frozen=True, tag="veil/image-piece.1"):
    """Has fewer bytes than were asked for only at the blob's end. Only a holder hears that a blob is absent."""

    outcome: Literal["given", "absent", "refused"]
    data: Annotated[bytes, Meta(max_length=PIECE_MAX_BYTES)] = b""
