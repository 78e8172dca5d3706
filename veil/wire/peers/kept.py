"""Which contents a member keeps."""

from typing import Annotated

from msgspec import Meta

from veil.wire.codec import Message
from veil.wire.scalars import Bytes32

KEPT_MAX = 4096
"""Looked up on the disk in 20 ms; whoever has more to ask asks again."""


class KeptContents(Message, frozen=True, tag="veil/kept.1"):
    """Asked, contents by their digests; answered, those among them that the member keeps."""

    digests: Annotated[tuple[Bytes32, ...], Meta(max_length=KEPT_MAX)]
