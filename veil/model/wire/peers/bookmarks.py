"""A node leaves bookmarks with other members, to notice that its machine was rolled back (:mod:`veil.node.rollback`)."""

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes32, UInt

BOOKMARK = "bookmark/1"
"""The request is a signed Bookmark, and the answer is the sender's latest one."""


class Bookmark(Message, frozen=True, tag="veil/bookmark.1"):
    """Says how far the signer's journal has come for this keeper."""

    keeper: Bytes32
    reset_s: UInt
    """When the node was last reset, or 0. Each reset is later than every bookmark that the node knows."""
    number: UInt

    def is_after(self, other: Bookmark) -> bool:
        return (self.reset_s, self.number) > (other.reset_s, other.number)
