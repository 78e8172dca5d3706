"""Lets a dealer of a joint ceremony read what another dealer has posted for it, piece by piece."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes16, UInt

NAME = r"^[a-z0-9][a-z0-9.-]{0,79}\Z"
"""Matches the name of a post."""

PIECE_BYTES = 192 * 1024
"""A post travels in pieces of this size. Smaller ones cost more for each byte, and larger ones hold up gossip on a slow line."""

PIECE_MESSAGE_MAX_BYTES = PIECE_BYTES + 128
QUESTION_MAX_BYTES = 256


class PostQuestion(Message, frozen=True, tag="veil/post-question.1"):
    """Asks for one piece of a post. The answer is a :class:`PostPiece`, or empty if there is no such post for the asker."""

    name: Annotated[str, Meta(pattern=NAME)]
    offset: UInt
    size_bytes: Annotated[int, Meta(ge=0, le=PIECE_BYTES)]


class PostPiece(Message, frozen=True, tag="veil/post-piece.1"):
    """Carries as many bytes as were asked for, or the rest of the post."""

    edition: Bytes16
    """Changes when the post is replaced, so that a reader mixes no pieces of two contents."""
    total_bytes: UInt
    data: Annotated[bytes, Meta(max_length=PIECE_BYTES)]
