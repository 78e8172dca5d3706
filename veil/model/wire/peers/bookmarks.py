"""A node leaves bookmarks with other members, to notice that its machine was rolled back (:mod:`veil.node.rollback`)."""

from typing import Annotated

from msgspec import Meta

from veil.model.wire.codec import Message
from veil.model.wire.scalars import Bytes16, Bytes32, UInt
from veil.model.wire.signed import Signed

BOOKMARK = "bookmark/1"
"""The request is a signed Bookmark, and the answer is the latest one of that journal."""

JOURNALS_MAX = 32
"""A keeper has bookmarks of so many journals of one node. Each rollback begins a journal, and a snapshot may be used again."""


class Bookmark(Message, frozen=True, tag="veil/bookmark.1"):
    """Says that the signer's journal has reached ``number`` for this keeper."""

    journal: Bytes16
    keeper: Bytes32
    number: UInt


class KeptBookmarks(Message, frozen=True, tag="veil/kept-bookmarks.1"):
    """Holds the latest bookmark of each journal of one node, the oldest first."""

    bookmarks: Annotated[tuple[Signed, ...], Meta(max_length=JOURNALS_MAX)] = ()
