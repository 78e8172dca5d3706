"""Lets a node ask which contents a member keeps."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32

KEPT_MAX = 4096
"""How many digests one question has: they are looked up on the disk in 20 ms, and a node that has more asks again."""


class KeptContents(Message, frozen=True, tag="veil/kept.1"):
    """Lists contents by digest: in a question those that are asked for, in the answer those that the member keeps."""

    digests: Annotated[tuple[Bytes32, ...], Meta(max_length=KEPT_MAX)]
